// @module-tag manual

// Programs on top of @lockstep/client: the examples in its docs, and `lockstep elect`.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { LONG, useMember } from '../../packages/client/test/harness.ts';
import { Cluster, MAIN } from '../support/cluster.ts';
import { readManual } from '../support/manual.ts';
import { isLong } from '../support/rounds.ts';
import { ROOT } from '../support/tarballs.ts';
import { until } from '../support/until.ts';

const member = useMember();
const directory = mkdtempSync(join(tmpdir(), 'lockstep-client-'));
symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'));
const started: ChildProcess[] = [];

const PAGES = [
  'leader-election',
  'locks',
  'scheduled-jobs',
  'shared-configuration',
  'shared-work',
  'shutting-down',
]
  .map((name) => `docs/guides/${name}.md`)
  .concat('packages/client/README.md')
  .map(readManual)
  .join('\n');
for (const [, code, file] of PAGES.matchAll(/^```js\n(\/\/ (\S+)\n.*?)^```$/gms)) {
  writeFileSync(join(directory, file!), code!);
}

afterEach(() => {
  for (const child of started.splice(0)) child.kill('SIGKILL');
});
afterAll(() => rmSync(directory, { recursive: true }));

function start(program: string, ...args: string[]) {
  const env = { ...process.env, ENDPOINTS: member.address };
  const child = spawn(program, args, { cwd: directory, env });
  started.push(child);
  const run = {
    child,
    output: '',
    exit: once(child, 'close').then(([code]) => code),
    async prints(pattern: RegExp) {
      const describe = () => run.output;
      await until(() => pattern.test(run.output), 120_000, describe);
      return pattern.exec(run.output)!.slice(1).map(Number);
    },
  };
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      run.output += chunk;
    });
  }
  return run;
}

const node = (...args: string[]) => start(process.execPath, ...args);
const queued = (name: string, length: number) =>
  until(async () => (await member.queue(name)).length === length, 120_000);

/** Runs the guide's line that begins with this command. */
function asInGuide(command: string) {
  const [, rest] = new RegExp(`^lockstep ${command} (.*)$`, 'm').exec(PAGES)!;
  const line = `exec "$0" "$1" ${command} --endpoints ${member.address} ${rest}`;
  return start('sh', '-c', line, process.execPath, MAIN);
}

describe('the docs', () => {
  it('take a lock', async () => {
    const run = node('order.mjs');
    expect(await run.exit, run.output).toBe(0);
    expect(run.output).toMatch(/^shipped with token \d+\n$/);
  });

  it('open with the shortest program', async () => {
    const run = node('lock.mjs');
    expect(await run.exit, run.output).toBe(0);
    expect(run.output).toMatch(/^Holding token \d+\n$/);
  });

  it('run a job once for each time, and not early at an instance whose clock is ahead', async () => {
    const ahead = 'data:text/javascript,const { now } = Date; Date.now = () => now() + 3_000_000';
    const runs = [node('report.mjs'), node('--import', ahead, 'report.mjs')];
    const times = () => runs.flatMap(({ output }) => output.match(/for \S+/g) ?? []);
    await runs[1]!.prints(/wrote/);
    runs[1]!.child.kill('SIGTERM');
    await runs[1]!.exit;
    const { length } = times();
    await until(() => times().length > length, 120_000);
    runs[0]!.child.kill('SIGTERM');
    await runs[0]!.exit;
    expect(times()).toEqual([...new Set(times())]);
    for (const time of times()) expect(Date.parse(time.slice(4))).toBeLessThan(Date.now());
  });

  it('share partitions, and list who has them', async () => {
    const [roster, ann] = [node('roster.mjs'), node('consumer.mjs', 'ann')];
    await ann.prints(/(took.*\n){8}/);
    const bob = node('consumer.mjs', 'bob');
    const even = /ann: (\d,){3}\d; bob: (\d,){3}\d/;
    await Promise.all([roster.prints(even), bob.prints(/(took.*\n){4}/)]);
    await ann.prints(/(gave up.*\n){4}/);
    const moved = bob.output.match(/(?<=took )\d/g)!.sort();
    expect(ann.output.match(/(?<=gave up )\d/g)!.sort()).toEqual(moved);
    ann.child.kill('SIGTERM');
    expect(await ann.exit, ann.output).toBe(0);
    expect(ann.output).toMatch(/^(took.*\n){8}(gave up \d\n){8}$/);
    await bob.prints(/^(took.*\n){8}$/);
  });

  it('finish their work on SIGTERM', async () => {
    const worker = node('worker.mjs');
    await worker.prints(/paying/);
    worker.child.kill('SIGTERM');
    expect(await worker.exit, worker.output).toBe(0);
    expect(worker.output).toMatch(/^(paying\npaid\n)+$/);
  });

  it.runIf(isLong)('go on through a stop and a kill of each member', async () => {
    const cluster = await Cluster.start(3);
    onTestFinished(() => cluster.stop());
    const endpoints = cluster.members.map(({ ports }) => `127.0.0.1:${ports.etcd}`);
    const run = (...args: string[]) =>
      start('env', `ENDPOINTS=${endpoints}`, process.execPath, ...args);
    const lasting = ['candidate', 'observer', 'service', 'worker', 'report'].map((name) =>
      run(`${name}.mjs`, 'ann'),
    );
    const [ann, observer, service, worker, report] = lasting;
    await Promise.all(lasting.map((one) => one.prints(/./)));
    let round = 0;
    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      for (const victim of cluster.members) {
        round += 1;
        await victim.stop(signal);
        worker.output = '';
        report.output = '';
        for (const short of [run('resize.mjs', '0', `${round}`), run('order.mjs')]) {
          expect(await short.exit, short.output).toBe(0);
        }
        await Promise.all([service.prints(new RegExp(`0 to ${round}`)), worker.prints(/paying/)]);
        await report.prints(/wrote/);
        victim.start();
        await cluster.allHealthy();
      }
    }
    ann.child.kill('SIGTERM');
    expect(await ann.exit).toBe(0);
    expect(ann.output).toMatch(/^ann leads with token \d+\nann stopped: closed\n$/);
    await observer.prints(/is ann\n.*nobody/);
  });

  it('share configuration', async () => {
    const service = node('service.mjs');
    await service.prints(/1 to 10/);
    await member.put('config/pool/max', 'many');
    expect(await node('resize.mjs', '20', '50').exit).toBe(0);
    await service.prints(/20 to 50/);
    expect(service.output).toBe('pool size 1 to 10\npool size 20 to 50\n');
  });

  it('pass a leadership from a program to a command and back', async () => {
    const [observer, ann] = [node('observer.mjs'), node('candidate.mjs', 'ann')];
    const [first] = await ann.prints(/ann leads with token (\d+)/);
    await observer.prints(/the leader is ann/);
    const command = asInGuide('elect');
    await queued('scheduler', 2);
    expect(command.output).toBe('');
    await asInGuide('step-down').prints(/^Asked ann \(token \d+\) to step down/);
    const [second] = await command.prints(/^leading with token (\d+)/m);
    expect(second).toBeGreaterThan(first!);
    await ann.prints(/ann stopped: step-down/);
    await observer.prints(new RegExp(`the leader is .*:${command.child.pid}`));
    command.child.kill('SIGTERM');
    expect(await command.exit).toBe(143);
    await ann.prints(/stopped.*ann leads/s);
  });
});

it('awaits are not tracked after withLock, nor while a program leads', async () => {
  // Code after an await has an async id only while Node's promise hooks are on.
  const program = `
    import { executionAsyncId } from 'node:async_hooks';
    import { connect } from '@lockstep/client';
    const idAfterAwait = async () => (await 0, executionAsyncId());
    const print = async () => console.log((await idAfterAwait()) !== (await idAfterAwait()));
    const client = await connect({ endpoints: process.env.ENDPOINTS });
    await client.withLock('outer', () => client.withLock('inner', () => 0));
    await client.withLock('outer', () => Promise.reject()).catch(() => 0);
    await print();
    await client.lead('untracked', print);
    await client.close();`;
  const run = node('--input-type=module', '--eval', program);
  expect([await run.exit, run.output]).toEqual([0, 'false\nfalse\n']);
});

it.runIf(process.platform === 'linux')('lock and elect report a release that fails', async () => {
  const fail = async (command: string) => {
    const wire = await member.wire();
    const flags = ['--endpoints', wire.address, '--ttl', '120000'];
    const run = node(MAIN, command, ...flags, command, '--', 'sh', '-c', 'echo started; read line');
    await run.prints(/started/);
    wire.reset('refuse');
    run.child.stdin.end('\n');
    expect(await run.exit).toBe(0);
    expect(run.output).toContain(`could not release '${command}'; it expires within 120000 ms`);
  };
  await Promise.all([fail('lock'), fail('elect')]);
});

describe.runIf(process.platform === 'linux')('lockstep elect', () => {
  const elect = (endpoints: string, ...words: string[]) =>
    node(MAIN, 'elect', '--endpoints', endpoints, ...words);
  const STUBBORN = ['--', 'sh', '-c', `trap '' TERM; sleep 120 & echo $$ $!; wait`];
  const PIDS = /^(\d+) (\d+)$/m;

  function isRunning(pid: number) {
    try {
      return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
    } catch {
      return false;
    }
  }

  it('stops its command before the next leader when it is cut off or suspended', async () => {
    const client = await member.connect();
    const wire = await member.wire();
    const cut = elect(wire.address, 'cut', ...STUBBORN);
    const suspended = elect(member.address, '--once', 'suspended', ...STUBBORN);
    const succeed = async (name: string, run: typeof cut, hit: () => void) => {
      const pids = await run.prints(PIDS);
      hit();
      const next = await client.campaign(name, 'next', LONG);
      expect(pids.filter(isRunning)).toEqual([]);
      return next;
    };
    const [next] = await Promise.all([
      succeed('cut', cut, () => wire.reset('cut')),
      succeed('suspended', suspended, () => suspended.child.kill('SIGSTOP')),
    ]);
    suspended.child.kill('SIGCONT');
    expect(await suspended.exit).toBe(76);

    expect(cut.output).toContain('confirmed no renewal in time');
    cut.output = '';
    wire.reset();
    await queued('cut', 2);
    await next.release();
    const pids = await cut.prints(PIDS);
    const last = client.campaign('cut', 'last', LONG);
    await queued('cut', 2);
    await client.requestStepDown('cut');
    await last;
    expect(pids.filter(isRunning)).toEqual([]);
    await queued('cut', 2);
    cut.child.kill('SIGINT');
    expect(await cut.exit).toBe(130);
    expect(await member.queue('cut')).toHaveLength(1);
  });

  it('campaigns on while the cluster is full', async () => {
    await member.setFull(true);
    const run = elect(member.address, 'full', '--', 'sh', '-c', 'exit 7');
    await Promise.race([run.prints(/space exceeded. Still trying/), run.exit]);
    await member.setFull(false);
    expect(await run.exit).toBe(7);
  });

  it("resigns and passes on the command's exit code", async () => {
    const run = elect(member.address, 'exits', '--', 'sh', '-c', 'exit 7');
    expect(await run.exit).toBe(7);
    expect(await member.queue('exits')).toEqual([]);
  });
});
