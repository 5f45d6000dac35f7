import { decodeCommand, EMPTY_BYTES, encodeCommand, LeaseKind } from '@lockstep/model';
import { encodeSetOption, QUOTA_OPTION, type Transaction } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { encodeAuth, tenantOf } from '../src/index.ts';
import { addTenant, changeTenant, removeTenant, revokeSecrets } from '../src/testing/index.ts';
import {
  type Act,
  grant,
  KEYS,
  NAMES,
  openWorld,
  SHARED,
  VERSIONED,
  WITHOUT_RULE,
} from './world.ts';

const leaseOf = (tx: Pick<Transaction, 'leaseById'>, id: number) =>
  tx.leaseById(LeaseKind.Etcd, BigInt(id))!;

async function twoTenants() {
  const world = await openWorld();
  const a = await addTenant(world.replica, 'a');
  const prefixes = [{ space: 'toy', prefix: 'a/public/', isReadOnly: true }];
  const b = await addTenant(world.replica, 'b', { prefixes });
  const filled = world.run(a.principal, (tx) => {
    tx.put(KEYS, 'a/lock', 'holder', { lease: grant(tx, 1, 60_000) });
    tx.put(KEYS, 'a/public/x', '1');
    tx.put(VERSIONED, 'a/x', '1');
    tx.raiseFence('a/fence', 1);
    tx.enqueueWaiter('never', KEYS, ['a/lock'], 0, EMPTY_BYTES);
  });
  expect(filled).toBe('done');
  expect(world.run(b.principal, (tx) => grant(tx, 2))).toBe('done');
  expect(world.run(0, (tx) => grant(tx, 3))).toBe('done');
  return { ...world, a, b };
}

/** Each is allowed to the tenant `a`. */
const ON_A: Record<string, Act> = {
  'create a key': (tx) => tx.put(KEYS, 'a/new', ''),
  'replace a key': (tx) => tx.put(VERSIONED, 'a/x', '2'),
  'write a read-only key': (tx) => tx.put(KEYS, 'a/public/x', '2'),
  'delete a key': (tx) => tx.delete(KEYS, 'a/lock'),
  'delete a range': (tx) => tx.deleteRange(VERSIONED, 'a', 'b'),
  'create and delete a key': (tx) => tx.put(KEYS, 'a/new', '') && tx.delete(KEYS, 'a/new'),
  'revoke a lease': (tx) => tx.revokeLease(leaseOf(tx, 1).handle),
  'renew a lease': (tx) => tx.renewLease(leaseOf(tx, 1).handle),
  'attach a session': (tx) => tx.attachLease(leaseOf(tx, 1).handle),
  'use a lease in a shared keyspace': (tx) =>
    tx.put(SHARED, 'x', '', { lease: leaseOf(tx, 1).handle }),
  'raise a high-water mark': (tx) => tx.raiseFence('a/fence', 2),
  'remove a high-water mark': (tx) => tx.removeFence('a/fence'),
  'queue a waiter': (tx) => tx.enqueueWaiter('never', KEYS, ['a/lock'], 0, EMPTY_BYTES),
  'remove a waiter': (tx) => tx.removeWaiter(tx.waiters(KEYS, 'a/lock')[0]!.id),
  'set a lock note': (tx) => {
    const times = { acquiredAt: 0, acquiredWall: 0, origin: 1, holds: 1, meta: EMPTY_BYTES };
    tx.setLockNote(KEYS, 'a/lock', { token: tx.get(KEYS, 'a/lock')!.token, ...times });
  },
};

const ON_THE_CLUSTER: Record<string, Act> = {
  'write a key without an owner': (tx) => tx.put(KEYS, 'c/x', ''),
  'write a keyspace without a rule': (tx) => tx.put(WITHOUT_RULE, 'b/x', ''),
  'clear a keyspace': (tx) => tx.clear(KEYS),
  compact: (tx) => tx.compact(VERSIONED, tx.revision),
  'set an option': (tx) => tx.setOption(QUOTA_OPTION, 1_000_000),
  "attach its key to another's lease": (tx) =>
    tx.put(KEYS, 'b/x', '', { lease: leaseOf(tx, 1).handle }),
  'revoke a lease without an owner': (tx) => tx.revokeLease(leaseOf(tx, 3).handle),
};

describe('with an adapter that checks nothing', () => {
  it.each(Object.entries(ON_A))('only the owner can %s', async (_, act) => {
    const { run, state, reloaded, a, b } = await twoTenants();
    const { revision, liveBytes } = state;
    const withOwnWrite: Act = (tx) => [tx.put(KEYS, 'b/own', ''), act(tx)];
    expect(run(b.principal, withOwnWrite)).toBe('denied');
    expect([state.revision, state.liveBytes]).toEqual([revision, liveBytes]);
    expect(state.get(KEYS, 'b/own')).toBeUndefined();
    expect(reloaded().stateHash()).toBe(state.stateHash());
    expect(run(a.principal, act)).toBe('done');
  });

  it.each(Object.entries(ON_THE_CLUSTER))('a tenant cannot %s', async (_, act) => {
    const { run, b } = await twoTenants();
    expect(run(b.principal, act)).toBe('denied');
    expect(run(0, act)).toBe('done');
  });

  it("a tenant cannot run an administrator's procedures", async () => {
    const { apply, b } = await twoTenants();
    for (const command of [encodeSetOption(QUOTA_OPTION.name, 1), encodeAuth('enable')]) {
      const stamped = encodeCommand({ ...decodeCommand(command), principal: b.principal });
      expect(apply(stamped)).toEqual({ kind: 'void', reason: 'denied' });
    }
  });

  it('a session goes to the first tenant that writes with it, also after a restart', async () => {
    const { run, state, reloaded, a, b } = await twoTenants();
    const session = { lease: leaseOf(state, 3).handle, epoch: 1 };
    const ephemeral =
      (key: string): Act =>
      (tx) =>
        tx.put(KEYS, key, '', { lease: session.lease });
    expect(run(b.principal, ephemeral('a/e'), session)).toBe('denied');
    expect(leaseOf(state, 3).tenant).toBe(0);
    expect(run(a.principal, ephemeral('a/e'), session)).toBe('done');
    expect(run(b.principal, ephemeral('b/e'), session)).toBe('denied');
    expect(leaseOf(reloaded(), 3).tenant).toBe(a.id);
  });

  it('a tenant can end its lease after it has lost the prefix of an attached key', async () => {
    const { run, replica, state, a } = await twoTenants();
    const removePrefixes = [{ space: 'toy', prefix: 'a/', isReadOnly: false }];
    await changeTenant(replica, { name: 'a', removePrefixes });
    expect(run(a.principal, (tx) => tx.delete(KEYS, 'a/lock'))).toBe('denied');
    expect(run(a.principal, (tx) => tx.revokeLease(leaseOf(tx, 1).handle))).toBe('done');
    expect(state.get(KEYS, 'a/lock')).toBeUndefined();
  });

  it('a revoked secret voids the commands that were already sent', async () => {
    const { run, replica, state, a } = await twoTenants();
    await revokeSecrets(replica, 'a');
    expect(run(a.principal, (tx) => tx.put(KEYS, 'a/x', ''))).toBe('denied');
    expect(tenantOf(state, a.principal)!.may('read', NAMES, 'a/x')).toBe(false);
    expect(tenantOf(state, a.principal)!.owns(leaseOf(state, 3))).toBe(false);
  });

  it('a new tenant with an old name gets the data, but not the leases', async () => {
    const { run, replica } = await twoTenants();
    await removeTenant(replica, 'a');
    const { principal } = await addTenant(replica, 'a');
    expect(run(principal, (tx) => tx.renewLease(leaseOf(tx, 1).handle))).toBe('denied');
    expect(run(principal, (tx) => tx.delete(KEYS, 'a/lock'))).toBe('done');
  });
});
