// `.ci/all`, in a repository whose checks only print their names.
import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';

const LONG = `[ "$1" != --list ] || exec echo first second
[ "$1" != --short ] || { echo "size short"; shift; }
echo "ran $1"
[ "$1" != "$INTERRUPTED" ] || kill -TERM $PPID
[ "$1" != "$FAILING" ]`;
let cwd: string;

function commit(): void {
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.com'];
  execFileSync('git', ['add', '.'], { cwd });
  execFileSync('git', [...identity, 'commit', '--no-gpg-sign', '-qm', 'change'], { cwd });
}

function start(args: string[] = [], own = {}) {
  const options = {
    cwd,
    env: { ...process.env, ...own },
    encoding: 'utf8',
    timeout: 120_000,
  } as const;
  return spawnSync('bash', ['.ci/all', ...args], options);
}

function all(args: string[] = [], own = {}) {
  const { stdout, status } = start(args, own);
  const found = (pattern: RegExp) => (stdout.match(pattern) ?? []).join();
  return {
    ran: found(/(?<=^ran ).*/gm),
    results: found(/(?<= {2})(passed|failed|did not run)/g),
    status,
  };
}

beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'lockstep-all-'));
  cpSync(new URL('../../.ci/all', import.meta.url), join(cwd, '.ci/all'));
  writeFileSync(join(cwd, '.ci/run'), 'echo ran run');
  writeFileSync(join(cwd, '.ci/long'), LONG);
  writeFileSync(join(cwd, '.gitignore'), '.results');
  execFileSync('git', ['init', '-q'], { cwd });
  commit();
  return () => rmSync(cwd, { recursive: true });
});

it('goes on after a failure, and then repeats only that part', () => {
  const results = 'passed,failed,passed';
  expect(all([], { FAILING: 'first' })).toEqual({ ran: 'run,first,second', results, status: 1 });
  expect(all(['--status'])).toEqual({ ran: '', results, status: 1 });
  expect(all()).toEqual({ ran: 'first', results: 'passed,passed,passed', status: 0 });
});

it('says below a part why it has not passed', () => {
  const prints = `[ "$1" != --list ] || exec echo first second third
case $2 in
  first) echo 'FAILED on purpose' ;;
  second) echo 'FAILED a > b'; exit 1 ;;
  third) echo 'NOT JUDGED: too slow'; exit 3 ;;
esac`;
  writeFileSync(join(cwd, '.ci/long'), prints);
  commit();
  start();
  expect(start(['--status']).stdout).toMatch(
    /^first +passed.*\nsecond +failed.*\nFAILED a > b\nthird +failed.*\nNOT JUDGED: too slow$/m,
  );
});

it('does not pass while a part is interrupted or left out', () => {
  expect(all([], { INTERRUPTED: 'first' }).results).toBe('passed,did not run,did not run');
  expect(all(['second'])).toMatchObject({ results: 'passed,did not run,passed', status: 1 });
  expect(all(['third'])).toMatchObject({ ran: '', status: 2 });
});

it('resumes after the mutants have recorded new seeds', () => {
  const kills = join(cwd, 'tools/mutants/kills.json');
  mkdirSync(join(cwd, 'tools/mutants'), { recursive: true });
  writeFileSync(kills, '{ "a": 1 }');
  commit();
  all(['first']);
  writeFileSync(kills, '{ "a": 2 }');
  expect(all()).toMatchObject({ ran: 'run,second', status: 0 });
});

it('counts no result for other code', () => {
  expect(all().status).toBe(0);
  writeFileSync(join(cwd, 'source'), '');
  expect(all()).toMatchObject({ ran: '', status: 2 });
  commit();
  expect(all().ran).toBe('run,first,second');
});

it('runs the full sizes only with --full, and counts no short run for them', () => {
  expect(start().stdout).toMatch(/size short[\s\S]*^second +passed in \d+:\d\d$/m);
  const { stdout } = start(['--full']);
  expect(stdout).toContain('ran second');
  expect(stdout).not.toContain('size short');
});

/** `backup` and `models` cannot end before `costly` has run, and `targets` fails unless they have ended. */
const OVERLAPPING = `[ "$1" != --list ] || exec echo backup models simulate costly targets
cd .results
case $2 in
  backup) echo $$ >pid; until [ -e costly ]; do sleep 0.05; done; sleep 0.3; touch backup; exit 1 ;;
  models) until [ -e costly ]; do sleep 0.05; done; sleep 0.3; touch models ;;
  simulate) [ -e models ] && touch simulate ;;
  costly) until [ -s pid ]; do sleep 0.05; done; if [ "$INTERRUPTED" ]; then kill $PPID; else touch costly; fi ;;
  targets) [ -e backup ] && [ -e simulate ] ;;
esac`;

it('runs its lanes side by side, but none beside a part that measures', () => {
  writeFileSync(join(cwd, '.ci/long'), OVERLAPPING);
  commit();
  const results = 'passed,failed,passed,passed,passed,passed';
  expect(all()).toMatchObject({ results, status: 1 });
});

it.runIf(process.platform === 'linux')(
  'ends the parts beside it when it is interrupted',
  async () => {
    writeFileSync(join(cwd, '.ci/long'), OVERLAPPING);
    commit();
    expect(all([], { INTERRUPTED: '1' }).results).toBe(`passed${',did not run'.repeat(5)}`);
    const pid = readFileSync(join(cwd, '.results/pid'), 'utf8').trim();
    // Only a running process has a working directory.
    await expect.poll(() => existsSync(`/proc/${pid}/cwd`)).toBe(false);
  },
);
