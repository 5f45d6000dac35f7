import { Client, credentials } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Relay } from '../../../test/support/relay.ts';
import { listEtcdLocks } from '../src/index.ts';
import { WatchHub } from '../src/local/hub.ts';
import { RpcCount } from '../src/local/rpc-counts.ts';
import { ELECTION, KV, LEASE, LOCK } from '../src/wire/api.ts';
import { encodeMessage } from '../src/wire/rpc.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

let server: EtcdFixture;

beforeEach(async () => {
  server = await EtcdFixture.open();
  for (const ID of [0xan, 0xbn, 0xcn]) await server.call(LEASE.grant, { TTL: 60, ID });
});

afterEach(async () => {
  vi.restoreAllMocks();
  await server.close();
});

const lock = (lease: bigint) => server.call(LOCK.lock, { name: b('job'), lease });
const unlock = (key: Buffer) => server.call(LOCK.unlock, { key });
/** Runs once the waiters that were started before it have queued. */
const queued = async (count: number): Promise<void> => {
  const range = { key: b('job/'), rangeEnd: b('job0'), countOnly: true };
  while ((await server.call(KV.range, range)).count < count);
};

describe('the lock service', () => {
  it.each([
    [2999, 'no error'],
    [3000, '14 etcdserver: no leader'],
  ])('after %i ms without a leader, a waiter gets: %s', async (ms, outcome) => {
    const { key } = await lock(0xan);
    const waiting = server.refusal(LOCK.lock, { name: b('job'), lease: 0xbn });
    await queued(2);
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    server.replica.setContact(false);
    vi.advanceTimersByTime(ms);
    server.replica.setContact(true);
    vi.useRealTimers();
    await unlock(key);
    expect(await waiting).toBe(outcome);
  });

  it('names the key after the lease, and answers the holder again at once', async () => {
    expect((await lock(0xan)).key.toString()).toBe('job/a');
    expect((await lock(0xan)).key.toString()).toBe('job/a');
  });

  it('hands over in the order of arrival, one at a time', async () => {
    const order: string[] = [];
    const first = await lock(0xan);
    const second = lock(0xbn).then(({ key }) => order.push(key.toString()));
    await queued(2);
    const third = lock(0xcn).then(({ key }) => order.push(key.toString()));
    await queued(3);
    await unlock(first.key);
    await second;
    expect(order).toEqual(['job/b']);
    await unlock(b('job/b'));
    await third;
    expect(order).toEqual(['job/b', 'job/c']);
  });

  it('passes the lock on when the lease of its holder ends', async () => {
    await lock(0xan);
    const second = lock(0xbn);
    await queued(2);
    await server.call(LEASE.revoke, { ID: 0xan });
    expect((await second).key.toString()).toBe('job/b');
  });

  it('hands over with one command, no barrier, and one waiter looking', async () => {
    const leases = [0xan, 0xbn, 0xcn];
    const waiters = [];
    for (const lease of leases) await queued(waiters.push(lock(lease)));
    const commands = vi.spyOn(server.replica, 'submit');
    const barriers = vi.spyOn(server.replica, 'readIndex');
    // Whoever is woken in vain watches anew.
    const watches = vi.spyOn(WatchHub.prototype, 'add');
    for (const turn of [1, 2]) {
      await server.call(LEASE.revoke, { ID: leases[turn - 1]! });
      await waiters[turn];
      expect(commands).toHaveBeenCalledTimes(turn);
      expect(barriers).not.toHaveBeenCalled();
      expect(watches).not.toHaveBeenCalled();
    }
  });

  it('tells a waiter whose own lease ends that its session is over', async () => {
    await lock(0xan);
    const second = server.refusal(LOCK.lock, { name: b('job'), lease: 0xbn });
    await queued(2);
    await server.call(LEASE.revoke, { ID: 0xbn });
    expect(await second).toBe('2 mutex: session is expired');
  });

  it('skips a waiter in the middle that is gone', async () => {
    const first = await lock(0xan);
    const second = server.refusal(LOCK.lock, { name: b('job'), lease: 0xbn });
    await queued(2);
    const third = lock(0xcn);
    await queued(3);
    await server.call(LEASE.revoke, { ID: 0xbn });
    await second;
    await unlock(first.key);
    expect((await third).key.toString()).toBe('job/c');
  });

  it('takes the key of a client that gives up out of the queue', async () => {
    await lock(0xan);
    const client = new Client(`127.0.0.1:${server.handle.port}`, credentials.createInsecure());
    const call = client.makeUnaryRequest(
      LOCK.lock.path,
      (message: object) => encodeMessage(LOCK.lock.request, message as never),
      (bytes: Buffer) => bytes,
      { name: b('job'), lease: 0xbn },
      () => undefined,
    );
    await queued(2);
    call.cancel();
    const range = { key: b('job/'), rangeEnd: b('job0') };
    while ((await server.call(KV.range, range)).count === 2);
    expect((await server.call(KV.range, range)).kvs[0]?.key.toString()).toBe('job/a');
    client.close();
  });

  it('takes the key of a client whose connection breaks out of the queue', async () => {
    await lock(0xan);
    const proxy = await Relay.to(server.handle.port);
    const client = new Client(proxy.address, credentials.createInsecure());
    client.makeUnaryRequest(
      LOCK.lock.path,
      (message: object) => encodeMessage(LOCK.lock.request, message as never),
      (bytes: Buffer) => bytes,
      { name: b('job'), lease: 0xbn },
      () => undefined,
    );
    await queued(2);
    proxy.reset();
    proxy.close();
    const range = { key: b('job/'), rangeEnd: b('job0') };
    while ((await server.call(KV.range, range)).count === 2);
    client.close();
  });

  it('grants a lease of its own to a client without one, and unlocks what is not there', async () => {
    const { key } = await server.call(LOCK.lock, { name: b('job') });
    const id = BigInt(`0x${key.toString().slice('job/'.length)}`);
    expect((await server.call(LEASE.timeToLive, { ID: id })).grantedTTL).toBe(60);
    await unlock(b('nothing'));
    expect(await server.refusal(LOCK.lock, { name: b('job'), lease: 0xffn })).toBe(
      '2 etcdserver: requested lease not found',
    );
  });
});

describe('the list of locks', () => {
  it('shows holder, token and waiters of each prefix', async () => {
    await lock(0xan);
    void server.refusal(LOCK.lock, { name: b('job'), lease: 0xbn });
    await queued(2);
    await server.call(KV.put, { key: b('other/zzz'), lease: 0xcn });
    expect(listEtcdLocks(server.replica.state)).toMatchObject([
      { door: 'etcd', name: 'job', holder: 'a', token: 2, waiters: 1 },
    ]);
    const [row] = listEtcdLocks(server.replica.state);
    expect(row!.leaseMsLeft).toBeGreaterThan(50_000);
    expect(row!.leaseMsLeft).toBeLessThanOrEqual(60_000);
  });
});

describe('the election service', () => {
  const campaign = (lease: bigint, value: string) =>
    server.call(ELECTION.campaign, { name: b('e'), lease, value: b(value) });

  it('elects one after the other and shows the present leader', async () => {
    expect(await server.refusal(ELECTION.leader, { name: b('e') })).toBe('2 election: no leader');
    const { leader } = await campaign(0xan, 'first');
    expect(leader).toMatchObject({ name: b('e'), key: b('e/a'), lease: 0xan });
    const next = campaign(0xbn, 'second');
    const shown = await server.call(ELECTION.leader, { name: b('e') });
    expect(shown.kv?.value.toString()).toBe('first');
    await server.call(ELECTION.resign, { leader });
    expect((await next).leader?.key.toString()).toBe('e/b');
    await server.call(ELECTION.resign, { leader });
  });

  it('lets only the leader proclaim', async () => {
    const { leader } = await campaign(0xan, 'first');
    await server.call(ELECTION.proclaim, { leader, value: b('changed') });
    const shown = await server.call(ELECTION.leader, { name: b('e') });
    expect(shown.kv?.value.toString()).toBe('changed');
    const stale = { ...leader!, rev: 1 };
    expect(await server.refusal(ELECTION.proclaim, { leader: stale, value: b('x') })).toBe(
      '2 election: not leader',
    );
    expect(await server.refusal(ELECTION.proclaim, {})).toBe('2 "leader" field must be provided');
  });

  it('proclaims the value of a campaign by the present leader', async () => {
    await campaign(0xan, 'first');
    await campaign(0xan, 'second');
    const shown = await server.call(ELECTION.leader, { name: b('e') });
    expect(shown.kv?.value.toString()).toBe('second');
  });

  const observe = () => {
    const observed = server.client.makeServerStreamRequest(
      ELECTION.observe.path,
      (message: object) => encodeMessage(ELECTION.observe.request, message as never),
      (bytes: Buffer) => ELECTION.observe.response.decode(bytes),
      { name: b('e') },
    );
    observed.on('error', () => undefined);
    return observed;
  };

  it('forgets an observer that goes before the state is confirmed for it', async () => {
    const add = vi.spyOn(WatchHub.prototype, 'add');
    const remove = vi.spyOn(WatchHub.prototype, 'remove');
    const ended = vi.spyOn(RpcCount.prototype, 'ended');
    const barrier = vi.spyOn(server.replica, 'readIndex').mockImplementation(() => undefined);
    const observed = observe();
    await expect.poll(() => barrier.mock.calls.length).toBe(1);
    observed.cancel();
    await expect.poll(() => ended.mock.calls.length).toBe(1);
    barrier.mock.calls[0]![0].reached({ clusterMs: 0, wallMs: 0 });
    expect(remove.mock.calls.length).toBe(add.mock.calls.length);
  });

  it('tells observers each leader and proclamation', async () => {
    const { leader } = await campaign(0xan, 'first');
    const observed = observe();
    const values = observed[Symbol.asyncIterator]();
    const next = async () => (await values.next()).value.kv.value.toString();
    expect(await next()).toBe('first');
    await server.call(ELECTION.proclaim, { leader, value: b('changed') });
    expect(await next()).toBe('changed');
    const second = campaign(0xbn, 'second');
    await server.call(ELECTION.resign, { leader });
    await second;
    expect(await next()).toBe('second');
    observed.cancel();
  });
});
