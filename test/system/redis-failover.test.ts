// What Sentinel and Cluster clients are told in a fault. test/interop/failover runs the libraries.
import { setTimeout } from 'node:timers/promises';
import { Redis as Ioredis } from 'ioredis';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Member } from '../support/cluster.ts';
import { FaultyCluster } from '../support/faulty-cluster.ts';
import { askOnce, CLOSED, RawClient } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { setOption } from '../support/set-option.ts';
import { transferLeader } from '../support/transfer-leader.ts';

const ASK_MASTER = ['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster'];

let faulty: FaultyCluster;
beforeAll(async () => {
  faulty = await FaultyCluster.start();
});
afterEach(() => faulty.heal());
afterAll(() => faulty.stop());

const poll = <T>(read: () => T) => expect.poll(read, { timeout: 30_000, interval: 100 });

async function open(port: number, ...commands: string[]): Promise<RawClient> {
  const client = await RawClient.open(port);
  onTestFinished(() => client.close());
  for (const command of commands) await client.call(...command.split(' '));
  return client;
}

const untilCutOff = (client: RawClient) => poll(() => client.call('ROLE')).toContain('connect\r\n');

/** The ports of a member's slot map, the master's first. */
async function slotMap(member: Member): Promise<unknown[]> {
  const ranges = (await askOnce(faulty.clusterPort(member), 'CLUSTER', 'SLOTS')) as unknown[][][];
  return ranges.flatMap((range) => range.slice(2).map(([, port]) => port));
}

async function replicasAt(member: Member): Promise<number[]> {
  const rows = await askOnce(faulty.sentinelPort(member), 'SENTINEL', 'REPLICAS', 'orders');
  return (rows as string[][]).map((row) => Number(row[row.indexOf('port') + 1]));
}

// A stall of a second would replace the master before the cut.
it.runIf(isLong)(
  'a master that loses only the leader for a moment serves its waiting clients',
  async () => {
    const master = await faulty.cluster.leader();
    const leader = faulty.others(master)[0]!;
    const named = async () => `${await askOnce(faulty.sentinelPort(master), ...ASK_MASTER)}`;
    await poll(named).toContain(master.ports.redis);
    const [idle, busy] = [
      await open(master.ports.redis),
      await open(master.ports.redis, 'SET k v'),
    ];
    await transferLeader(faulty.cluster, leader);
    expect(await named()).toContain(master.ports.redis);

    faulty.cutLink(master, leader);
    const written = busy.call('SET', 'k', 'w');
    await poll(named).toContain(leader.ports.redis);
    // Longer than an election timeout, and shorter than the loss of the quorum.
    await setTimeout(1800);
    await faulty.heal();
    expect(await written).toBe('+OK\r\n');
    expect(await idle.call('PING')).toBe('+PONG\r\n');
  },
);

it('names no replica by default, and every Sentinel has the role sentinel', async () => {
  for (const member of faulty.cluster.members) {
    await poll(() => askOnce(faulty.sentinelPort(member), ...ASK_MASTER)).toHaveLength(2);
    expect(await replicasAt(member)).toEqual([]);
    expect(await askOnce(faulty.sentinelPort(member), 'ROLE')).toContain('sentinel');
  }
});

it('names replicas that pass a check of their role, but names none to Redisson', async () => {
  await setOption(faulty.cluster, 'redis-sentinel-replicas', true);
  const first = faulty.cluster.members[0]!;
  await poll(() => replicasAt(first)).toHaveLength(2);
  const roles = async () =>
    Promise.all((await replicasAt(first)).map(async (port) => `${await askOnce(port, 'ROLE')}`));
  await poll(roles).toEqual(Array(2).fill(expect.stringMatching(/^slave,.*,connected/)));
  await askOnce(first.ports.redis, 'SET', 'mode', 'on');
  const sentinels = [{ host: '127.0.0.1', port: faulty.sentinelPort(first) }];
  const reader = new Ioredis({ sentinels, name: 'orders', role: 'slave' });
  onTestFinished(() => reader.disconnect());
  expect(await reader.get('mode')).toBe('on');

  for (const { ports } of faulty.cluster.members)
    await poll(() => askOnce(ports.redis, 'INFO')).toContain('role:master\r\nconnected_slaves:0');
  const redisson = await open(faulty.sentinelPort(first), ASK_MASTER.join(' '));
  expect(await redisson.call('SENTINEL', 'SLAVES', 'mymaster')).toBe('*0\r\n');
});

it('a follower that is cut off keeps a slot map, and is no replica until it returns', async () => {
  await setOption(faulty.cluster, 'redis-sentinel-replicas', true);
  const leader = await faulty.cluster.leader();
  const follower = faulty.others(leader)[0]!;
  const port = faulty.sentinelPort(follower);
  await replicasAt(leader);
  const listener = await open(faulty.sentinelPort(leader), 'PSUBSCRIBE *');
  let events = '';
  listener.onPush = (push) => {
    events += push;
  };
  await poll(() => replicasAt(follower)).toContain(port);
  const subscriber = await open(port, 'SUBSCRIBE +switch-master');
  await faulty.inject('reset', follower);
  await poll(() => askOnce(faulty.clusterPort(follower), 'CLUSTER', 'INFO')).toContain(
    'state:fail',
  );
  expect(await slotMap(follower)).toHaveLength(3);

  const about = `\\s+\\S+\\s+slave \\S+ 127.0.0.1 ${port} @ orders `;
  await poll(() => events).toMatch(new RegExp(`\\+sdown${about}`));
  expect(await replicasAt(leader)).not.toContain(port);
  expect(await subscriber.next()).not.toContain(` ${follower.ports.redis}\r`);
  events = '';
  await faulty.heal();
  await poll(() => events).toMatch(new RegExp(`\\+slave${about}`));
});

it('a leader that is cut off sends every kind of client away', async () => {
  const leader = await faulty.cluster.leader();
  const others = faulty.others(leader);
  const subscriber = await open(faulty.sentinelPort(leader), 'SUBSCRIBE +sentinel');
  const cache = await open(faulty.clusterPort(leader), 'HELLO 3', 'CLIENT TRACKING ON', 'GET job');
  const client = await open(faulty.clusterPort(leader));
  await faulty.inject('reset', leader);
  await untilCutOff(client);
  // Redisson does not switch to a new master until each node of its map has answered.
  expect(await client.call('PING')).toBe('+PONG\r\n');
  const healthCheck = async () => (await open(leader.ports.redis)).call('PING');
  await poll(healthCheck).toMatch(/^-MASTERDOWN/);

  const elsewhere = others.map((member) => faulty.clusterPort(member));
  const moved = new RegExp(`^-MOVED 12182 127.0.0.1:(${elsewhere.join('|')})`);
  // The first command waits for the quorum, as it does on the other ports.
  expect(await client.call('SET', 'foo', 'v')).toMatch(/^-CLUSTERDOWN/);
  expect(await client.call('SET', 'foo', 'v')).toMatch(moved);
  expect(elsewhere).toContain((await slotMap(leader))[0]);
  // A client that is sent round in circles gets an error in the end.
  const replies = await Promise.all(Array.from({ length: 200 }, () => client.call('GET', 'foo')));
  expect(replies).toContain('-CLUSTERDOWN No leader\r\n');
  expect(await cache.next()).toContain('invalidate');
  expect(await subscriber.next()).toBe(CLOSED);

  const sentinel = await open(faulty.sentinelPort(leader));
  expect(await sentinel.call(...ASK_MASTER)).toMatch(/^-IDONTKNOW/);
  await sentinel.call('CLIENT', 'SETINFO', 'lib-name', 'Lettuce');
  const serving = new RegExp(others.map(({ ports }) => ports.redis).join('|'));
  expect(await sentinel.call(...ASK_MASTER)).toMatch(serving);
});

it.runIf(isLong).each([2500, 6000])(
  'no client is sent away if a member died %i ms before another froze',
  async (gapMs) => {
    const leader = await faulty.cluster.leader();
    const [dead, frozen] = faulty.others(leader);
    const client = await open(faulty.clusterPort(leader));
    await faulty.inject('kill', dead);
    await setTimeout(gapMs);
    await faulty.inject('freeze', frozen);
    await untilCutOff(client);
    expect(await client.call('SET', 'foo', 'v')).toMatch(/^-CLUSTERDOWN/);
    const reply = client.call('SET', 'foo', 'v');
    await setTimeout(500);
    frozen.signal('SIGCONT');
    expect(await reply).toBe('+OK\r\n');
  },
);
