// @lockstep/client under faults: on three real members in the long run, otherwise in process.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { EtcdFixture } from '../../packages/adapter-etcd/test/etcd-fixture.ts';
import { connect } from '../../packages/client/src/index.ts';
import { LONG, Wire } from '../../packages/client/test/harness.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { isLong, rounds } from '../support/rounds.ts';
import { testsWith } from '../support/tools.ts';
import { pass, until } from '../support/until.ts';

let cluster: Cluster;
let server: EtcdFixture;
let ports: number[];
let etcd: Etcd;

beforeAll(async () => {
  if (isLong) cluster = await Cluster.start(3);
  else server = await EtcdFixture.open();
  ports = isLong ? cluster.members.map(({ ports }) => ports.etcd) : [server.handle.port];
  etcd = new Etcd(ports[0]!);
});
afterAll(async () => {
  etcd?.close();
  await (isLong ? cluster?.stop() : server?.close());
});

async function open(...to: number[]) {
  const endpoints = to.map((port) => `127.0.0.1:${port}`);
  const client = await connect({ endpoints, timeout: 60_000, grace: 0 });
  onTestFinished(() => client.close());
  return client;
}

const queued = (name: string, length: number) =>
  until(async () => (await etcd.prefix(`${name}/`)).kvs.length === length, 60_000);

it('signals a holder that is cut off before the next holder is granted', async () => {
  const TTL_MS = rounds(3000, 6000);
  const CUTS = ['cut', 'deaf', 'refuse', 'slow'] as const;
  const others = await open(...ports);

  async function round(n: number) {
    const wires = await Promise.all(ports.map((port) => Wire.to(port)));
    const client = await open(...wires.map(({ port }) => port));
    const hold = await client.lock(`cut-${n}`, { ttl: TTL_MS });
    // A listener, because reading `hold.signal` later would check the clock and fire it.
    let signalledAt = Infinity;
    hold.signal.addEventListener('abort', () => {
      signalledAt = performance.now();
    });
    const next = others.lock(`cut-${n}`, LONG).then((hold) => [hold, performance.now()] as const);
    // The cuts fall on every phase of the first renewals.
    await pass(((n * 0.618) % 1) * TTL_MS * 0.6);
    const cut = CUTS[n % CUTS.length]!;
    const cutAt = performance.now();
    for (const wire of wires) {
      if (cut === 'refuse') wire.reset(cut);
      else if (cut === 'slow') wire.replyDelayMs = TTL_MS * 0.6;
      else wire.state = cut;
    }
    const [successor, grantedAt] = await next;
    expect(signalledAt, `round ${n}, ${cut}`).toBeLessThan(grantedAt);
    expect(hold.signal.reason).toMatchObject({ reason: 'unconfirmed' });
    expect(successor.token).toBeGreaterThan(hold.token);
    for (const wire of wires) wire.close();
    await Promise.all([successor.release(), client.close()]);
    return { leadMs: grantedAt - signalledAt, wasHeld: signalledAt > cutAt };
  }

  const results = [];
  const [count, atOnce] = [rounds(4, 100), rounds(4, 20)];
  while (results.length < count) {
    const first: number = results.length;
    results.push(
      ...(await Promise.all(Array.from({ length: atOnce }, (_, n) => round(first + n)))),
    );
  }
  if (!isLong) return;
  const leads = results.map(({ leadMs }) => Math.round(leadMs)).sort((a, b) => a - b);
  const held = results.filter(({ wasHeld }) => wasHeld).length;
  console.log(
    `${held} of ${count} held at the cut; signal ${leads[0]} to ${leads.at(-1)} ms early`,
  );
});

it.runIf(testsWith('etcdctl'))('contends with etcdctl lock in both directions', async () => {
  const client = await open(...ports);
  const first = await client.lock('shared', LONG);
  const etcdctl = spawn('etcdctl', ['--endpoints', `127.0.0.1:${ports[0]}`, 'lock', 'shared']);
  onTestFinished(() => void etcdctl.kill('SIGKILL'));
  const printed = once(etcdctl.stdout, 'data');
  await queued('shared', 2);
  expect(await Promise.race([printed, pass(300)])).toBeUndefined();
  await first.release();
  expect(String(await printed)).toMatch(/^shared\/[0-9a-f]+/);
  const second = client.lock('shared', LONG);
  await queued('shared', 2);
  expect(await Promise.race([second, pass(300)])).toBeUndefined();
  etcdctl.kill('SIGINT');
  expect((await second).token).toBeGreaterThan(first.token);
});

describe.runIf(isLong)('a holder, a waiter and a watcher carry on when their member', () => {
  it.each([
    ['is the leader and is killed', 'leader', 'SIGKILL'],
    ['is the leader and is paused', 'leader', 'SIGSTOP'],
    ['is a follower and is paused', 'follower', 'SIGSTOP'],
  ] as const)('%s', async (name, role, signal) => {
    const victim: Member = await cluster[role]();
    const order = [victim.ports.etcd, ...ports.filter((port) => port !== victim.ports.etcd)];
    const [holder, waiter, watcher] = [
      await open(...order),
      await open(...order),
      await open(...order),
    ];
    const hold = await holder.lock(name);
    const waiting = waiter.lock(name);
    const config = await watcher.config(`config/${name}/`, (keys) => String(keys.get('n')));
    await queued(name, 2);
    const place = Math.max(...(await etcd.prefix(`${name}/`)).kvs.map((kv) => kv.createRevision));
    if (signal === 'SIGKILL') await victim.stop();
    else victim.signal(signal);
    try {
      await pass(16_000);
      await hold.commit([{ put: `config/${name}/n`, value: '1' }]);
      await until(() => config.value === '1', 30_000);
      await hold.release();
      expect((await waiting).token).toBe(place);
    } finally {
      if (victim.running) victim.signal('SIGCONT');
      else victim.start();
      await cluster.allHealthy();
    }
  });
});

it.runIf(isLong)("keeps 5,000 holds and 5,000 waiters through a leader's kill", async () => {
  const victim = await cluster.leader();
  const client = await open(victim.ports.etcd, ...ports.filter((one) => one !== victim.ports.etcd));
  const names = Array.from({ length: 5000 }, (_, n) => `crowd-${n}`);
  const holds = await Promise.all(names.map((name) => client.lock(name)));
  const waiters = Promise.all(names.map((name) => client.withLock(name, ({ token }) => token)));
  // Contenders join in order, so all waiters are older than this one.
  const after = await client.withLock('after the crowd', ({ token }) => token);
  await victim.stop('SIGKILL');
  await pass(20_000);
  expect(holds.filter(({ signal }) => signal.aborted)).toHaveLength(0);
  await Promise.all(holds.map((hold) => hold.release()));
  expect((await waiters).filter((token) => token > after)).toHaveLength(0);
});
