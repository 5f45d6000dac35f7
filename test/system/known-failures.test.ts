// `.ci/long` and its list of known failures, in a folder whose programs only print what they are told.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../support/directories.ts';

const PART = `console.log(process.env.PRINTS ?? '');
console.log('with', process.argv.slice(2).join(' '));
process.exitCode = Number(process.env.EXITS ?? 0);`;
let cwd: string;

function long(args: string[], known: string, own = {}) {
  writeFileSync(join(cwd, '.ci/known-failures.txt'), known);
  const env = { ...process.env, TEST_PREPARED: cwd, LOCKSTEP_TOOLS: cwd, ...own };
  return spawnSync('bash', ['.ci/long', ...args], { cwd, env, encoding: 'utf8' });
}

beforeEach(() => {
  cwd = temporaryDirectory(onTestFinished, 'lockstep-long-');
  for (const file of ['long', 'known-failures.js']) {
    cpSync(new URL(`../../.ci/${file}`, import.meta.url), join(cwd, '.ci', file));
  }
  mkdirSync(join(cwd, 'tools/mutants/dist'), { recursive: true });
  writeFileSync(join(cwd, 'tools/mutants/dist/main.js'), PART);
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }');
  writeFileSync(join(cwd, '.ci/install-clients'), 'echo installs');
  writeFileSync(join(cwd, `build-${process.version}`), '');
});

it.each([
  ['passes if nothing fails', '', '', 0, 0],
  ['passes with its known failures', 'mutants: a\nmutants: b', 'FAILED b\nFAILED a', 1, 0],
  ['fails on a new failure beside a known one', 'mutants: a', 'FAILED a\nFAILED ab', 1, 1],
  ['fails if a known failure is gone', 'mutants: a', '', 0, 1],
  ['fails on a failure without a name', '', '', 1, 1],
  ['fails if it is killed after its known failures', 'mutants: a', 'FAILED a', 137, 1],
  ["fails on another part's known failure", 'soak: a', 'FAILED a', 1, 1],
  ["fails on another size's known failure", 'mutants (short): a', 'FAILED a', 1, 1],
  ['passes with a known failure of its size', 'mutants (full): a', 'FAILED a', 1, 0],
  ['fails if the list cannot be read', 'mutants a', '', 0, 1],
])('a part %s', (_, known, prints, exits, status) => {
  expect(long(['mutants'], known, { PRINTS: prints, EXITS: `${exits}` }).status).toBe(status);
});

it('installs once for all parts, and is short only with --short', () => {
  expect(long(['--short', 'mutants'], '').stdout).toMatch(/^installs$[\s\S]*^with --known$/m);
  const { stdout, status } = long(['mutants'], '');
  expect(status).toBe(0);
  expect(stdout).not.toMatch(/installs|--known/);
});

it('the known failures name parts that exist', () => {
  const list = readFileSync(new URL('../../.ci/known-failures.txt', import.meta.url), 'utf8');
  const parts = long(['--list'], '').stdout.split('\n');
  expect(parts).toEqual(expect.arrayContaining(list.match(/^[^#\s:]+/gm) ?? []));
});
