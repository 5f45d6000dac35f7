// The command is shipped as a bundle. All tests that start it test that; these test what differs.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { describe, expect, it, onTestFinished } from 'vitest';
import { withOrdinaryNames } from '../../scripts/private-names.js';
import { runSeed } from '../../tools/simulator/src/index.ts';
import { expectSourceInStack } from '../support/stack.ts';

const ROOT = join(import.meta.dirname, '../..');
const LOCKSTEP = join(ROOT, 'apps/lockstep/bin/lockstep.js');

it('a stack trace names our source file and line', () => expectSourceInStack(LOCKSTEP));

it('V8 accepts the code cache', () => {
  const spy = `
    import vm from 'node:vm';
    vm.Script = class extends vm.Script {
      constructor(...args) {
        super(...args);
        console.log('rejected:', this.cachedDataRejected);
      }
    };`;
  const words = [`--import=data:text/javascript,${encodeURIComponent(spy)}`, LOCKSTEP, '--version'];
  expect(execFileSync(process.execPath, words, { encoding: 'utf8' })).toMatch(/^rejected: false\n/);
});

describe('private members with ordinary names', () => {
  it('stay apart in subclasses and nested classes, and text stays as it is', () => {
    const base = withOrdinaryNames('class A { #x = 1; a() { return this.#x; } }', 'a.js');
    const derived = withOrdinaryNames(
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
    expect(() => withOrdinaryNames(source, 'a.js')).toThrow('`#x in` cannot be bundled');
  });

  it('give a simulated cluster the same history', async () => {
    const directory = mkdtempSync(join(ROOT, 'apps/lockstep/.bundle-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const outfile = join(directory, 'simulator.js');
    const contents = `
      import { runSeed } from './tools/simulator/dist/index.js';
      console.log(runSeed({ seed: 3 }).digest);`;
    await build({
      stdin: { contents, resolveDir: ROOT },
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      plugins: [
        {
          name: 'ordinary names',
          setup({ onLoad, onResolve }) {
            onResolve({ filter: /^[^./]/ }, ({ path }) =>
              path.startsWith('@lockstep/') ? undefined : { external: true },
            );
            onLoad({ filter: /\.js$/ }, ({ path }) => ({
              contents: withOrdinaryNames(readFileSync(path, 'utf8'), path),
            }));
          },
        },
      ],
    });
    expect(readFileSync(outfile, 'utf8')).not.toContain('this.#');
    const digest = execFileSync(process.execPath, [outfile], { encoding: 'utf8' });
    expect(Number(digest)).toBe(runSeed({ seed: 3 }).digest);
  });
});
