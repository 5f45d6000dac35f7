import { type ByteString, EMPTY_BYTES, type LeaseHandle, NO_LEASE } from '@lockstep/model';
import type { AnyKeyspace, Lifetime, LiveRecord, StateReader, Transaction } from '../contract.ts';
import type { Sender } from '../records/lock-claim.ts';

/*
 * A client may give up on a request, close its connection and repeat the request at another member.
 * The first request can then be applied after any number of later ones, and its content does not
 * show that. Only the requests of one connection have a known order.
 *
 * So once a second connection has asked for a lock, a request adds a lifetime and never removes
 * one. The lock lasts until the last of them ends. The record carries the lifetime with the latest
 * deadline; the note keeps the others, in case the record's lease ends first. An expired lifetime
 * stays while its lease lasts: it may be the holder's own, which an extension renews.
 */

/** False when the request is known to be newer than every other that was confirmed for the lock. */
export function mayBeLate(
  reader: StateReader,
  keyspace: AnyKeyspace,
  name: ByteString,
  sender: Sender | undefined,
): boolean {
  if (sender === undefined) return false;
  return sender === 'other' || reader.lockNote(keyspace, name)?.lifetimes !== undefined;
}

/** Adds the lifetime that the holder asked for to those that it has. */
export function addLifetime(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  lease: LeaseHandle,
  ttlMs: number,
): LiveRecord {
  const added = { lease, deadline: ttlMs === 0 ? 0 : tx.time + ttlMs };
  return keepLifetimes(tx, keyspace, name, [...lifetimesOf(tx, keyspace, name), added]);
}

/** Makes every lifetime last at least `ttlMs` from now: the sender may rely on any of them. */
export function extendLifetimes(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  ttlMs: number,
): void {
  const present = lifetimesOf(tx, keyspace, name);
  const leases = present.length === 0 ? [NO_LEASE] : present.map(({ lease }) => lease);
  const extended = leases.map((lease) => ({ lease, deadline: tx.time + ttlMs }));
  keepLifetimes(tx, keyspace, name, [...present, ...extended]);
}

/** Moves a lock to another lifetime when its lease ends. Returns false if none is left. */
export function outliveLease(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  ending: LeaseHandle,
): boolean {
  const left = lifetimesOf(tx, keyspace, name).filter(({ lease }) => lease !== ending);
  const lasts = left.some((one) => endOf(one) > tx.time);
  if (lasts) keepLifetimes(tx, keyspace, name, left);
  return lasts;
}

/** The record's lifetime, then the others whose lease has not ended. */
function lifetimesOf(reader: StateReader, keyspace: AnyKeyspace, name: ByteString): Lifetime[] {
  const { lease, deadline } = reader.get(keyspace, name)!;
  const others = (reader.lockNote(keyspace, name)?.lifetimes ?? []).filter(
    (one) => one.lease === NO_LEASE || reader.lease(one.lease),
  );
  // A key that a plain SET made without expiry gets its first lifetime from this request.
  return lease === NO_LEASE && deadline === 0 ? others : [{ lease, deadline }, ...others];
}

const endOf = ({ deadline }: Lifetime): number => deadline || Number.POSITIVE_INFINITY;

function keepLifetimes(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  all: readonly Lifetime[],
): LiveRecord {
  const byLease = new Map<LeaseHandle, Lifetime>();
  for (const one of all) {
    const known = byLease.get(one.lease);
    if (known === undefined || endOf(one) > endOf(known)) byLease.set(one.lease, one);
  }
  // A lifetime without a lease makes every shorter one redundant.
  const timed = byLease.get(NO_LEASE);
  const needed = [...byLease.values()].filter(
    (one) => timed === undefined || one === timed || endOf(one) > endOf(timed),
  );
  const longest = needed.reduce((best, one) => (endOf(one) > endOf(best) ? one : best));
  const lifetimes = needed.filter((one) => one !== longest);
  const { value } = tx.get(keyspace, name)!;
  const record = tx.put(keyspace, name, value, { ...longest, token: 'keep', touch: false });
  const note = tx.lockNote(keyspace, name);
  const isUnchanged = lifetimes.length === 0 && (note?.lifetimes?.length === 0 || !note);
  if (isUnchanged) return record;
  tx.setLockNote(keyspace, name, { ...PLAIN_NOTE, token: record.token, ...note, lifetimes });
  return record;
}

/** What `lockInfo` reports of a lock that a plain SET took. */
const PLAIN_NOTE = { acquiredAt: 0, acquiredWall: 0, origin: 0, holds: 1, meta: EMPTY_BYTES };
