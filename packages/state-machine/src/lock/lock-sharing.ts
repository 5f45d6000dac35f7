import { type ByteString, invariant, type MemberId, SINCE } from '@lockstep/model';
import type {
  AnyKeyspace,
  LiveRecord,
  LockNote,
  Sharer,
  StateReader,
  Transaction,
} from '../contract.ts';
import type { LockClaim } from '../records/lock-claim.ts';
import { mark } from '../transaction/late/marks.ts';
import { grantLock, lockFacet } from './lock-grant.ts';
import { mayBeLate } from './lock-lifetimes.ts';

/**
 * Limits on a shared lock's holders and the bytes of their names. Further clients must wait. Each
 * join visits all other holders, and a whole queue may join in one transaction.
 */
const SHARERS_MAX = 1000;
const SHARERS_BYTES_MAX = 32 * 1024;

/**
 * The unexpired holders of a shared lock; undefined if it is free or exclusive. The record's value
 * is their comma-separated names. It expires with the last holder and keeps its first token.
 */
export function sharersOf(
  reader: StateReader,
  keyspace: AnyKeyspace,
  name: ByteString,
): readonly Sharer[] | undefined {
  const sharers = reader.lockNote(keyspace, name)?.sharers;
  return sharers?.filter(({ deadline }) => deadline > reader.time);
}

/** Takes or joins a shared lock, or renews a holder's share. Undefined if that is not possible. */
export function shareLock(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  claim: LockClaim,
  origin: MemberId,
): LiveRecord | undefined {
  const isNew = !sharersOf(tx, keyspace, name)?.some(({ owner }) => owner === claim.owner);
  const record = putShare(tx, keyspace, name, claim, origin);
  if (record !== undefined)
    mark(tx, {
      keyspace,
      key: name,
      names: [claim.owner],
      effect: 'adjusted',
      isNew,
      areHolds: true,
    });
  return record;
}

function putShare(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  claim: LockClaim,
  origin: MemberId,
): LiveRecord | undefined {
  const sharer: Sharer = { owner: claim.owner, deadline: tx.time + claim.ttlMs };
  const present = sharersOf(tx, keyspace, name);
  // All shares have expired, but the record is still there. A new holder must not get its token.
  if (present?.length === 0) {
    if (keyspace.expired === undefined) tx.delete(keyspace, name);
    else keyspace.expired(tx, name, tx.get(keyspace, name)!);
  }
  if (tx.get(keyspace, name) === undefined) {
    const record = grantLock(tx, keyspace, name, claim, origin);
    tx.setLockNote(keyspace, name, { ...tx.lockNote(keyspace, name)!, sharers: [sharer] });
    return record;
  }
  // The lock is held exclusively, or its expiry has closed it.
  if (present === undefined || present.length === 0) return undefined;
  const others = present.filter(({ owner }) => owner !== claim.owner);
  if (!mayBeLate(tx, keyspace, name, claim.sender)) {
    return keepSharers(tx, keyspace, name, others.concat(sharer));
  }
  const former = present.find(({ owner }) => owner === claim.owner);
  const longer = former !== undefined && former.deadline > sharer.deadline ? former : sharer;
  return keepSharers(tx, keyspace, name, others.concat(longer), { lifetimes: [] });
}

/** Called when a shared lock is full. Schedules serving its queue when the next share expires. */
export function wakeAtNextLapse(tx: Transaction, keyspace: AnyKeyspace, name: ByteString): void {
  const sharers = sharersOf(tx, keyspace, name) ?? [];
  if (sharers.length === 0 || tx.featureLevel < SINCE.lockLifetimes) return;
  const wakeAt = Math.min(...sharers.map(({ deadline }) => deadline));
  const note = tx.lockNote(keyspace, name)!;
  if (note.wakeAt !== wakeAt) tx.setLockNote(keyspace, name, { ...note, wakeAt });
}

/** Releases one share; the last one frees the lock. Returns false if `owner` has none. */
export function releaseShare(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  owner: ByteString,
): boolean {
  const sharers = sharersOf(tx, keyspace, name) ?? [];
  const others = sharers.filter((sharer) => sharer.owner !== owner);
  if (others.length === sharers.length) return false;
  if (others.length === 0) tx.delete(keyspace, name);
  else keepSharers(tx, keyspace, name, others);
  tx.late?.merged();
  mark(tx, { keyspace, key: name, names: [owner], effect: 'removed', areHolds: true });
  return true;
}

function keepSharers(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  sharers: readonly Sharer[],
  noted?: Pick<LockNote, 'lifetimes'>,
): LiveRecord | undefined {
  invariant(sharers.length > 0, 'a shared lock without holders would never expire');
  const owners = ownersOf(tx, keyspace, name, sharers);
  const isTooLong = sharers.length > 1 && owners.length > SHARERS_BYTES_MAX;
  if (isTooLong || sharers.length > SHARERS_MAX) return undefined;
  const deadline = sharers.reduce((latest, one) => Math.max(latest, one.deadline), 0);
  const value = lockFacet(keyspace).valueOf(owners);
  const record = tx.put(keyspace, name, value, { deadline, token: 'keep' });
  tx.late?.merged();
  tx.setLockNote(keyspace, name, { ...tx.lockNote(keyspace, name)!, ...noted, sharers });
  return record;
}

/** The comma-separated names. A new holder is appended, to avoid joining all names again. */
function ownersOf(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  sharers: readonly Sharer[],
): ByteString {
  const former = tx.lockNote(keyspace, name)!.sharers!;
  if (sharers.length <= former.length) return sharers.map(({ owner }) => owner).join(',');
  return `${lockFacet(keyspace).ownerOf(tx.get(keyspace, name)!.value)},${sharers.at(-1)!.owner}`;
}
