// Compiles a Promela model with Spin, and searches all its states. A model's hidden bytes in
// capitals are set at run time, so that one compilation serves every bound and removed guard.
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
const MEMORY_MIB = 6000;
const SEARCH_MS = 1_800_000;

export type Settings = Readonly<Record<string, number>>;

export interface Search {
  readonly states: number;
  /** The assertion that failed. Undefined only if the search was complete. */
  readonly violated: string | undefined;
  /** What the model printed on its way to that assertion. */
  readonly trail: string;
  /** The coverage probes that were reached. */
  readonly reached: readonly string[];
}

function sourceOf(model: string): string {
  const text = readFileSync(new URL(model, import.meta.url), 'utf8');
  return text.replace(/^#include "(.*)"/gm, (_, included: string) => sourceOf(included));
}

/** The model's bounds, switches (`NO_`) and coverage probes (`SAW_`). */
export function namesIn(model: string, prefix = ''): string[] {
  const declarations = sourceOf(model).match(/^hidden byte [^;]*/gm) ?? [];
  const names = declarations.join(' ').match(/\b[A-Z][A-Z_]+\b/g) ?? [];
  return names.filter((name) => name.startsWith(prefix));
}

/** C code that reads the settings from the environment, and prints the probes at the exit. */
function setupOf(model: string): string {
  const names = namesIn(model);
  return [
    '#include <stdio.h>',
    '#include <stdlib.h>',
    ...names.map((name) => `extern unsigned char ${name};`),
    'static void report(void) {',
    ...namesIn(model, 'SAW_').map((name) => `if (${name}) puts("${name}");`),
    '}',
    'void setup(void) {',
    ...names.map((name) => `if (getenv("${name}")) ${name} = atoi(getenv("${name}"));`),
    'atexit(report);',
    '}',
  ].join('\n');
}

export class Verifier {
  readonly #model: string;
  readonly #directory: string;

  private constructor(model: string, directory: string) {
    this.#model = model;
    this.#directory = directory;
  }

  static async compile(
    model: string,
    defines: readonly string[],
    optimization: string,
  ): Promise<Verifier> {
    const cwd = await mkdtemp(join(tmpdir(), 'lockstep-spin-'));
    const verifier = new Verifier(model, cwd);
    try {
      const hook = '#define SETUP c_code { void setup(void); setup(); }\n';
      await writeFile(join(cwd, model), hook + sourceOf(model));
      await writeFile(join(cwd, 'setup.c'), setupOf(model));
      await run('spin', [...defines.map((name) => `-D${name}`), '-a', model], { cwd });
      const flags = ['-DSAFETY', '-DNOREDUCE', '-DNOCOMP', `-DMEMLIM=${MEMORY_MIB}`, optimization];
      await run('gcc', [...flags, '-w', '-o', 'pan', 'pan.c', 'setup.c'], { cwd });
    } catch (error) {
      await verifier.remove();
      throw error;
    }
    return verifier;
  }

  /** Throws if the search was cut short, by its depth, its memory or its time. */
  async search(settings: Settings = {}): Promise<Search> {
    const env: Record<string, string> = {};
    for (const [name, value] of Object.entries(settings)) {
      if (!namesIn(this.#model).includes(name)) throw new Error(`${this.#model} has no ${name}`);
      env[name] = String(value);
    }
    const options = { cwd: this.#directory, env, timeout: SEARCH_MS };
    const { stdout } = await run('./pan', ['-n', '-w21'], options);
    const violated = /assertion violated (.*) \(at depth/.exec(stdout)?.[1];
    const isComplete =
      stdout.includes('errors: 0') && !/not completed|too small|out of memory|MEMLIM/.test(stdout);
    if (violated === undefined && !isComplete) throw new Error(`Incomplete search:\n${stdout}`);
    const replay = violated === undefined ? '' : (await run('./pan', ['-r', '-S'], options)).stdout;
    return {
      states: Number(/(\S+) states, stored/.exec(stdout)?.[1]),
      violated,
      trail: replay.match(/^\d [a-z].*/gm)?.join('\n') ?? '',
      reached: stdout.match(/^SAW_\w+/gm) ?? [],
    };
  }

  remove(): Promise<void> {
    return rm(this.#directory, { recursive: true });
  }
}
