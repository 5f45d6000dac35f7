// @module-tag release

// The command is shipped as a bundle. All tests that start it test that; these test what differs.
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build, transformSync } from 'esbuild';
import { describe, expect, it, onTestFinished } from 'vitest';
import { compact } from '../../scripts/compact.js';
import { rewrite } from '../../scripts/rewrites.js';
import { runSeed } from '../../tools/simulator/src/index.ts';
import { expectSourceInStack, stackInside } from '../support/stack.ts';

const ROOT = join(import.meta.dirname, '../..');
const LOCKSTEP = join(ROOT, 'apps/lockstep/bin/lockstep.js');

it('a stack trace names our source file and line', () => expectSourceInStack(LOCKSTEP));

/** Runs a command, after a line that says whether V8 rejected a cache; undefined if it got none. */
function lockstep(main: string, ...words: string[]) {
  const spy = `
    import vm from 'node:vm';
    vm.Script = class extends vm.Script {
      constructor(...args) {
        super(...args);
        console.log('rejected:', this.cachedDataRejected);
      }
    };`;
  const preload = `--import=data:text/javascript,${encodeURIComponent(spy)}`;
  return spawnSync(process.execPath, [preload, main, ...words], { encoding: 'utf8' });
}

function besideBuild(): string {
  const directory = mkdtempSync(join(ROOT, 'apps/lockstep/.bundle-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** A copy of the command, in which `change` has rewritten the files with that ending. */
function damaged(ending: string, change: (bytes: Buffer) => Buffer | string): string {
  const directory = besideBuild();
  for (const name of ['main.js', 'bundle']) {
    cpSync(join(ROOT, 'apps/lockstep/dist', name), join(directory, name), { recursive: true });
  }
  for (const name of readdirSync(join(directory, 'bundle')).filter((one) => one.endsWith(ending))) {
    const file = join(directory, 'bundle', name);
    writeFileSync(file, change(readFileSync(file)));
  }
  return join(directory, 'main.js');
}

it('V8 accepts the code cache', () => {
  expect(lockstep(LOCKSTEP, '--version').stdout).toMatch(/^rejected: false\n/);
});

it('a damaged code cache is not run', () => {
  const main = damaged('.cache', (bytes) => bytes.fill(0, 1_000_000, 1_004_096));
  expect(lockstep(main, '--help').stdout).toMatch(/^rejected: undefined\nUsage: lockstep/);
});

it('an edit of the script takes effect, even if it keeps the length', () => {
  const main = damaged('.js', (bytes) => `${bytes}`.replace('Run one member.', 'Run ONE member.'));
  expect(lockstep(main, '--help').stdout).toContain('Run ONE member.');
});

it.each([0, 1000])('a script that is cut to %i bytes is named, with the remedy', (length) => {
  const { status, stderr } = lockstep(damaged('.js', (bytes) => bytes.subarray(0, length)));
  expect(stderr).toMatch(/^lockstep: cannot load .*lockstep\.js: .*; install it again/);
  expect(status).toBe(1);
});

it('a damaged table of origins leaves stack traces unmapped', () => {
  const main = damaged('.json', (bytes) => bytes.subarray(0, 1000));
  expect(stackInside(main)).toMatch(/^Error\n.* at .*lockstep-bundle:\d+/s);
});

it('has the ES module that encrypts', () => {
  const key = join(besideBuild(), 'key');
  const words = [LOCKSTEP, 'backup', 'keygen', key];
  execFileSync(process.execPath, words);
  expect(readFileSync(key, 'utf8')).toContain('AGE-SECRET-KEY-');
});

it('code loses its indentation, and a template literal keeps it', () => {
  const source = `function f(x) { if (x) { return \`a\n  b\n  \${x}\n   c \${x}\n \`; } }`;
  const { code, map } = transformSync(source, { sourcemap: true });
  const lines = code.split('\n').map((text, from) => ({ text, from }));
  const { text } = compact(lines, JSON.parse(map), String);
  expect(text).toContain('\nif (x) {\nreturn');
  expect(new Function(`${text} return f(1);`)()).toBe('a\n  b\n  1\n   c 1\n ');
});

describe('private members with ordinary names', () => {
  it('stay apart in subclasses and nested classes, and text stays as it is', () => {
    const base = rewrite('class A { #x = 1; a() { return this.#x; } }', 'a.js');
    const derived = rewrite(
      `class B extends A { #x = 2; #y = 3;
        b() {
          const outer = this;
          return new (class { #x = 'é#x'; c() { return [this.#x, outer?.#y]; } })().c();
        }
      }
      class C extends B { #y = 4; c() { return this.#y; } }`,
      'b.js',
    );
    expect(derived.match(/#/g)).toHaveLength(1);
    const run = new Function(`${base} ${derived} const c = new C(); return [c.a(), c.b(), c.c()];`);
    expect(run()).toEqual([1, ['é#x', 3], 4]);
  });

  it('cannot be tested with `in`', () => {
    const source = 'class A { #x; static is(one) { return #x in one; } }';
    expect(() => rewrite(source, 'a.js')).toThrow('`#x in` cannot be bundled');
  });
});

describe('rewritten modules', () => {
  it('give a simulated cluster the same history', async () => {
    const outfile = join(besideBuild(), 'simulator.js');
    const contents = `
      import { runSeed } from './tools/simulator/dist/index.js';
      console.log(runSeed({ scenario: 'undeferred', seed: 3 }).digest);`;
    await build({
      stdin: { contents, resolveDir: ROOT },
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      plugins: [
        {
          name: 'rewrite',
          setup({ onLoad, onResolve }) {
            onResolve({ filter: /^[^./]/ }, ({ path }) =>
              path.startsWith('@lockstep/') ? undefined : { external: true },
            );
            onLoad({ filter: /\.js$/ }, ({ path }) => ({
              contents: rewrite(readFileSync(path, 'utf8'), path),
            }));
          },
        },
      ],
    });
    expect(readFileSync(outfile, 'utf8')).not.toContain('this.#');
    const digest = execFileSync(process.execPath, [outfile], { encoding: 'utf8' });
    expect(Number(digest)).toBe(runSeed({ scenario: 'undeferred', seed: 3 }).digest);
  });
});
