import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { KvService } from '../../adapter-etcd/src/services/kv.ts';
import { KV, LEASE, LOCK } from '../../adapter-etcd/src/wire/api.ts';
import {
  FencedResource,
  guardedUpdate,
  MemoryFenceStore,
  StaleTokenError,
} from '../../fencing/src/index.ts';
import {
  ClientClosedError,
  connect,
  LockBusyError,
  LockLostError,
  RefusedError,
} from '../src/index.ts';
import { aborted, b, LONG, useMember } from './harness.ts';

const member = useMember();
afterEach(() => vi.restoreAllMocks());
const queued = (name: string, length: number) =>
  expect.poll(() => member.queue(name)).toHaveLength(length);

describe('a lock', () => {
  it("is etcd's key, and its token is the create revision", async () => {
    const client = await member.connect();
    const hold = await client.lock('订单 7', { ...LONG, owner: 'worker-1' });
    const [kv] = await member.queue('订单 7');
    expect(kv).toMatchObject({
      key: b(`订单 7/${kv!.lease.toString(16)}-1`),
      value: b('worker-1'),
      createRevision: hold.token,
    });
    await hold[Symbol.asyncDispose]();
    await hold.release();
    expect(await member.queue('订单 7')).toEqual([]);
    await client.close();
    expect(await member.server.call(LEASE.timeToLive, { ID: kv!.lease })).toMatchObject({
      TTL: -1,
    });
    expect(hold.signal.reason).toMatchObject({ code: 'LOCK_LOST', reason: 'released' });
  });

  it('is granted in order of arrival, and a release wakes only the next waiter', async () => {
    const client = await member.connect();
    const first = await client.lock('fair', LONG);
    const order: number[] = [];
    const tokens: number[] = [];
    const waiters = [];
    for (let n = 0; n < 10; n++) {
      const work = ({ token }: { token: number }) => [order.push(n), tokens.push(token)];
      waiters.push(client.withLock('fair', LONG, work));
      await queued('fair', n + 2);
    }
    await client.withLock('after the joins', LONG, () => 0);
    expect(order).toEqual([]);
    const transactions = vi.spyOn(KvService.prototype, 'txn');
    await first.release();
    await Promise.all(waiters);
    expect(order).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    expect(tokens).toEqual([...new Set(tokens)].sort((x, y) => x - y));
    const steps = transactions.mock.calls.flatMap(([{ success }]) => success);
    expect(steps.filter((step) => !step.requestRange)).toHaveLength(11);
    // Each release hands over, so no waiter reads the queue.
    expect(steps.filter((step) => step.requestRange?.rangeEnd.length)).toEqual([]);
  });

  it('contends with the Lock service in both directions', async () => {
    const client = await member.connect();
    const hold = await client.lock('mixed', LONG);
    const theirs = member.server.call(LOCK.lock, { name: b('mixed') });
    await queued('mixed', 2);
    await hold.release();
    const { key } = await theirs;
    expect(await client.tryLock('mixed')).toBeNull();
    await member.server.call(LOCK.unlock, { key });
    expect(await client.tryLock('mixed')).not.toBeNull();
  });

  it('waits for a mirror or a leased key under its prefix, whatever its name and value', async () => {
    const client = await member.connect();
    const keys = [b('any/bridge-7'), Buffer.from([...b('any/'), 0xff, 0xfe]), b('any/')];
    const { ID } = await member.server.call(LEASE.grant, { TTL: 600 });
    for (const key of keys) {
      const lease = key === keys[0] ? 0n : ID;
      await member.server.call(KV.put, { key, value: Buffer.from([0xc3]), lease });
    }
    for (const key of keys) {
      await expect(client.lock('any', { wait: 20 })).rejects.toThrow(LockBusyError);
      await expect(client.semaphore('any', 9, { wait: 0 })).rejects.toThrow(LockBusyError);
      expect(await client.tryLock('any')).toBeNull();
      if (key !== keys[2]) await member.delete(key);
    }
    await queued('any', 1);
    const waiting = client.lock('any', LONG);
    await queued('any', 2);
    await member.delete('any/');
    (await waiting).assertHeld();
  });

  it('names a key without a lease under its prefix, which is no leader', async () => {
    const client = await member.connect();
    await client.withLock('stock', () => client.put('stock/books', '41'));
    expect([await client.leader('stock'), await client.requestStepDown('stock')]).toEqual([
      null,
      null,
    ]);
    for (const take of [
      () => client.lock('stock'),
      () => client.lock('stock', { shared: true }),
      () => client.tryLock('stock'),
      () => client.semaphore('stock', 9),
      () => client.withLocks(['free', 'stock'], () => undefined),
    ]) {
      await expect(take()).rejects.toThrow(
        /"stock" would wait for ever for the key "stock\/books"/,
      );
    }
    await queued('stock', 1);
  });

  it("lists a holder's key with its lease, and data without one", async () => {
    const client = await member.connect();
    await client.lock('listed', LONG);
    const { lease } = (await member.queue('listed'))[0]!;
    await client.put('listed/version', '5');
    const entries = await client.list('listed/');
    expect(entries.map((entry) => entry.lease)).toEqual([lease.toString(16), null]);
  });

  it('keeps a waiter waiting when only the waiter before it gives up', async () => {
    const client = await member.connect();
    await client.lock('middle', LONG);
    const cancel = new AbortController();
    const second = client.lock('middle', { ...LONG, signal: cancel.signal });
    await queued('middle', 2);
    const third = client.lock('middle', { ...LONG, wait: 1000 }).catch((error) => error);
    cancel.abort(new Error('never mind'));
    await expect(second).rejects.toThrow('never mind');
    expect(await third).toMatchObject({ code: 'LOCK_BUSY', lock: 'middle' });
    await queued('middle', 1);
  });

  it('is not ended by the signal that could have cancelled its wait', async () => {
    const client = await member.connect();
    const cancel = new AbortController();
    const hold = await client.lock('kept', { ...LONG, signal: cancel.signal });
    cancel.abort();
    await hold.commit([]);
  });

  it.each(['key', 'lease'])('queues a waiter again that lost its %s', async (what) => {
    const client = await member.connect();
    const name = `again-${what}`;
    const hold = await client.lock(name, LONG);
    const waiting = client.lock(name, LONG);
    await queued(name, 2);
    const lost = (await member.queue(name))[1]!;
    if (what === 'key') await member.delete(lost.key);
    else await member.server.call(LEASE.revoke, { ID: lost.lease });
    await hold.release();
    const { token } = await waiting;
    expect(token).toBeGreaterThan(lost.createRevision);
    expect(await member.queue(name)).toMatchObject([{ createRevision: token }]);
  });

  it('signals the deletion of its key, and then refuses to commit', async () => {
    const client = await member.connect();
    const hold = await client.lock('gone', LONG);
    await member.put('old', '1');
    const revision = await hold.commit([{ put: 'state', value: 'a' }, { delete: 'old' }]);
    expect(revision).toBeGreaterThan(hold.token);
    await member.delete((await member.queue('gone'))[0]!.key);
    expect(await aborted(hold.signal)).toMatchObject({ reason: 'removed', token: hold.token });
    await expect(hold.commit([{ put: 'state', value: 'b' }])).rejects.toThrow(LockLostError);
    expect([await client.get('state'), await client.get('old')]).toEqual([b('a'), null]);
  });

  it('is passed to @lockstep/fencing as it is', async () => {
    const client = await member.connect();
    const stock = new FencedResource('stock', new MemoryFenceStore());
    const old = await client.lock('fenced', LONG);
    await old.release();
    const hold = await client.lock('fenced', LONG);
    expect(await stock.guard(hold, () => 41)).toBe(41);
    await expect(stock.guard(old, () => 40)).rejects.toThrow(LockLostError);
    await expect(stock.guard(old.token, () => 40)).rejects.toThrow(StaleTokenError);
    const update = { table: 't', set: { n: 1 }, where: { id: 'x' }, token: hold };
    expect(guardedUpdate('sqlite', update).values).toContain(hold.token);
  });
});

describe('withLock', () => {
  it("returns the work's result or error, and releases", async () => {
    const client = await member.connect();
    expect(await client.withLock('work', () => 7)).toBe(7);
    await expect(client.withLock('work', () => Promise.reject('mine'))).rejects.toBe('mine');
    expect(await member.queue('work')).toEqual([]);
  });

  it.each([
    ['returns', aborted],
    ['is cancelled', (signal: AbortSignal) => sleep(120_000, 0, { signal })],
  ])('rejects with the loss when the work %s after it', async (_, work) => {
    const client = await member.connect();
    const running = client.withLock('loss', LONG, async ({ signal }) => {
      await Promise.all([work(signal), member.delete((await member.queue('loss'))[0]!.key)]);
    });
    await expect(running).rejects.toThrow(LockLostError);
  });
});

it('close cancels waits, and releases only after the work has stopped', async () => {
  const client = await member.connect();
  const plain = await client.lock('closing-plain', LONG);
  let queueWhileStopping: unknown[] = [];
  const working = client
    .withLock('closing', LONG, async ({ signal }) => {
      await aborted(signal);
      await sleep(100);
      queueWhileStopping = await member.queue('closing');
      return 'finished';
    })
    .catch((error) => error);
  await queued('closing', 1);
  const waiting = client.lock('closing-plain', LONG).catch((error) => error);
  await queued('closing-plain', 2);
  await client.close();
  expect(queueWhileStopping).toHaveLength(1);
  expect(await working).toMatchObject({ code: 'LOCK_LOST', reason: 'closed' });
  expect(await waiting).toBeInstanceOf(ClientClosedError);
  expect(plain.signal.aborted).toBe(true);
  expect(await member.queue('closing')).toEqual([]);
  expect(await member.queue('closing-plain')).toMatchObject([{ createRevision: plain.token }]);
  await expect(client.get('x')).rejects.toThrow(ClientClosedError);
});

describe('a semaphore', () => {
  it('admits a waiter when any of the holders leaves', async () => {
    const client = await member.connect();
    const holds = [];
    for (let n = 0; n < 3; n++) holds.push(await client.semaphore('pool', 3, LONG));
    for (const hold of holds) {
      await expect(client.semaphore('pool', 3, { wait: 0 })).rejects.toThrow(LockBusyError);
      await queued('pool', 3);
      const waiting = client.semaphore('pool', 3, LONG);
      await queued('pool', 4);
      await hold.release();
      await waiting;
    }
  });

  it('never has more holders than permits', async () => {
    const client = await member.connect();
    let [inside, most] = [0, 0];
    const worker = async (n: number) => {
      const hold = await client.semaphore('crowd', 4, LONG);
      most = Math.max(most, ++inside);
      await expect.poll(() => most).toBeGreaterThanOrEqual(4);
      await sleep((n * 7) % 20);
      inside -= 1;
      await hold.release();
    };
    await Promise.all(Array.from({ length: 40 }, (_, n) => worker(n)));
    expect(most).toBe(4);
  });

  it('refuses another number of permits, and excludes a lock of its name', async () => {
    const client = await member.connect();
    await client.semaphore('sized', 2, LONG);
    const refused = await client.semaphore('sized', 3).catch((error) => error);
    expect(refused).toBeInstanceOf(RefusedError);
    expect(refused.message).toContain('in use with 2 permits, not 3');
    await queued('sized', 1);
    expect(await client.tryLock('sized')).toBeNull();
  });
});

it('names what is wrong with an argument', async () => {
  // biome-ignore lint/suspicious/noExplicitAny: these are calls from plain JavaScript
  const client: any = await member.connect();
  const hold = await client.lock('args', LONG);
  const cases: [() => Promise<unknown>, RegExp][] = [
    [() => client.lock(''), /name must be non-empty/],
    [() => client.lock('\ud800'), /well-formed/],
    [() => client.lock(7), /name must be a string/],
    [() => client.lock('a', 5000), /Options must be an object/],
    [() => client.lock('a', { ttl: 15 }), /ttl must be a number of milliseconds, from 1000/],
    [() => client.lock('a', { ttl: '15000' }), /ttl must be/],
    [() => client.lock('a', { wait: Number.NaN }), /wait must be/],
    [() => client.lock('a', { ttl: 2000, margin: 2000 }), /margin must be/],
    [() => client.lock('a', { timeout: 1 }), /Unknown option 'timeout'; use any of: ttl/],
    [() => client.withLock('a', {}), /must be a function/],
    [() => client.semaphore('a', 1.5), /permits must be/],
    [() => client.campaign('a'), /value must be a string/],
    [() => client.config('', String), /prefix must be non-empty/],
    [() => client.config('a/', async () => 1), /not be an async function/],
    [() => hold.commit([{ put: 'k' }]), /A write must be/],
    [() => hold.commit([{ put: 'args/state', value: '' }]), /is a contender for the lock/],
    [() => hold.commit([{ put: 'k', value: Buffer.alloc(1_600_000) }]), /too large/],
    [() => connect({ endpoints: member.address, signalOnStop: true } as never), /Unknown option/],
    [() => connect({ endpoints: [] }), /endpoints is empty/],
    [() => connect({ endpoints: 'redis://127.0.0.1:1' }), /must be host:port/],
    [() => connect({ endpoints: 'a:secret@127.0.0.1:1' }), /^Give user and password as options/],
    [() => connect({ endpoints: `http://${member.address}`, tls: true }), /contradicts/],
    [() => connect({ endpoints: member.address, tls: { ca: 'ca.pem' } }), /contents of a PEM/],
    [() => connect({ endpoints: member.address, user: 'ann' }), /given together/],
  ];
  for (const [call, message] of cases) await expect(call(), String(call)).rejects.toThrow(message);
  hold.assertHeld();
});
