// `.ci/all` and `.ci/long`, in a folder whose programs only print how they were called.
import { spawnSync } from 'node:child_process';
import { cpSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../support/directories.ts';

const VITEST = `import { writeFileSync } from 'node:fs';
const { FAILING, LOCKSTEP_LONG, LOCKSTEP_MANUAL, LOCKSTEP_TEST_REPORT } = process.env;
const mode = process.argv[3].replace('--mode=', '');
console.log('ran', [mode, LOCKSTEP_MANUAL, LOCKSTEP_LONG].filter(Boolean).join(' '));
const assertionResults = [{ status: 'passed' }];
const testResults = [{ name: mode, assertionResults, startTime: 0, endTime: 0 }];
writeFileSync(LOCKSTEP_TEST_REPORT, JSON.stringify({ testResults }));
process.exitCode = FAILING === mode ? 1 : 0;`;
const PLANS = `if (process.argv[2] === '--list') console.log('soak');
else console.log('ran', ...process.argv.slice(2));
if (process.argv[2] === 'soak') process.exitCode = Number(process.env.EXITS ?? 0);`;
const FILES = {
  '.ci/run': 'echo ran run; [ "$FAILING" != run ]',
  '.ci/install-clients': 'echo "ran install $1"; [ "$FAILING" != install ]',
  'node_modules/vitest/vitest.mjs': VITEST,
  'package.json': '{ "type": "module", "scripts": { "build": "echo builds" } }',
  'test/chaos/main.ts': PLANS,
  'test/support/previous-build.ts': "export const previousBuild = () => ({ main: '/old/apps/m' });",
};
let cwd: string;

function start(words: string[], own = {}) {
  const env = { PATH: process.env.PATH, HOME: cwd, npm_config_update_notifier: 'false', ...own };
  const result = spawnSync('bash', words, { cwd, env, encoding: 'utf8' });
  return { ...result, ran: result.stdout.match(/(?<=^ran ).*/gm) };
}

beforeEach(() => {
  cwd = temporaryDirectory(onTestFinished, 'lockstep-ci-');
  cpSync(new URL('../../.ci', import.meta.url), join(cwd, '.ci'), { recursive: true });
  for (const [path, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text);
  }
});

describe('.ci/all', () => {
  const ran = ['install all', 'run', 'release', 'alone', 'manual /old'];

  it("runs each step once, without the caller's long cases", () => {
    expect(start(['.ci/all'], { LOCKSTEP_LONG: '1' })).toMatchObject({ ran, status: 0 });
  });

  it.each(['run', 'release', 'alone', 'manual'])(
    'goes on after %s has failed, and fails',
    (FAILING) => {
      const stdout = expect.not.stringContaining('have passed');
      expect(start(['.ci/all'], { FAILING })).toMatchObject({ ran, stdout, status: 1 });
    },
  );

  it('runs no test without its programs', () => {
    const result = start(['.ci/all'], { FAILING: 'install' });
    expect(result).toMatchObject({ ran: ['install all'], status: 1 });
  });
});

describe('.ci/long', () => {
  it("ends with its part's exit code, and keeps the seed of each run", () => {
    expect(start(['.ci/long', 'soak'], { EXITS: '3', LOCKSTEP_SEED: '1' }).status).toBe(3);
    const { status, ran } = start(['.ci/long', 'soak', '--more']);
    expect(status).toBe(0);
    expect(ran).toEqual([
      'install long',
      expect.stringMatching(/^soak --seed .*\/soak-.* --more$/),
    ]);
    const outputs = globSync(`${cwd}/.results/*/output.txt`).map((one) =>
      readFileSync(one, 'utf8'),
    );
    expect(outputs).toHaveLength(2);
    expect(outputs).toContainEqual(expect.stringMatching(/LOCKSTEP_SEED=1$.*exit code 3/ms));
    expect(outputs).toContainEqual(expect.stringMatching(/LOCKSTEP_SEED=(?!1$)\d+$.*code 0/ms));
  });

  it('lists only its parts, and refuses another', () => {
    expect(start(['.ci/long', '--list']).stdout).toMatch(
      /^simulate\n([\w-]+\n)+soak\n([\w-]+\n)+$/,
    );
    const stderr = expect.stringContaining("No part is named 'sok'");
    expect(start(['.ci/long', 'sok'])).toMatchObject({ ran: null, stderr, status: 2 });
  });
});
