// @module-tag release

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect as connectClient } from '@lockstep/client';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { Relay } from '../support/relay.ts';
import { testsWith } from '../support/tools.ts';
import { pass, until } from '../support/until.ts';

let cluster: Cluster;
let leader: Member;
let follower: Member;
let redis: Redis;
const started: ChildProcess[] = [];

beforeAll(async () => {
  cluster = await Cluster.start(3);
  leader = await cluster.leader();
  follower = await cluster.follower();
  redis = await Redis.open(leader.ports.redis);
});
afterEach(async () => {
  follower.signal('SIGCONT');
  for (const child of started.splice(0)) child.kill('SIGKILL');
  await cluster.allHealthy();
});
afterAll(async () => {
  redis?.close();
  await cluster?.stop();
});

const portsOf = (...members: Member[]) => members.map((m) => `127.0.0.1:${m.ports.redis}`).join();

function watch(child: ChildProcess) {
  started.push(child);
  const run = { child, output: '', exit: once(child, 'exit').then(([code]) => code), prints };
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.on('data', (chunk) => {
      run.output += chunk;
    });
  }
  async function prints(pattern: RegExp) {
    await until(
      () => pattern.test(run.output),
      30_000,
      () => run.output,
    );
    return pattern.exec(run.output)!.slice(1).map(Number);
  }
  return run;
}

function lock(members: Member[], ttl: string, name: string, script: string, ...flags: string[]) {
  const words = ['lock', '--redis', portsOf(...members), '--ttl', ttl, ...flags, name];
  return watch(spawn(process.execPath, [MAIN, ...words, '--', 'sh', '-c', script]));
}

function isRunning(pid: number) {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

const queued = (name: string) =>
  until(async () => ((await redis.call('LOCK', 'QUEUE', name)) as unknown[]).length > 0, 30_000);

/** Ignores SIGTERM, and has a child and an orphan in another session. Prints the three pids. */
const STUBBORN = `trap '' TERM; sleep 60 & o=$(setsid sleep 60 >/dev/null & echo $!); echo $$ $! $o; wait`;
const PIDS = /^(\d+) (\d+) (\d+)$/m;

describe.runIf(process.platform === 'linux')('lockstep lock', () => {
  it.each([
    ['its member is paused', () => follower.signal('SIGSTOP'), 76],
    ['it is suspended itself', (child: ChildProcess) => child.kill('SIGSTOP'), 76],
    ['it is killed itself', (child: ChildProcess) => child.kill('SIGKILL'), null],
  ])(
    'ends the command and its children before the next holder when %s',
    async (name, hit, code) => {
      // The margin for stopping the command is a share of the TTL; a busy machine needs this much.
      const run = lock([follower], '10s', name, STUBBORN);
      const pids = await run.prints(PIDS);
      hit(run.child);
      await redis.call('LOCK', 'ACQUIRE', name, 'next', 'PX', 1000, 'BLOCK', 0);
      expect(pids.filter(isRunning)).toEqual([]);
      run.child.kill('SIGCONT');
      expect(await run.exit).toBe(code);
    },
  );

  it('ends a command that suspends it at once, before the next holder', async () => {
    const run = lock([leader], '10s', 'at once', 'kill -STOP $PPID; echo $$; exec sleep 60');
    const [pid] = await run.prints(/^(\d+)$/m);
    await redis.call('LOCK', 'ACQUIRE', 'at once', 'next', 'PX', 1000, 'BLOCK', 0);
    expect(isRunning(pid)).toBe(false);
  });

  it('ends the background workers of a nested lock before the next holder', async () => {
    const inner = `${process.execPath} ${MAIN} lock --redis ${portsOf(leader)} inner --`;
    // One orphan has left its session. The other has dropped its environment.
    const orphans = ['setsid', 'env -i'].map((how) => `$(${how} sleep 60 >/dev/null & echo $!)`);
    const run = lock(
      [leader],
      '10s',
      'outer',
      `${inner} sh -c 'echo $$ ${orphans.join(' ')}; sleep 60'`,
    );
    const pids = await run.prints(PIDS);
    run.child.kill('SIGSTOP');
    await redis.call('LOCK', 'ACQUIRE', 'outer', 'next', 'PX', 1000, 'BLOCK', 0);
    expect(pids.filter(isRunning)).toEqual([]);
  });

  it('keeps the lock through another address of its one name', async () => {
    const port = await freePort();
    for (const [i, member] of [follower, leader].entries()) {
      const relay = await Relay.to(member.ports.redis, { port, host: `127.0.0.${i + 1}` });
      onTestFinished(() => relay.close());
    }
    const env = {
      ...process.env,
      NODE_OPTIONS: `--import=${new URL('../support/pretend.js', import.meta.url)}`,
      PRETEND_ADDRESSES: '127.0.0.1,127.0.0.2',
    };
    const words = ['lock', '--redis', `members.test:${port}`, '--ttl', '20s', 'named', '--'];
    const job = ['sh', '-c', 'echo $LOCKSTEP_TOKEN; read line'];
    const run = watch(spawn(process.execPath, [MAIN, ...words, ...job], { env }));
    const [token] = await run.prints(/^(\d+)$/m);
    follower.signal('SIGSTOP');
    await pass(20_500);
    expect(await redis.call('LOCK', 'TOKEN', 'named')).toBe(token);
    run.child.stdin!.end('\n');
    expect(await run.exit).toBe(0);
  });

  it('keeps the lock through another member when its own is paused', async () => {
    const run = lock([follower, leader], '20s', 'failover', 'echo $LOCKSTEP_TOKEN; read line');
    const [token] = await run.prints(/^(\d+)$/m);
    follower.signal('SIGSTOP');
    await pass(20_500);
    expect(await redis.call('LOCK', 'TOKEN', 'failover')).toBe(token);
    run.child.stdin!.end('\n');
    expect(await run.exit).toBe(0);
    expect(await redis.call('EXISTS', 'failover')).toBe(0);
  });

  it('waits on at another member when its own is paused, for longer than the TTL', async () => {
    await redis.call('LOCK', 'ACQUIRE', 'queue', 'first', 'PX', 60_000);
    const run = lock([follower, leader], '2s', 'queue', 'sleep 0.2');
    await queued('queue');
    follower.signal('SIGSTOP');
    await redis.call('LOCK', 'RELEASE', 'queue', 'first');
    expect([await run.exit, run.output]).toEqual([0, '']);
  });

  it('does not run the command on a grant that arrives after its lease', async () => {
    await redis.call('LOCK', 'ACQUIRE', 'stale', 'first', 'PX', 60_000);
    const run = lock([leader], '1s', 'stale', 'echo ran');
    await queued('stale');
    run.child.kill('SIGSTOP');
    await redis.call('LOCK', 'RELEASE', 'stale', 'first');
    await redis.call('LOCK', 'ACQUIRE', 'stale', 'third', 'PX', 60_000, 'BLOCK', 0);
    run.child.kill('SIGCONT');
    await queued('stale');
    run.child.kill('SIGTERM');
    expect([await run.exit, run.output]).toEqual([143, '']);
    expect(await redis.call('LOCK', 'QUEUE', 'stale')).toEqual([]);
  });

  it('passes signals on and holds the lock until the command has ended', async () => {
    const names = ['HUP', 'QUIT', 'USR1', 'USR2', 'INT', 'TERM'];
    const traps = names.map((name) => `trap 'echo ${name}' ${name}`).join('; ');
    // Each signal interrupts one read. The count ends the loop if this test dies and stdin closes.
    const script = `${traps}; echo up; for i in $(seq 20); do read line && break; done`;
    const run = lock([leader], '10s', 'signals', script);
    await run.prints(/up/);
    for (const name of names) {
      run.child.kill(`SIG${name}` as NodeJS.Signals);
      await run.prints(new RegExp(name));
    }
    expect(await redis.call('EXISTS', 'signals')).toBe(1);
    run.child.stdin!.end('\n');
    expect(await run.exit).toBe(0);
  });

  it('exits with 128 + signal, ends the children, and takes times beyond 24 days', async () => {
    const script = 'ulimit -c 0; sleep 60 & echo $!; sleep 0.1; kill -SEGV $$';
    const run = lock([leader], '2400h', 'long', script, '--wait', '2400h');
    expect(await run.exit).toBe(139);
    expect(run.output).toMatch(/^\d+\n$/);
    expect(isRunning(Number(run.output))).toBe(false);
    expect(await redis.call('EXISTS', 'long')).toBe(0);
  });

  it('exits with 75 when the lock stays taken, and 76 when it is taken away', async () => {
    const holder = lock([leader], '3s', 'taken', 'echo up; sleep 60');
    await holder.prints(/up/);
    expect(await lock([leader], '3s', 'taken', 'true', '--wait', '100ms').exit).toBe(75);
    await redis.call('LOCK', 'FORCE', 'taken');
    expect(await holder.exit).toBe(76);
  });

  it.runIf(testsWith('script'))('leaves the terminal to the command', async () => {
    const program = [
      'let count = 0; process.on("SIGINT", () => console.log("interrupt", ++count));',
      'fs.createReadStream("/dev/tty").on("data", () => process.kill(process.pid));',
      'console.log("up")',
    ].join('');
    const node = process.execPath;
    const line = `exec ${node} ${MAIN} lock --redis ${portsOf(leader)} tty -- ${node} -e '${program}'`;
    const run = watch(spawn('script', ['-qec', line, '/dev/null']));
    await run.prints(/up/);
    run.child.stdin!.write('\x03');
    await run.prints(/interrupt/);
    run.child.stdin!.write('typed\n');
    expect(await run.exit).toBe(143);
    expect(run.output.match(/interrupt/g)).toHaveLength(1);
  });

  it('exits with 127 for a command that does not exist, and frees the lock', async () => {
    const words = [MAIN, 'lock', '--redis', portsOf(leader), 'absent', '--', 'no-such-command'];
    expect(spawnSync(process.execPath, words).status).toBe(127);
    expect(await redis.call('EXISTS', 'absent')).toBe(0);
  });
});

describe.runIf(process.platform === 'linux')('lockstep lock --endpoints', () => {
  const etcdOf = ({ ports }: Member) => `127.0.0.1:${ports.etcd}`;
  const lockAt = (member: Member, ...words: string[]) =>
    watch(spawn(process.execPath, [MAIN, 'lock', '--endpoints', etcdOf(member), ...words]));
  async function openClient() {
    const client = await connectClient({ endpoints: etcdOf(leader), timeout: 60_000, grace: 0 });
    onTestFinished(() => client.close());
    return client;
  }

  it("waits for the client's lock, and leaves the Redis lock alone", async () => {
    const client = await openClient();
    const hold = await client.lock('same', { ttl: 120_000 });
    const waiter = lockAt(leader, 'same', '--', 'sh', '-c', 'echo $LOCKSTEP_TOKEN; exit 7');
    expect(await lockAt(leader, '--wait', '100ms', 'same', 'true').exit).toBe(75);
    expect([await redis.call('EXISTS', 'same'), waiter.output]).toEqual([0, '']);
    await hold.release();
    expect((await waiter.prints(/^(\d+)$/m))[0]).toBeGreaterThan(hold.token);
    expect([await waiter.exit, await client.leader('same')]).toEqual([7, null]);
  });

  it('holds without a command until it is interrupted', async () => {
    const [client, run] = [await openClient(), lockAt(leader, 'kept')];
    expect(await run.prints(/token (\d+);/)).toEqual([(await client.leader('kept'))?.token]);
    run.child.kill('SIGINT');
    expect([await run.exit, await client.leader('kept')]).toEqual([0, null]);
  });

  it('ends the command before the next holder when its member is paused', async () => {
    const run = lockAt(follower, 'paused', 'sh', '-c', STUBBORN);
    const pids = await run.prints(PIDS);
    follower.signal('SIGSTOP');
    await (await openClient()).lock('paused');
    expect([pids.filter(isRunning), await run.exit]).toEqual([[], 76]);
  });

  it.each(['--db=1', '--ttl=500ms'])('refuses %s', async (flag) => {
    const run = lockAt(leader, flag, 'refused', 'true');
    await run.prints(new RegExp(flag.split('=')[0]!));
    expect(await run.exit).toBe(2);
  });
});
