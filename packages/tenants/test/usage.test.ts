// @module-tag change

import { EMPTY_BYTES, LeaseKind } from '@lockstep/model';
import {
  chargeToLease,
  encodeRaiseFeatureLevel,
  QUOTA_OPTION,
  TENANT_FULL,
} from '@lockstep/state-machine';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { defaultPrefixes, encodeChange, tenantsOf } from '../src/index.ts';
import { addTenant, changeTenant, removeTenant } from '../src/testing/index.ts';
import { type Act, grant, KEYS, openWorld, recounted, SHARED, usage, VERSIONED } from './world.ts';

const KIB = 1024;
const MIB = 1024 * KIB;

const key = fc.constantFrom('a/1', 'a/2', 'b/1', 'b/2', 'c/1');
const space = fc.constantFrom(KEYS, VERSIONED);
const id = fc.integer({ min: 1, max: 4 });
const step: fc.Arbitrary<Act> = fc.oneof(
  fc.tuple(space, key, fc.string(), id, fc.nat(2)).map(
    ([s, k, value, n, seconds]): Act =>
      (tx) => {
        const lease = tx.leaseById(LeaseKind.Etcd, BigInt(n))?.handle ?? 0;
        tx.put(s, k, value, { lease, deadline: seconds && tx.time + 1000 * seconds });
      },
  ),
  fc.tuple(space, key).map(
    ([s, k]): Act =>
      (tx) =>
        tx.delete(s, k),
  ),
  id.map(
    (n): Act =>
      (tx) => {
        const lease = tx.leaseById(LeaseKind.Etcd, BigInt(n));
        return lease === undefined ? grant(tx, n, 2000) : tx.revokeLease(lease.handle);
      },
  ),
  key.map(
    (k): Act =>
      (tx) =>
        tx.removeFence(k) || tx.raiseFence(k, 1),
  ),
  key.map(
    (k): Act =>
      (tx) =>
        tx.enqueueWaiter('never', KEYS, [k], tx.time + 1500, EMPTY_BYTES),
  ),
  fc.tuple(key, fc.uint8Array()).map(
    ([k, meta]): Act =>
      (tx) => {
        const token = tx.get(KEYS, k)?.token;
        const note = { acquiredAt: 0, acquiredWall: 0, origin: 1, holds: 1, meta };
        if (token !== undefined) tx.setLockNote(KEYS, k, { token, ...note });
      },
  ),
  fc.constant<Act>((tx) => tx.clear(KEYS)),
);
const commands = fc.array(fc.tuple(fc.nat(2), fc.array(step, { maxLength: 4 })), {
  size: 'medium',
});

it('usage equals a recount and a restart after any commands', async () => {
  const property = fc.property(commands, async (list) => {
    const { replica, state, clock, run, reloaded } = await openWorld();
    const [a, b] = [await addTenant(replica, 'a'), await addTenant(replica, 'b')];
    for (const [at, [who, steps]] of list.entries()) {
      run([0, a.principal, b.principal][who]!, (tx) => steps.map((one) => one(tx)));
      clock.advance(300);
      const prefixes = [{ space: 'toy', prefix: 'c/', isReadOnly: false }];
      if (at === 10) await changeTenant(replica, { name: 'a', addPrefixes: prefixes });
      if (at === 20) await changeTenant(replica, { name: 'a', removePrefixes: prefixes });
      for (const name of ['a', 'b'])
        expect(usage(state, name)).toMatchObject(recounted(state, name));
    }
    for (const name of ['a', 'b']) expect(usage(reloaded(), name)).toEqual(usage(state, name));
  });
  await fc.assert(property, { numRuns: 25, seed: 31 });
});

it('data that was there before the tenant is counted over several entries, under writes', async () => {
  const { state, apply, run, reloaded } = await openWorld();
  const KEY_COUNT = 45_000;
  run(0, (tx) => {
    for (let i = 0; i < KEY_COUNT; i++) tx.put(KEYS, `${i % 3 ? 'a' : 'x'}/${i}`, 'value');
  });
  const add = (name: string) =>
    apply(encodeChange({ name, isNew: true, addPrefixes: defaultPrefixes(state, name) }));
  add('a');
  expect(usage(state, 'a').isCounting).toBe(true);
  expect(state.backgroundPending).toBe(true);
  expect(usage(state, 'a').bytes).toBeLessThan(recounted(state, 'a').bytes / 2);
  expect(usage(reloaded(), 'a').isCounting).toBe(true);
  expect(add('b')).toMatchObject({ result: { kind: 'busy' } });
  let entries = 2;
  for (; usage(state, 'a').isCounting; entries++) {
    run(0, (tx) => {
      for (let i = entries; i < KEY_COUNT; i += 50) {
        if (i % 4 === 0) tx.delete(KEYS, `a/${i}`);
        else tx.put(KEYS, `a/${i}`, 'a longer value');
      }
    });
  }
  expect(entries).toBe(5);
  expect(usage(state, 'a')).toMatchObject(recounted(state, 'a'));
  expect(usage(reloaded(), 'a')).toEqual(usage(state, 'a'));
  expect(state.backgroundPending).toBe(false);
});

it('a full tenant can renew, release, delete and connect, and the other notices nothing', async () => {
  const { replica, state, run, apply, commandOf } = await openWorld();
  const a = await addTenant(replica, 'a', { quotaBytes: 64 * KIB });
  const b = await addTenant(replica, 'b', { quotaBytes: 64 * KIB });
  run(a.principal, (tx) => tx.put(KEYS, 'a/lock', '9', { lease: grant(tx, 1, 60_000) }));
  let count = 0;
  while (run(a.principal, (tx) => tx.put(KEYS, `a/${count}`, '')) === 'done') count++;
  expect(usage(state, 'a').bytes).toBeGreaterThan(63 * KIB);
  expect(usage(state, 'a').bytes).toBeLessThanOrEqual(64 * KIB);
  const growth = commandOf(a.principal, (tx) => tx.put(KEYS, 'a/0', 'x'.repeat(KIB)));
  expect(apply(growth)).toEqual({ kind: 'void', reason: 'no-space', cause: TENANT_FULL });

  expect(run(b.principal, (tx) => tx.put(KEYS, 'b/lock', '', { lease: grant(tx, 2) }))).toBe(
    'done',
  );
  const renew: Act = (tx) => tx.renewLease(tx.leaseById(LeaseKind.Etcd, 1n)!.handle);
  expect(run(a.principal, renew)).toBe('done');
  expect(run(a.principal, (tx) => grant(tx, 3))).toBe('done');
  expect(run(a.principal, (tx) => tx.put(KEYS, 'a/lock', '10'))).toBe('done');
  const release: Act = (tx) => [
    tx.delete(KEYS, 'a/lock'),
    tx.put(KEYS, 'a/signal', 'x'.repeat(200)),
  ];
  expect(run(a.principal, release)).toBe('done');
  expect(run(a.principal, (tx) => tx.put(KEYS, 'a/new', ''))).toBe('no-space');
  for (let i = 0; i < 10; i++) run(a.principal, (tx) => tx.delete(KEYS, `a/${i}`));
  expect(run(a.principal, (tx) => tx.put(KEYS, 'a/new', ''))).toBe('done');
});

it('the reserve is bounded for what only looks like a release, and for leases', async () => {
  const { replica, state, run } = await openWorld();
  const { principal } = await addTenant(replica, 'a', { quotaBytes: 200 * KIB });
  const swap =
    (size: number): Act =>
    (tx) => [tx.delete(KEYS, 'a/x'), tx.put(KEYS, 'a/x', 'x'.repeat(size))];
  for (let size = 0; size < 400 * KIB; size += KIB) run(principal, swap(size));
  for (let lease = 1; lease < 100; lease++) run(principal, (tx) => grant(tx, lease));
  expect(usage(state, 'a').leases).toBe(4);
  expect(usage(state, 'a').bytes).toBeLessThan(224 * KIB);
});

it.each([
  [4, 200 * KIB, 'no-space'],
  [5, 200 * KIB, 'done'],
  [5, 0, 'done'],
])(
  'at level %i with a quota of %i, a release after any other writes is %s',
  async (level, quotaBytes, outcome) => {
    const { replica, state, run, apply } = await openWorld({ [QUOTA_OPTION.name]: MIB });
    apply(encodeRaiseFeatureLevel(level));
    const { principal } = await addTenant(replica, 'a', { quotaBytes });
    const other = await addTenant(replica, 'b');
    const timed =
      (key: string, value: string): Act =>
      (tx) =>
        tx.put(KEYS, key, value, { deadline: tx.time + 60_000 });
    const fill = (act: (i: number) => Act, who = principal): void => {
      for (let i = 0; run(who, act(i)) === 'done'; i++) expect(i).toBeLessThan(3000);
    };
    run(principal, timed('a/lock', '9'));
    for (let i = 0; i < 100; i++) run(principal, timed(`a/held${i}`, '1'));
    fill((i) => timed(`a/${i}`, 'x'.repeat(500)));
    fill((i) => (tx) => tx.put(KEYS, `b/${i}`, 'x'.repeat(4 * KIB)), other.principal);
    fill((i) => (tx) => grant(tx, i + 1));
    fill((i) => (tx) => [tx.delete(KEYS, 'a/0'), tx.put(KEYS, 'a/0', 'x'.repeat(100 * i))]);
    fill((i) => (tx) => tx.put(KEYS, 'a/1', 'x'.repeat(500 + i)));
    expect(run(principal, timed('a/lock', '10'))).toBe(outcome);
    fill((i) => timed(`a/${2 + (i % 150)}`, 'x'.repeat(560 + 60 * Math.floor(i / 150))));

    const release =
      (i: number): Act =>
      (tx) => [tx.delete(KEYS, `a/held${i}`), timed(`a/latch:{a/held${i}}`, 'x'.repeat(400))(tx)];
    for (let i = 0; i < 50; i++) expect(run(principal, release(i))).toBe(outcome);
    expect(run(principal, timed('a/new-lock', '1'))).toBe('no-space');
    fill((i) => release(50 + i));
    expect(state.outOfSpace).toBe(false);
  },
);

it("a lease's charge for shared records survives a restart, and ends with it", async () => {
  const { replica, state, run, apply, reloaded } = await openWorld();
  const { principal } = await addTenant(replica, 'a');
  const open =
    (id: number): Act =>
    (tx) => [tx.put(SHARED, `${id}`, 'x'.repeat(KIB)), chargeToLease(tx, grant(tx, id))];
  run(principal, open(1));
  const atLevel4 = usage(state, 'a').bytes;
  expect(atLevel4).toBeLessThan(KIB);
  apply(encodeRaiseFeatureLevel(5));
  run(principal, open(2));
  expect(usage(state, 'a').bytes).toBeGreaterThan(2 * atLevel4 + KIB);
  expect(usage(reloaded(), 'a')).toEqual(usage(state, 'a'));
  run(principal, (tx) => tx.revokeLease(tx.leaseById(LeaseKind.Etcd, 2n)!.handle));
  expect(usage(state, 'a').bytes).toBe(atLevel4);
});

it('limits the number of leases', async () => {
  const { replica, run } = await openWorld();
  const { principal } = await addTenant(replica, 'a', { leasesMax: 2 });
  const outcomes = [1, 2, 3].map((lease) => run(principal, (tx) => grant(tx, lease)));
  expect(outcomes).toEqual(['done', 'done', 'no-space']);
});

it('tenants without a quota cannot take what a quota reserves', async () => {
  const { replica, state, run } = await openWorld({ [QUOTA_OPTION.name]: MIB });
  const a = await addTenant(replica, 'a', { quotaBytes: 500 * KIB });
  const [b, c] = [await addTenant(replica, 'b'), await addTenant(replica, 'c')];
  for (let i = 0; i < 100; i++) {
    for (const { name, principal } of [b, c]) {
      run(principal, (tx) => tx.put(KEYS, `${name}/${i}`, 'x'.repeat(10 * KIB)));
    }
  }
  const shared = usage(state, 'b').bytes + usage(state, 'c').bytes;
  expect(shared).toBeGreaterThan(300 * KIB);
  expect(shared).toBeLessThanOrEqual(0.8 * MIB - 500 * KIB);
  expect(run(a.principal, (tx) => tx.put(KEYS, 'a/x', 'x'.repeat(499 * KIB)))).toBe('done');
});

it.each([
  [100, 500],
  [200 * KIB, 4],
])("one tenant's rewrites of %i bytes never fill the cluster", async (size, perEntry) => {
  const { replica, state, run, applyAll, commandOf } = await openWorld({
    [QUOTA_OPTION.name]: 2 * MIB,
  });
  const a = await addTenant(replica, 'a', { quotaBytes: 512 * KIB });
  const b = await addTenant(replica, 'b', { quotaBytes: 512 * KIB });
  const rewrite: Act = (tx) => tx.put(VERSIONED, 'a/x', 'x'.repeat(size));
  let written = 0;
  for (let entry = 0; entry < 60; entry++) {
    const outcomes = applyAll(
      Array.from({ length: perEntry }, () => commandOf(a.principal, rewrite)),
    );
    written += outcomes.filter(({ kind }) => kind === 'done').length * (size + 64);
    expect(state.outOfSpace).toBe(false);
    expect(run(b.principal, (tx) => tx.put(VERSIONED, `b/${entry}`, ''))).toBe('done');
  }
  expect(written).toBeGreaterThan(4 * MIB);
  expect(state.compactedRevision(VERSIONED)).toBeLessThan(state.revision);
});

it('a cluster without tenants does not compact early', async () => {
  const { state, run } = await openWorld({ [QUOTA_OPTION.name]: MIB });
  for (let i = 0; i < 12; i++) run(0, (tx) => tx.put(VERSIONED, 'x', 'x'.repeat(100 * KIB)));
  expect([state.outOfSpace, state.compactedRevision(VERSIONED)]).toEqual([true, 0]);
});

it('the only tenant without a quota keeps its space at level 5', async () => {
  const { replica, run, apply } = await openWorld({ [QUOTA_OPTION.name]: 1000 * KIB });
  const { principal } = await addTenant(replica, 'a');
  expect(run(principal, (tx) => tx.put(KEYS, 'a/x', 'x'.repeat(780 * KIB)))).toBe('done');
  apply(encodeRaiseFeatureLevel(5));
  expect(run(principal, (tx) => tx.put(KEYS, 'a/lock', ''))).toBe('done');
});

it.each([
  [4, undefined],
  [5, ['app']],
])('at level %i, the stored names of removed certificates are %j', async (level, names) => {
  const { replica, apply, reloaded } = await openWorld();
  apply(encodeRaiseFeatureLevel(level));
  await addTenant(replica, 'a', { certificates: ['app'] });
  await removeTenant(replica, 'a');
  expect(tenantsOf(reloaded()).settings.retired).toEqual(names);
});
