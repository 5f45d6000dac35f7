import type { ByteString, MemberId } from '@lockstep/model';
import type {
  AnyKeyspace,
  LiveRecord,
  LockNote,
  Sharer,
  StateReader,
  Transaction,
} from '../contract.ts';
import { grantLock, lockFacet } from './lock-grant.ts';
import { LATE_REQUESTS_LEVEL, mayBeLate } from './lock-lifetimes.ts';
import type { LockClaim } from './lock-waiter.ts';

/**
 * Holders of one lock, and their names; whoever comes later waits as for an exclusive one. Each
 * that joins goes through all others, and a whole queue of them may join in one transaction.
 */
const SHARERS_MAX = 1000;
const SHARERS_BYTES_MAX = 32 * 1024;

/**
 * Holders of a shared lock whose time has not passed; undefined when it is free or exclusive. Its
 * record shows their names with commas between, ends with the last of them, and keeps the token of
 * the moment at which the first took it.
 */
export function sharersOf(
  reader: StateReader,
  keyspace: AnyKeyspace,
  name: ByteString,
): readonly Sharer[] | undefined {
  const sharers = reader.lockNote(keyspace, name)?.sharers;
  return sharers?.filter(({ deadline }) => deadline > reader.time);
}

/** Takes or joins a shared lock, or gives a holder its time anew; undefined when it cannot. */
export function shareLock(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  claim: LockClaim,
  origin: MemberId,
): LiveRecord | undefined {
  const sharer: Sharer = { owner: claim.owner, deadline: tx.time + claim.ttlMs };
  const present = sharersOf(tx, keyspace, name);
  // Nobody may come to the token of holders who have all lost it, though their record is there yet.
  if (present?.length === 0) {
    if (keyspace.expired === undefined) tx.delete(keyspace, name);
    else keyspace.expired(tx, name, tx.get(keyspace, name)!);
  }
  if (tx.get(keyspace, name) === undefined) {
    const record = grantLock(tx, keyspace, name, claim, origin);
    tx.setLockNote(keyspace, name, { ...tx.lockNote(keyspace, name)!, sharers: [sharer] });
    return record;
  }
  // Somebody has it alone, or its end has closed it.
  if (present === undefined || present.length === 0) return undefined;
  const others = present.filter(({ owner }) => owner !== claim.owner);
  if (!mayBeLate(tx, keyspace, name, claim.sender)) {
    return keepSharers(tx, keyspace, name, others.concat(sharer));
  }
  const former = present.find(({ owner }) => owner === claim.owner);
  const longer = former !== undefined && former.deadline > sharer.deadline ? former : sharer;
  return keepSharers(tx, keyspace, name, others.concat(longer), { lifetimes: [] });
}

/** The head of the queue found no room: has the queue served again when the next share lapses. */
export function wakeAtNextLapse(tx: Transaction, keyspace: AnyKeyspace, name: ByteString): void {
  const sharers = sharersOf(tx, keyspace, name) ?? [];
  if (sharers.length === 0 || tx.featureLevel < LATE_REQUESTS_LEVEL) return;
  const wakeAt = Math.min(...sharers.map(({ deadline }) => deadline));
  const note = tx.lockNote(keyspace, name)!;
  if (note.wakeAt !== wakeAt) tx.setLockNote(keyspace, name, { ...note, wakeAt });
}

/** Gives one share back; the lock is free with the last. False when `owner` has none. */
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
  return true;
}

function keepSharers(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  sharers: readonly Sharer[],
  noted?: Pick<LockNote, 'lifetimes'>,
): LiveRecord | undefined {
  const owners = ownersOf(tx, keyspace, name, sharers);
  const isTooLong = sharers.length > 1 && owners.length > SHARERS_BYTES_MAX;
  if (isTooLong || sharers.length > SHARERS_MAX) return undefined;
  const deadline = sharers.reduce((latest, one) => Math.max(latest, one.deadline), 0);
  const value = lockFacet(keyspace).valueOf(owners);
  const record = tx.put(keyspace, name, value, { deadline, token: 'keep' });
  tx.setLockNote(keyspace, name, { ...tx.lockNote(keyspace, name)!, ...noted, sharers });
  return record;
}

/** Names with commas between. Those who were there before need not be joined again. */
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
