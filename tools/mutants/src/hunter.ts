import { fork } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ScenarioName } from '@lockstep/simulator';
import { bundle, ROOT } from './bundle.ts';
import type { Catch, Miss } from './hunt.ts';
import type { Mutant } from './mutant.ts';

export interface Range {
  readonly first: number;
  readonly last: number;
  readonly cpuSeconds: number;
}

/** Bundles mutants in a temporary directory, and simulates each in its own process. */
export class Hunter {
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockstep-mutants-'));
  /** Whether a seed fails without any mutant. Such a seed proves nothing about a mutant. */
  readonly #failing = new Map<string, Promise<boolean>>();
  readonly #bundles = new Map<Mutant | undefined, Promise<string>>();

  constructor() {
    symlinkSync(join(ROOT, 'node_modules'), join(this.#directory, 'node_modules'));
  }

  close(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** Searches the range for a seed that fails because of the mutant. */
  async hunt(mutant: Mutant, range: Range): Promise<Catch | Miss> {
    const file = await this.#bundle(mutant);
    const { scenario = 'mixed' } = mutant;
    let spent = 0;
    let seeds = 0;
    let { first } = range;
    for (;;) {
      const left = { ...range, first, cpuSeconds: range.cpuSeconds - spent };
      const found = await run(file, scenario, left, mutant.killedBy);
      spent += found.cpuSeconds;
      if (found.kind === 'missed') {
        return { kind: 'missed', seeds: seeds + found.seeds, cpuSeconds: spent };
      }
      if (isBroken(found)) throw new Error(`mutant ${mutant.name} does not run: ${found.message}`);
      if (!(await this.#failsAnyway(scenario, found.seed))) return { ...found, cpuSeconds: spent };
      seeds += found.seed - first;
      first = found.seed + 1;
    }
  }

  #failsAnyway(scenario: ScenarioName, seed: number): Promise<boolean> {
    const name = `seed ${seed} of ${scenario}`;
    const known = this.#failing.get(name);
    if (known !== undefined) return known;
    const once = { first: seed, last: seed, cpuSeconds: Number.POSITIVE_INFINITY };
    const answer = this.#bundle(undefined)
      .then((file) => run(file, scenario, once))
      .then((result) => {
        if (result.kind === 'missed') return false;
        console.log(`${name} fails without any mutant: ${result.invariant}`);
        return true;
      });
    this.#failing.set(name, answer);
    return answer;
  }

  #bundle(mutant: Mutant | undefined): Promise<string> {
    const file = join(this.#directory, `${mutant?.name ?? 'none'}.mjs`);
    const bundled = this.#bundles.get(mutant) ?? bundle(file, mutant).then(() => file);
    this.#bundles.set(mutant, bundled);
    return bundled;
  }
}

/** A typo in a mutant's text must not count as a kill. */
function isBroken({ message }: Catch): boolean {
  return /ReferenceError|SyntaxError|is not a function/.test(message);
}

function run(
  file: string,
  scenario: ScenarioName,
  { first, last, cpuSeconds }: Range,
  invariants: readonly string[] = [],
): Promise<Catch | Miss> {
  return new Promise((resolve, reject) => {
    const child = fork(file, [...[scenario, first, last, cpuSeconds].map(String), ...invariants]);
    let result: Catch | Miss | undefined;
    child.on('message', (message) => {
      result = message as Catch | Miss;
    });
    child.on('error', reject);
    child.on('exit', (code, signal) => {
      if (result !== undefined) resolve(result);
      else reject(new Error(`${file} ended without a result: ${signal ?? code}`));
    });
  });
}
