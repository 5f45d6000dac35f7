// @module-tag change

import dns from 'node:dns';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { isLong, rounds } from '../../../test/support/rounds.ts';
import { KvService } from '../../adapter-etcd/src/services/kv.ts';
import { LeaseService } from '../../adapter-etcd/src/services/lease.ts';
import { KV } from '../../adapter-etcd/src/wire/api.ts';
import { connect, LockLostError, UnknownOutcomeError, UnreachableError } from '../src/index.ts';
import { b, LONG, useMember, type Wire } from './harness.ts';

const member = useMember();
afterEach(() => vi.restoreAllMocks());

/** Loses the reply to the first request that contains `text`, then breaks the connection. */
function loseReply(wire: Wire, text: string, wasApplied: () => Promise<boolean> | boolean) {
  return new Promise<void>((resolve) => {
    wire.onRequest = (chunk) => {
      if (!chunk.includes(text)) return;
      wire.onRequest = () => undefined;
      wire.state = 'deaf';
      resolve();
    };
  }).then(async () => {
    await expect.poll(wasApplied).toBe(true);
    wire.reset();
  });
}

describe('the loss rule', () => {
  it('counts from when a request was sent, not from its reply', async () => {
    const wire = await member.wire();
    const client = await member.connect({ endpoints: wire.address });
    wire.replyDelayMs = 300;
    const renewals = vi.spyOn(member.server.replica, 'renew');
    const hold = await client.lock('slow', { ttl: 60_000, margin: 50_000 });
    // The grant's reply and the transaction's were both late. Timers may fire a little early.
    expect(hold.expiresIn).toBeLessThan(60_000 - 590);
    await expect.poll(() => renewals.mock.calls.length).toBeGreaterThan(0);
    const renewedBy = performance.now();
    const expiry = () => performance.now() + hold.expiresIn;
    const first = expiry();
    await expect.poll(expiry).toBeGreaterThan(first + 1000);
    expect(expiry()).toBeLessThanOrEqual(renewedBy + 60_000);
  });

  it('is applied on reading the signal, when no timer could fire', async () => {
    const client = await member.connect();
    const hold = await client.lock('blocked', LONG);
    const now = performance.now();
    const clock = vi.spyOn(performance, 'now').mockReturnValue(now + 80_000);
    expect(hold.signal.reason).toMatchObject({ reason: 'unconfirmed' });
    clock.mockRestore();
    expect(() => hold.assertHeld()).toThrow(LockLostError);
    // The work may still be stopping, so the lock stays taken until it is released.
    expect(await client.tryLock('blocked')).toBeNull();
  });

  it('leaves the last word on a commit to the cluster', async () => {
    const client = await member.connect();
    const hold = await client.lock('unseen', LONG);
    const { key } = (await member.queue('unseen'))[0]!;
    const { txn } = KvService.prototype;
    vi.spyOn(KvService.prototype, 'txn').mockImplementationOnce(function (
      this: KvService,
      ...args
    ) {
      void member.delete(key).then(() => txn.apply(this, args));
    });
    await expect(hold.commit([{ put: 'late', value: 'x' }])).rejects.toThrow(LockLostError);
    expect(await client.get('late')).toBeNull();
  });
});

describe('a lost reply', () => {
  it('does not cost a contender its place, or leave a second key', async () => {
    const wire = await member.wire();
    const client = await member.connect({ endpoints: wire.address });
    const joined = async () => (await member.queue('retried')).length > 0;
    const lost = loseReply(wire, 'retried/', joined);
    const hold = await client.tryLock('retried', LONG);
    await lost;
    expect(await member.queue('retried')).toMatchObject([{ createRevision: hold!.token }]);
  });

  it('to a grant does not leave a second lease', async () => {
    const wire = await member.wire();
    const client = await member.connect({ endpoints: wire.address });
    const { grant } = LeaseService.prototype;
    const grants = vi.spyOn(LeaseService.prototype, 'grant');
    grants.mockImplementationOnce(function (this: LeaseService, request, call) {
      grant.call(this, request, call, () => wire.reset());
    });
    await client.lock('granted', LONG);
    const { lease } = (await member.queue('granted'))[0]!;
    expect([...new Set(grants.mock.calls.map(([{ ID }]) => ID))]).toEqual([lease]);
    expect(grants.mock.calls.length).toBeGreaterThan(1);
  });

  it('does not leave the key of a cancelled wait', async () => {
    const wire = await member.wire();
    const client = await member.connect({ endpoints: wire.address });
    const cancel = new AbortController();
    const lost = loseReply(wire, 'cancelled/', async () => {
      if ((await member.queue('cancelled')).length > 0) cancel.abort();
      return cancel.signal.aborted;
    });
    await expect(client.lock('cancelled', { ...LONG, signal: cancel.signal })).rejects.toThrow();
    await lost;
    await expect.poll(() => member.queue('cancelled')).toEqual([]);
  });

  it('makes a commit unknown, and the commit is not repeated', async () => {
    const wire = await member.wire();
    const client = await member.connect({ endpoints: wire.address });
    const hold = await client.lock('unknown', LONG);
    const read = async () => (await member.server.call(KV.range, { key: b('counter') })).kvs;
    const lost = loseReply(wire, 'counter', async () => (await read()).length > 0);
    const commit = hold.commit([{ put: 'counter', value: '1' }]);
    await expect(commit).rejects.toThrow(UnknownOutcomeError);
    await expect(commit).rejects.toThrow('read the keys after the hold has ended');
    await lost;
    await hold.commit([]);
    expect(await read()).toMatchObject([{ version: 1 }]);
  });

  it('does not make a leader take its own proclamation for a request to step down', async () => {
    const wire = await member.wire();
    const client = await member.connect({ endpoints: wire.address });
    const leadership = await client.campaign('proclaimed', 'first', LONG);
    const isWritten = async () => (await member.queue('proclaimed'))[0]!.version > 1;
    await Promise.all([loseReply(wire, 'second', isWritten), leadership.proclaim('second')]);
    await leadership.proclaim('third');
    expect(await member.queue('proclaimed')).toMatchObject([{ version: 3, value: b('third') }]);
    leadership.assertHeld();
  });
});

describe('an outage', () => {
  it('of one member costs neither a hold nor a place in the queue', async () => {
    const [dead, silent] = [await member.wire(), await member.wire()];
    dead.state = 'refuse';
    const client = await member.connect({
      endpoints: [dead.address, silent.address, member.address],
    });
    const options = { ttl: 60_000, margin: 50_000 };
    const hold = await client.lock('moved', options);
    const waiting = client.lock('moved', options);
    await expect.poll(() => member.queue('moved')).toHaveLength(2);
    const place = (await member.queue('moved'))[1]!.createRevision;
    silent.state = 'cut';
    const expiry = () => performance.now() + hold.expiresIn;
    const before = expiry();
    await expect.poll(expiry).toBeGreaterThan(before + 1000);
    hold.assertHeld();
    await hold.release();
    expect((await waiting).token).toBe(place);
  });

  it('of all members is unreachable, not busy, and does not block a release', async () => {
    const wire = await member.wire();
    const hold = await (await member.connect()).lock('outage', LONG);
    const client = await member.connect({ endpoints: wire.address, timeout: 3000 });
    const other = await client.lock('outage-other', LONG);
    const waiting = client.lock('outage', { ttl: 3000 }).catch((error) => error);
    await expect.poll(() => member.queue('outage')).toHaveLength(2);
    wire.reset('refuse');
    const released = other.release();
    const failures = await Promise.all([
      waiting,
      client.tryLock('outage').catch((error) => error),
      connect({ endpoints: wire.address, timeout: 3000 }).catch((error) => error),
    ]);
    for (const failure of failures) {
      expect(failure).toBeInstanceOf(UnreachableError);
      expect(failure.message).toContain(`(${wire.address}: `);
    }
    await released;
    hold.assertHeld();
    // The release is repeated after the outage, long before its lease would end.
    wire.reset();
    await expect.poll(() => member.queue('outage-other')).toEqual([]);
  });
});

it('renews many holds on one stream', async () => {
  const count = rounds(200, 10_000);
  const streams = vi.spyOn(LeaseService.prototype, 'keepAlive');
  const client = await member.connect();
  const options = isLong ? { ttl: 180_000 } : { ttl: 60_000, margin: 50_000 };
  const holds = await Promise.all(
    Array.from({ length: count }, (_, n) => client.lock(`many-${n}`, options)),
  );
  const expiries = () => holds.map((hold) => performance.now() + hold.expiresIn);
  const before = expiries();
  const patience = { interval: 500, timeout: 180_000 };
  await expect
    .poll(() => expiries().every((expiry, n) => expiry > before[n]! + 1000), patience)
    .toBe(true);
  expect(holds.filter(({ signal }) => signal.aborted)).toHaveLength(0);
  expect(streams).toHaveBeenCalledTimes(1);
  await Promise.all(holds.map((hold) => hold.release()));
  const range = { key: b('many-'), rangeEnd: b('many.'), countOnly: true };
  expect(await member.server.call(KV.range, range)).toMatchObject({ count: 0 });
}, 600_000);

describe.runIf(process.platform === 'linux')('one DNS name for several members', () => {
  it('is a list of them: the client leaves the one that is cut off, and keeps its lock', async () => {
    const first = await member.wire();
    const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
    const wires = [first];
    for (const host of hosts.slice(1)) wires.push(await member.wire(host, first.port));
    const addresses = hosts.map((address) => ({ address, family: 4 }));
    vi.spyOn(dns.promises, 'lookup').mockResolvedValue(addresses as never);
    const client = await member.connect({ endpoints: `members.test:${first.port}` });
    const hold = await client.lock('named', LONG);

    // Like a member without a quorum, each accepts connections and fails the request.
    for (const wire of wires.slice(0, 2)) {
      wire.onRequest = (chunk) => {
        if (chunk.includes('wanted')) wire.reset('open');
      };
    }
    await member.put('wanted', 'value');
    expect(await client.get('wanted')).toEqual(b('value'));
    expect(wires.map(({ connections }) => connections)).toEqual([1, 1, 1]);
    hold.assertHeld();
  });
});
