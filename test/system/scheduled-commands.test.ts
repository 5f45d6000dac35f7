// `lockstep schedule` and `lockstep crontab`, with a real member and real commands.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '@lockstep/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, MAIN } from '../support/cluster.ts';
import { startScheduler } from '../support/scheduler.ts';

const YEAR = 366 * 86_400_000;
/** A record from before this time has one run to make up, and then none for a long time. */
const DUE = Math.floor(Date.now() / YEAR) * YEAR;
const isRoot = process.getuid?.() === 0;
let cluster: Cluster;
let client: Client;
let variables: Record<string, string>;

beforeAll(async () => {
  cluster = await Cluster.start(1);
  variables = { LOCKSTEP_ENDPOINTS: `127.0.0.1:${(await cluster.leader()).ports.etcd}` };
  client = await connect({ endpoints: variables.LOCKSTEP_ENDPOINTS, timeout: 60_000 });
});
afterAll(async () => {
  await client?.close();
  await cluster?.stop();
});

const plant = (name: string) =>
  client.put(
    `${name}.job/record`,
    JSON.stringify({ schedule: `every ${YEAR} ms`, after: DUE - 1, next: DUE }),
  );
const read = async (key: string) => JSON.parse(`${await client.get(key)}`);
const attemptsOf = async (name: string) =>
  (await read(`${name}.job/history/000000000000`))?.attempts ?? [];
const hasAttempts = (name: string, ...attempts: object[]) =>
  expect.poll(() => attemptsOf(name)).toMatchObject(attempts);
const isAlive = (pid: string) =>
  existsSync(`/proc/${pid}`) && !readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z ');
const newDirectory = () => mkdtempSync(join(cluster.directory, 'jobs-'));

describe.runIf(process.platform === 'linux')('lockstep schedule', () => {
  const wordsFor = (name: string, flags: string[], command: string[]) => [
    ...['schedule', '--every', `${YEAR}ms`, '--ttl', '120s', ...flags, name, '--', ...command],
  ];
  const schedule = (name: string, flags: string[], script: string) =>
    startScheduler(wordsFor(name, flags, ['sh', '-c', script]), variables);

  it('tries a failed command again, records its exit code, and stops with 0', async () => {
    await plant('retried');
    const script =
      'echo $LOCKSTEP_LOCK $LOCKSTEP_DUE $LOCKSTEP_ATTEMPT; exit $((6-3*LOCKSTEP_ATTEMPT))';
    const run = schedule('retried', ['--backoff', '10ms'], script);
    await hasAttempts(
      'retried',
      { outcome: 'failed', exitCode: 3, error: 'the command exited with 3' },
      { outcome: 'succeeded', exitCode: 0 },
    );
    expect((await attemptsOf('retried')).filter(({ output }) => output)).toEqual([]);
    const due = new Date(DUE).toISOString();
    await expect.poll(() => run.stdout).toBe(`retried ${due} 1\nretried ${due} 2\n`);
    run.child.kill('SIGTERM');
    expect(await run.exit).toBe(0);
    expect(run.stderr).toContain('failed in attempt 1');
  });

  it('repeats a run whose trap has exited with 0', async () => {
    await plant('moved');
    const flags = ['--attempts', '1'];
    const stopped = schedule('moved', flags, "trap 'exit 0' TERM; echo began; sleep 120 & wait");
    await expect.poll(() => stopped.stdout).toBe('began\n');
    stopped.child.kill('SIGTERM');
    expect(await stopped.exit).toBe(0);
    schedule('moved', flags, 'true');
    await hasAttempts('moved', { outcome: 'stopped' }, { outcome: 'succeeded', due: DUE });
  });

  it('counts a command that cannot be started as a failed attempt', async () => {
    await plant('missing');
    const words = wordsFor(
      'missing',
      ['--attempts', '2', '--backoff', '10ms'],
      ['no-such-program'],
    );
    const run = startScheduler(words, variables);
    const failure = { exitCode: 127, error: 'no-such-program: command not found' };
    await hasAttempts('missing', failure, failure);
    run.child.kill('SIGTERM');
    expect(await run.exit).toBe(0);
  });

  it("refuses the job's own lock to its command, and no other", async () => {
    await plant('nested');
    const lock = `'${process.execPath}' '${MAIN}' lock`;
    const script = `${lock} unrelated -- echo got it && ${lock} nested -- echo got both`;
    const run = schedule('nested', ['--attempts', '1'], script);
    await hasAttempts('nested', { outcome: 'failed' });
    await expect.poll(() => run.stderr).toContain('already holds that lock');
    expect(run.stdout).toBe('got it\n');
  });

  it('keeps the end of the output, passes all of it on, and waits for no daemon', async () => {
    await plant('loud');
    const script = 'sleep 60 & echo $! >/dev/stderr; seq 100000; printf "é%.0s" $(seq 3000); echo';
    const run = schedule('loud', ['--keep-output'], script);
    await hasAttempts('loud', { outcome: 'succeeded', output: `${'é'.repeat(2047)}\n` });
    await expect.poll(() => run.stdout.match(/^\d+$/gm)?.length).toBe(100_000);
    process.kill(Number(/^\d+$/m.exec(run.stderr)![0]));
  });

  it("ends the command's children at the time limit, and when an operator asks", async () => {
    await Promise.all([plant('slow'), plant('hung')]);
    const script = "trap 'exit 0' TERM; setsid sleep 120 & echo $!; wait";
    // Only SIGKILL ends this one's child, after 10 s.
    const deaf = script.replace('setsid sleep 120', `sh -c 'trap "" TERM; exec sleep 120'`);
    const slow = schedule('slow', ['--time-limit', '3s', '--attempts', '1'], deaf);
    const hung = schedule('hung', [], script);
    await expect.poll(() => hung.stdout).toMatch(/\n/);
    await client.put('hung.job/control', JSON.stringify({ format: 'lockstep/1', cancel: DUE }));
    await hasAttempts('hung', { outcome: 'cancelled' });
    await hasAttempts('slow', { outcome: 'failed', error: expect.stringContaining('time limit') });
    for (const run of [slow, hung]) {
      await expect.poll(() => isAlive(run.stdout.trim())).toBe(false);
      expect(run.child.exitCode).toBeNull();
    }
  });

  const UNSHARE = ['unshare', '--pid', '--fork', '--mount-proc', '--kill-child'];
  const canUnshare = spawnSync(UNSHARE[0], [...UNSHARE.slice(1), 'true']).status === 0;
  it.runIf(canUnshare)('reaps orphans as process 1, and still gets its exit code', async () => {
    await plant('init');
    const script =
      'pid=$(sleep 0.1 >/dev/null & echo $!); while [ -d /proc/$pid ]; do sleep 0.1; done; exit 9';
    startScheduler(wordsFor('init', ['--attempts', '1'], ['sh', '-c', script]), variables, UNSHARE);
    await hasAttempts('init', { exitCode: 9 });
  });

  it.each([
    [['--cron', '0 3 * * *'], /--time-zone/],
    [['--cron', '0 25 * * *', '--time-zone', 'UTC'], /out of range/],
  ])('refuses %j', async (flags, message) => {
    const run = startScheduler(['schedule', ...flags, 'wrong', '--', 'true'], variables);
    expect(await run.exit).toBe(2);
    await expect.poll(() => run.stderr).toMatch(message);
  });
});

describe.runIf(process.platform === 'linux')('lockstep crontab', () => {
  const job = (name: string, command: string) =>
    `# lockstep: name=${name} missed=latest\n@every ${YEAR}ms ${command}`;

  function crontab(prefix: string, lines: string[], flags: string[] = [], more = {}) {
    const home = newDirectory();
    const file = join(home, 'crontab');
    const write = (all: string[]) => writeFileSync(file, [`HOME=${home}`, ...all].join('\n'));
    write(lines);
    const words = ['crontab', file, '--prefix', prefix, '--ttl', '120s', ...flags];
    return { home, write, run: startScheduler(words, { ...variables, ...more }) };
  }

  it("runs lines with cron's environment, input and single attempt", async () => {
    await Promise.all(['env', 'input', 'fails'].map((name) => plant(`a/${name}`)));
    const lines = [
      'GREETING = " $hello "',
      'SHELL=/bin/bash',
      job('env', 'echo "[$GREETING] $PWD $0 [$TOKEN] $PATH"'),
      'GREETING=later',
      job('input', 'echo $GREETING 5\\%; cat /dev/stdin%one%%100\\%'),
      job('fails', 'cat; exit 4'),
    ];
    const { home } = crontab('a/', lines, ['--keep-output'], { TOKEN: 'secret' });
    const output = `[ $hello ] ${home} /bin/bash [] /usr/bin:/bin:/usr/sbin:/sbin\n`;
    await hasAttempts('a/env', { output });
    await hasAttempts('a/input', { output: 'later 5%\none\n\n100%\n' });
    await expect
      .poll(() => read('a/fails.job/record'))
      .toMatchObject({ last: { outcome: 'failed', attempt: 1, exitCode: 4 } });
  });

  it.runIf(isRoot)('runs a line as the user that it names, without its own secrets', async () => {
    await Promise.all([plant('b/other'), plant('b/own'), plant('b/loaded')]);
    const command = 'echo $(id -un) $(id -G) $LOGNAME [$TOKEN]';
    const lines = ['HOME=/', job('other', `nobody ${command}`), job('own', `root ${command}`)];
    // The loader warns once for each program that gets this. Only the user's own shell may.
    lines.push('LD_PRELOAD=no-such.so', "TEXT=it's", job('loaded', 'nobody echo $TEXT 1>&2'));
    crontab('b/', lines, ['--system', '--inherit-env', '--keep-output'], { TOKEN: 'secret' });
    const groups = `${spawnSync('id', ['-G', 'nobody']).stdout}`.trim();
    await hasAttempts('b/other', { output: `nobody ${groups} nobody []\n` });
    await hasAttempts('b/loaded', {
      output: expect.stringMatching(/^[^\n]*no-such\.so.*\nit's\n$/),
    });
    await hasAttempts('b/own', { output: expect.stringMatching(/^root [\d ]+ root \[secret]\n$/) });
  });

  it('reloads beside a running command, and lets it finish at a stop', async () => {
    await Promise.all(['long', 'added', 'cut'].map((name) => plant(`c/${name}`)));
    const long = job('long', 'echo long; until [ -e go ]; do sleep 0.1; done; exit 5');
    const { home, write, run } = crontab('c/', [long, job('idle', 'true')]);
    const offers = async (name: string) => (await client.list(`c/${name}.job/instances/`)).length;
    await expect.poll(() => run.stdout).toBe('long\n');
    await expect.poll(() => offers('idle')).toBe(1);

    write([job('added', 'true'), '@reboot true']);
    run.child.kill('SIGHUP');
    await expect.poll(() => run.stderr).toMatch(/crontab:4: @reboot.*\n.*former lines go on/);
    expect([await offers('idle'), await offers('added')]).toEqual([1, 0]);

    write([job('added', 'true'), job('cut', "trap 'exit 0' TERM; echo cut; sleep 120 & wait")]);
    run.child.kill('SIGHUP');
    await hasAttempts('c/added', { outcome: 'succeeded' });
    await expect.poll(() => offers('idle')).toBe(0);
    await expect.poll(() => run.stdout).toBe('long\ncut\n');

    run.child.kill('SIGTERM');
    await expect.poll(() => run.stderr).toContain('waiting for running commands (2)');
    writeFileSync(join(home, 'go'), '');
    await hasAttempts('c/long', { outcome: 'failed', exitCode: 5 });
    run.child.kill('SIGTERM');
    expect(await run.exit).toBe(0);
    await hasAttempts('c/cut', { outcome: 'stopped' });
  });

  it('ends every running command when it is killed, and leaves a daemon alone', async () => {
    await Promise.all(['one', 'two', 'daemon'].map((name) => plant(`d/${name}`)));
    const { home, run } = crontab('d/', [
      ...['one', 'two'].map((name) => job(name, 'setsid sleep 120 & echo $!; wait')),
      job('daemon', 'until [ -e go ]; do sleep 0.1; done; sleep 120 & echo $! >daemon'),
    ]);
    await expect.poll(() => run.stdout).toMatch(/^\d+\n\d+\n$/);
    writeFileSync(join(home, 'go'), '');
    await hasAttempts('d/daemon', { outcome: 'succeeded' });
    run.child.kill('SIGKILL');
    await expect.poll(() => run.stdout.trim().split('\n').filter(isAlive)).toEqual([]);
    expect(process.kill(Number(readFileSync(join(home, 'daemon'), 'utf8')))).toBe(true);
  });

  it('starts nothing from a wrong file, and makes a dry run without a cluster', async () => {
    const wrong = crontab('e/', [job('good', 'true'), '0 25 * * * true'], ['--time-zone=UTC']).run;
    const lines = ['CRON_TZ=Asia/Kathmandu', '# lockstep: name=nightly', '30 2 * * * true'];
    const dry = crontab('e/', lines, ['--dry-run'], { LOCKSTEP_ENDPOINTS: '127.0.0.1:1' }).run;
    expect([await wrong.exit, await dry.exit]).toEqual([2, 0]);
    await expect.poll(() => wrong.stderr).toMatch(/crontab:4: .*hour must be 0 to 23/);
    await expect.poll(() => dry.stdout).toMatch(/4 .* e\/nightly (.*T02:30:00\+05:45.*\n){3}/);
    expect(await client.list('e/')).toEqual([]);
  });
});
