// @module-tag change

import { afterEach, describe, expect, it, vi } from 'vitest';
import { listEtcdLocks } from '../../adapter-etcd/src/index.ts';
import { KvService } from '../../adapter-etcd/src/services/kv.ts';
import { KV, LEASE, LOCK, MAINTENANCE } from '../../adapter-etcd/src/wire/api.ts';
import { clock } from '../src/async/clock.ts';
import { aborted, b, LONG, useMember, withoutSharedLeases } from './harness.ts';

afterEach(() => vi.restoreAllMocks());

describe.each([
  ['shared leases', true],
  ['a lease for each contender', false],
])('with %s', (_, isShared) => {
  if (!isShared) withoutSharedLeases();
  const member = useMember();
  const queued = (name: string, length: number) =>
    expect.poll(() => member.queue(name), { interval: 50 }).toHaveLength(length);

  it('a free lock costs two commits, and a close leaves no lease', async () => {
    const client = await member.connect();
    await client.withLock('cheap', LONG, () => 0);
    const commits = vi.spyOn(member.server.replica, 'submit');
    for (let n = 0; n < 5; n++) await client.withLock(`cheap-${n}`, LONG, () => 0);
    expect(commits).toHaveBeenCalledTimes(10);
    await client.close();
    expect((await member.server.call(LEASE.leases)).leases).toEqual([]);
  });

  it.each(['free', 'awaited'])('a hold starts on a renewed lease: %s lock', async (name) => {
    const client = await member.connect();
    const first = await client.lock(name, LONG);
    const take = () => client.withLock(name, LONG, ({ expiresIn }) => expiresIn);
    const waiting = name === 'awaited' ? take() : void (await first.release());
    await queued(name, waiting ? 2 : 0);
    // The lease is 25 s old, and a renewal takes longer than a join.
    vi.spyOn(clock, 'now').mockImplementation(() => performance.now() + 25_000);
    const { replica } = member.server;
    const renew = replica.renew.bind(replica);
    vi.spyOn(replica, 'renew').mockImplementation((...args) => {
      setTimeout(() => renew(...args), 200);
    });
    await first.release();
    expect(await (waiting ?? take())).toBeGreaterThan(LONG.ttl - 20_000);
  });

  it('a holder renews beside 500 waiters, while each turn of the loop takes 30 ms', async () => {
    const client = await member.connect();
    const options = { ttl: 60_000, margin: 50_000 };
    const hold = await client.lock('crowd', options);
    for (let n = 0; n < 500; n++) client.lock('crowd', options).catch(() => undefined);
    await queued('crowd', 501);
    const leases = new Set((await member.queue('crowd')).map(({ lease }) => lease));
    if (isShared) expect(leases.size).toBeLessThan(5);
    const renewals = vi.spyOn(member.server.replica, 'renew');
    const busy = setInterval(() =>
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30),
    );
    const renewed = () => new Set(renewals.mock.calls.map(([lease]) => lease)).size;
    try {
      await expect.poll(renewed).toBeGreaterThanOrEqual(leases.size);
    } finally {
      clearInterval(busy);
    }
    await hold.commit([]);
  });

  it('withLock rejects after an unlock in its last step, and other holds go on', async () => {
    const client = await member.connect();
    const other = await client.lock('other', LONG);
    const { txn } = KvService.prototype;
    const running = client.withLock('last', LONG, async () => {
      const { key } = (await member.queue('last'))[0]!;
      vi.spyOn(KvService.prototype, 'txn').mockImplementationOnce(function (
        this: KvService,
        ...args
      ) {
        void member.delete(key).then(() => txn.apply(this, args));
      });
    });
    await expect(running).rejects.toMatchObject({ reason: 'removed', lock: 'last' });
    await other.commit([]);
  });

  it('a join that arrives after its release blocks nobody', async () => {
    const wire = await member.wire();
    const client = await member.connect({ endpoints: wire.address });
    const other = await client.lock('lasting', LONG);
    const calls = vi.spyOn(KvService.prototype, 'txn').mockImplementationOnce(() => wire.reset());
    await client.withLock('late', LONG, () => 0);
    const late = await member.server.refusal(KV.txn, calls.mock.calls[0]![0]);
    if (isShared) expect(late).toBe('no error');
    await queued('late', 0);
    await other.commit([]);
  });

  it('a key that is back after its release, as by a restore, is not taken for a new hold', async () => {
    const client = await member.connect();
    const [old] = await client.withLock('back', LONG, () => member.queue('back'));
    const { header } = await member.server.call(KV.put, { key: old!.key, lease: old!.lease });
    await client.get('anything');
    expect((await client.lock('back', LONG)).token).toBeGreaterThan(header!.revision);
  });

  it('a lock is unrelated to those below it', async () => {
    const client = await member.connect();
    const below = (n: number) => client.campaign(`orders/${n}`, 'below', LONG);
    await member.server.call(LOCK.lock, { name: b('orders/theirs') });
    await below(0);
    expect(await client.leader('orders')).toBeNull();
    const first = (await client.tryLock('orders', { ...LONG, owner: 'first' }))!;
    for (let n = 1; n < 5; n++) await below(n);
    const leader = { value: 'first', token: first.token };
    expect(await client.leader('orders')).toEqual(leader);
    expect((await client.leaders('orders')[Symbol.asyncIterator]().next()).value).toEqual(leader);
    if (isShared) {
      const listed = listEtcdLocks(member.server.replica.state).find(
        ({ name }) => name === 'orders',
      );
      expect(listed).toMatchObject({ token: first.token, waiters: 0 });
    }
    expect(await client.tryLock('orders')).toBeNull();
    const second = client.withLocks(['orders', 'orders/9'], LONG, () => first.signal.aborted);
    await client.requestStepDown('orders');
    await aborted(first.signal);
    await first.release();
    expect(await second).toBe(true);
    expect(await client.withSemaphore('orders', 1, LONG, () => 7)).toBe(7);
  });
});

describe('in one process', () => {
  const member = useMember();

  it('a cycle of waits is reported with its names, and other nested calls are not', async () => {
    const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const [one, two] = [await member.connect(), await member.connect()];
    const cancel = new AbortController();
    const options = { ...LONG, signal: cancel.signal };
    await Promise.all([one.lock('taken', LONG), one.semaphore('pool', 2, LONG)]);
    const nest = (client: typeof one, outer: string, inner: string) =>
      client.withLock(outer, LONG, async () => {
        await expect.poll(() => member.queue(inner)).not.toEqual([]);
        await client.lock(inner, options);
      });
    const all = Promise.allSettled([
      one.withSemaphore('pool', 2, LONG, () => one.semaphore('pool', 2, options)),
      nest(one, 'free', 'taken'),
      nest(one, 'se\nlf', 'se\nlf'),
      nest(one, 'x', 'y'),
      nest(two, 'y', 'x'),
    ]);
    const [later] = await one.withLock('again', LONG, () => [one.withLock('again', LONG, () => 7)]);
    expect(await later).toBe(7);
    await expect
      .poll(() => warnings.mock.calls.map(([text]) => text).sort())
      .toEqual([
        'Probable deadlock: work under "se\\nlf" waits for "se\\nlf".',
        expect.stringMatching(/under "([xy])" waits for "([xy])"; work under "\2" waits for "\1"/),
      ]);
    cancel.abort();
    await all;
  });

  it('a full store refuses new locks, and still releases and hands over', async () => {
    const client = await member.connect();
    const hold = await client.lock('full', LONG);
    const next = client.withLock('full', LONG, () => 7);
    await client.lock('beside', LONG);
    const alarm = (action: 1 | 2) =>
      member.server.call(MAINTENANCE.alarm, { action, alarm: 1, memberID: 0xfeedn });
    await alarm(1);
    await expect(client.lock('more', LONG)).rejects.toThrow('space exceeded');
    await hold.release();
    expect([await next, await member.queue('full')]).toEqual([7, []]);
    await alarm(2);
  });

  it('a long name or owner does not fit the pipeline, and works', async () => {
    const client = await member.connect();
    const options = { ...LONG, owner: 'o'.repeat(100_000) };
    const take = (more = {}) => client.withLock('n'.repeat(900), { ...options, ...more }, () => 1);
    expect(await Promise.all([take(), take({ owner: 'o' }), take()])).toEqual([1, 1, 1]);
  });
});
