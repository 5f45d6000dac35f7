// The requests for a joint hold, without the command. joint-hold.test.ts has the command.
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { lockstep } from '../../apps/lockstep/test/run-command.ts';
import { KV } from '../../packages/adapter-etcd/src/wire/api.ts';
import { JOIN } from '../../packages/adapter-etcd/src/wire/join.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { Redis } from '../support/redis.ts';

let cluster: Cluster;
let member: Member;
let etcd: Etcd;
let redis: Redis;

beforeAll(async () => {
  cluster = await Cluster.start(1);
  member = await cluster.leader();
  etcd = new Etcd(member.ports.etcd);
  redis = await Redis.open(member.ports.redis);
});
afterAll(async () => {
  redis?.close();
  etcd?.close();
  await cluster?.stop();
});

const b = (text: string) => Buffer.from(text);
const put = (key: string, value: string, lease = 0n) => ({
  requestPut: {
    key: b(key),
    value: b(value),
    lease,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  },
});
const words = (name: string, owner: string) => ['LOCK', 'HOLD', name, owner, 'PX', 600_000];
const hold = (name: string, owner = 'a') => redis.call(...words(name, owner)) as Promise<number>;
const admin = (...rest: string[]) =>
  lockstep(...rest, '--admin', `127.0.0.1:${member.ports.admin}`);
const bridge = (...rest: string[]) => admin('bridge', 'add', ...rest);

async function queueOf(name: string) {
  const { kvs } = await etcd.call(KV.range, { key: b(`${name}/`), rangeEnd: b(`${name}0`) });
  return Object.fromEntries(kvs.map(({ key, createRevision }) => [`${key}`, createRevision]));
}

async function waitFor(name: string) {
  const own = await Redis.open(member.ports.redis);
  onTestFinished(() => own.close());
  const reply = own.call(...words(name, 'waiter'), 'BLOCK', 0) as Promise<number | null>;
  await expect.poll(() => redis.call('LOCK', 'QUEUE', name)).toHaveLength(1);
  return { reply };
}

/** The token, or undefined while it waits. */
async function join(name: string, lease: bigint, key = `${name}/${lease.toString(16)}`) {
  const success = [put(key, 'value', lease), put(name, 'joiner')];
  const { responses } = await etcd.call(JOIN, { success });
  return responses[0]!.responseRange!.kvs[0]?.createRevision;
}

it('gives both records one token, also when the request is repeated', async () => {
  const token = await hold('same');
  expect([await hold('same'), await hold('same', 'b')]).toEqual([token, null]);
  expect(await queueOf('same')).toEqual({ [`same/bridge-${token}`]: token });
  expect(await redis.call('LOCK', 'TURN', 'same', token)).toEqual(['held']);
  await redis.call('LOCK', 'RELEASE', 'same', 'a');
  expect(await queueOf('same')).toEqual({});
  expect(await redis.call('LOCK', 'TURN', 'same', token)).toEqual(['lost']);
});

it('queues a request at the etcd port, and grants it with its lease', async () => {
  const [first, lease] = [await hold('queued'), await etcd.grant(600)];
  expect(await join('queued', lease)).toBeUndefined();
  await redis.call('LOCK', 'RELEASE', 'queued', 'a');
  const token = (await join('queued', lease))!;
  expect(token).toBeGreaterThan(first);
  expect(await redis.call('FENCE', 'queued', 'joiner')).toBe(token);
  // The owner's next attempt must not take over this hold.
  expect(await join('queued', await etcd.grant(600))).toBeUndefined();
  await etcd.revoke(lease);
  expect(await redis.call('EXISTS', 'queued')).toBe(0);
});

it('passes over a waiter whose lease has ended', async () => {
  const lease = await etcd.grant(600);
  await hold('gone');
  await join('gone', lease);
  await etcd.revoke(lease);
  await redis.call('LOCK', 'RELEASE', 'gone', 'a');
  expect([await redis.call('EXISTS', 'gone'), await queueOf('gone')]).toEqual([0, {}]);
});

it('does not share a token with a contender of the transaction that frees the lock', async () => {
  const [first, lease] = [await hold('race'), await etcd.grant(600)];
  const { reply } = await waitFor('race');
  const key = `race/${lease.toString(16)}`;
  const success = [
    put(key, '', lease),
    { requestDeleteRange: { key: b(`race/bridge-${first}`), rangeEnd: b(''), prevKv: false } },
  ];
  await etcd.call(KV.txn, { success });
  const token = (await reply)!;
  expect((await queueOf('race'))[key]).toBeLessThan(token);
  expect(await redis.call('LOCK', 'TURN', 'race', token)).toEqual(['contender', key]);
});

it.each([
  ['SET', ['SET', 'ended', 'other', 'PX', 600_000]],
  ['RENAME', ['RENAME', 'ended', 'renamed']],
  ['MOVE', ['MOVE', 'ended', 2]],
  ['SWAPDB', ['SWAPDB', 0, 1]],
  ['FLUSHDB', ['FLUSHDB']],
  ['a script', ['EVAL', "redis.call('DEL', KEYS[1]) redis.call('SET', KEYS[1], 'a')", 1, 'ended']],
])('takes the etcd key away with %s', async (_, command) => {
  await redis.call('FLUSHALL');
  await hold('ended');
  await redis.call(...command);
  expect(await queueOf('ended')).toEqual({});
});

it("applies a lock delay when the etcd key's lease expires", async () => {
  await redis.call('LOCK', 'DELAY', 'delayed', 600_000);
  await join('delayed', await etcd.grant(5));
  await expect.poll(() => queueOf('delayed'), { timeout: 60_000 }).toEqual({});
  expect(await redis.call('LOCK', 'INFO', 'delayed')).toContain('closed');
});

it('lets no bridge take half of a hold, and ends a wait that a bridge has overtaken', async () => {
  await hold('whole');
  await expect(bridge('whole')).rejects.toThrow(/in use|hold|busy/);
  await redis.call('LOCK', 'ACQUIRE', 'late', 'a', 'PX', 600_000);
  const { reply } = await waitFor('late');
  expect((await bridge('late', '--redis', 'elsewhere')).code).toBe(0);
  expect(await redis.call('LOCK', 'RELEASE', 'late', 'a')).toBe(1);
  expect([await reply, await queueOf('late')]).toEqual([null, {}]);
});

it('takes the Redis lock too if only the etcd prefix is bridged', async () => {
  await bridge('far', '--redis', 'near');
  const lease = await etcd.grant(600);
  const setNx = (key: string) => redis.call('SET', key, 'poller', 'NX', 'PX', 600_000);
  await setNx('far');
  expect(await join('far', lease)).toBeUndefined();
  await redis.call('DEL', 'far');
  const token = await join('far', lease);
  expect(await redis.call('FENCE', 'far', 'joiner')).toBe(token);
  expect([await setNx('far'), await setNx('near')]).toEqual([null, null]);
  await etcd.revoke(lease);
  expect(await setNx('far')).toBe('OK');
});

it('does not report half a hold as held, if the bridge is removed during the wait', async () => {
  await bridge('unbound');
  await hold('unbound');
  const { reply } = await waitFor('unbound');
  expect((await admin('bridge', 'remove', 'unbound')).code).toBe(0);
  await redis.call('LOCK', 'RELEASE', 'unbound', 'a');
  expect(await redis.call('LOCK', 'TURN', 'unbound', (await reply)!)).toEqual(['lost']);
});

it('shows the Redis key of a hold at the etcd port as a lock, and not as a setting', async () => {
  await admin('track', '--protocol', 'redis', 'app:');
  const lease = await etcd.grant(600);
  const token = await join('app:lead', lease);
  // Some lock libraries take a key without a TTL for the remains of a crash.
  expect(await redis.call('TTL', 'app:lead')).toBeGreaterThan(0);
  await etcd.revoke(lease);
  await admin('rollback', '--protocol', 'redis', 'app:*', '--to', `${token}`, '--yes');
  expect(await redis.call('EXISTS', 'app:lead')).toBe(0);
});

it('names the copy that RENAME leaves of such a key, instead of waiting for it', async () => {
  await join('moved', await etcd.grant(600));
  await redis.call('RENAME', 'moved', 'copy');
  expect(String(await hold('copy'))).toContain("the redis key 'copy' has data");
});

it('refuses what would skip the check of logins, or give half a hold', async () => {
  const token = await redis.call('LOCK', 'ACQUIRE', 'half', 'a', 'PX', 600_000);
  const script = "return redis.call('LOCK', 'HOLD', KEYS[1], 'a', 'PX', 1000)";
  for (const [command, error] of [
    [words('half', 'a'), /Redis lock alone/],
    [[...words('bad', 'a'), 'SHARED'], /syntax/],
    [['GUARD', 'half', token as number, ...words('bad', 'a')], /cannot be guarded/],
    [['EVAL', script, 1, 'bad'], /not allowed from script/],
  ] as const) {
    expect(String(await redis.call(...command))).toMatch(error);
  }
  const lease = await etcd.grant(600);
  await expect(join('bad', 0n)).rejects.toThrow('give two puts');
  await expect(join('bad', lease, 'other/1')).rejects.toThrow('give two puts');
  expect([await redis.call('EXISTS', 'bad'), await queueOf('bad')]).toEqual([0, {}]);
});
