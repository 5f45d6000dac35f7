// `.ci/long`, in a folder whose programs only print what they are told.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../support/directories.ts';

const PART = `console.log('with', process.argv.slice(2).join(' '));
process.exitCode = Number(process.env.EXITS ?? 0);`;
let cwd: string;

function long(args: string[], own = {}) {
  const env = { ...process.env, TEST_PREPARED: cwd, LOCKSTEP_TOOLS: cwd, ...own };
  return spawnSync('bash', ['.ci/long', ...args], { cwd, env, encoding: 'utf8' });
}

beforeEach(() => {
  cwd = temporaryDirectory(onTestFinished, 'lockstep-long-');
  cpSync(new URL('../../.ci/long', import.meta.url), join(cwd, '.ci/long'));
  mkdirSync(join(cwd, 'tools/mutants/dist'), { recursive: true });
  writeFileSync(join(cwd, 'tools/mutants/dist/main.js'), PART);
  writeFileSync(join(cwd, 'package.json'), '{ "scripts": { "build": "echo builds" } }');
  mkdirSync(join(cwd, 'node_modules'));
});

it.each([0, 1, 3, 137])("ends with its part's exit code %i", (code) => {
  expect(long(['mutants'], { EXITS: `${code}` }).status).toBe(code);
});

it('builds once for all parts, and is short only with --short', () => {
  expect(long(['--short', 'mutants']).stdout).toMatch(/^builds$[\s\S]*^with --known$/m);
  const { stdout, status } = long(['mutants']);
  expect(status).toBe(0);
  expect(stdout).not.toMatch(/builds|--known/);
});
