import {
  type ByteString,
  type ClusterTimeMs,
  EMPTY_BYTES,
  type LeaseHandle,
  type Token,
  type WallTimeMs,
} from '@lockstep/model';
import { hasStrictBindings } from '../bridge/bindings.ts';
import { isMirrorKey, mayTakeBridged, spotAtKey } from '../bridge/queue.ts';
import type { AnyKeyspace, LiveRecord, StateReader, Transaction, Waiter } from '../contract.ts';
import { LOCK_BARGING_OPTION } from '../system/option-table.ts';
import { closeLock, isClosed } from './closed-lock.ts';
import { ASKING_AGAIN_LEVEL, grantLock, lockFacet, noteAskedAgain } from './lock-grant.ts';
import {
  addLifetime,
  extendLifetimes,
  LATE_REQUESTS_LEVEL,
  mayBeLate,
  type Sender,
} from './lock-lifetimes.ts';
import { releaseShare, shareLock, sharersOf, wakeAtNextLapse } from './lock-sharing.ts';
import {
  claimantOf,
  decodeClaim,
  encodeClaim,
  LOCK_WAITER_KIND,
  type LockClaim,
} from './lock-waiter.ts';

/**
 * The lock table: what LOCK procedures do with records of a keyspace that has a `lock` facet.
 * A lock is an ordinary record whose value is its owner, so a lock taken by a plain
 * SET NX is the same lock. Whatever deletes the record hands it over to the queue at the end of
 * the same transaction. All functions decide first, then write.
 */

/** Requests of one owner that may wait in its place at a time. */
export const REQUESTS_PER_PLACE_MAX = 16;

export interface AcquireRequest extends LockClaim {
  /** Opens the lease to hang the lock on instead of `lease`. Called only once it is decided that
   * the lock is granted, extended or queued for. */
  readonly openLease?: () => LeaseHandle;
  /** An owner that holds the lock already takes it once more and must release it as often. */
  readonly reentrant?: boolean;
  /** Takes a free name past its queue, where the option lock-barging allows it. */
  readonly unfair?: boolean;
  /** How to queue when it is held; left out: refuse. */
  readonly wait?: {
    /** Cluster time at which waiting ends; 0 never. */
    readonly deadline: ClusterTimeMs;
    /** Longest queue to join; Infinity has no bound of its own. */
    readonly queueMax: number;
  };
}

export type AcquireOutcome =
  | {
      readonly kind: 'granted';
      readonly token: Token;
      readonly record: LiveRecord;
      /** Acquisitions now held by this owner. */
      readonly holds: number;
    }
  | { readonly kind: 'held'; readonly record: LiveRecord | undefined }
  | { readonly kind: 'queued'; readonly waiter: Waiter }
  /** `ofOwner`: the owner's own place is full, not the queue. */
  | { readonly kind: 'queue-full'; readonly length: number; readonly ofOwner?: true }
  /** The record is of a kind that cannot be a lock. */
  | { readonly kind: 'wrong-type' };

/** Takes a lock: absent → granted; same owner → extended, token kept; held → refused, or
 * queued: in the place that the owner has already, or else in the last. */
export function acquireLock(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  request: AcquireRequest,
): AcquireOutcome {
  const facet = lockFacet(keyspace);
  const record = tx.get(keyspace, name);
  if (record === undefined) {
    if (mayTake(tx, keyspace, name, request.unfair === true, request.wait !== undefined)) {
      const grant = request.shared === true ? shareLock : grantLock;
      const granted = grant(tx, keyspace, name, leased(request), tx.origin)!;
      return { kind: 'granted', token: granted.token, record: granted, holds: 1 };
    }
  } else {
    const owner = facet.ownerOf(record.value);
    // Another library may keep the same bridged lock in another type.
    if (owner === undefined && !spotAtKey(tx, keyspace, name)) return { kind: 'wrong-type' };
    const sharers = sharersOf(tx, keyspace, name);
    if (sharers === undefined) {
      const isHeld = owner === request.owner && !isClosed(tx, keyspace, name);
      if (isHeld) return reacquire(tx, keyspace, name, record, leased(request));
    } else if (request.shared === true) {
      // Whoever waits for it alone is not passed by newcomers.
      const isIn = sharers.some((sharer) => sharer.owner === request.owner);
      const joined =
        isIn || mayTake(tx, keyspace, name, request.unfair === true)
          ? shareLock(tx, keyspace, name, request, tx.origin)
          : undefined;
      if (joined !== undefined) {
        noteAskedAgain(tx, keyspace, name);
        return { kind: 'granted', token: joined.token, record: joined, holds: 1 };
      }
    }
  }
  if (request.wait === undefined) return { kind: 'held', record };
  const { deadline, queueMax } = request.wait;
  const length = tx.waiterCount(keyspace, name);
  // Nobody can tell whether the connection that asked before is still there.
  const isKnown = tx.featureLevel >= ASKING_AGAIN_LEVEL;
  const former = isKnown ? tx.lockWaiter(keyspace, name, claimantOf(request)) : undefined;
  if (former === undefined && length >= queueMax) return { kind: 'queue-full', length };
  // Either request may be the one that was given up: both wait, and both are served.
  const joins = former !== undefined && request.sender !== undefined;
  if (joins && requestsOf(tx, keyspace, name, request) >= REQUESTS_PER_PLACE_MAX) {
    return { kind: 'queue-full', length, ofOwner: true };
  }
  const isShared = tx.lockNote(keyspace, name)?.sharers !== undefined;
  if (isShared && request.shared === true) noteAskedAgain(tx, keyspace, name);
  if (isShared && request.shared === true) wakeAtNextLapse(tx, keyspace, name);
  const args = encodeClaim(leased(request));
  const waiter =
    former === undefined || joins
      ? tx.enqueueWaiter(LOCK_WAITER_KIND, keyspace, [name], deadline, args)
      : tx.replaceWaiter(former.id, deadline, args);
  return { kind: 'queued', waiter };
}

function requestsOf(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  claim: LockClaim,
): number {
  let count = 0;
  const claimant = claimantOf(claim);
  for (let at = tx.lockWaiter(keyspace, name, claimant); at !== undefined; count++) {
    at = tx.lockWaiter(keyspace, name, claimant, at.id);
  }
  return count;
}

/** The request with its lease open: the first write of an acquisition. */
function leased(request: AcquireRequest): AcquireRequest {
  return request.openLease === undefined ? request : { ...request, lease: request.openLease() };
}

function reacquire(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  record: LiveRecord,
  request: AcquireRequest,
): AcquireOutcome {
  const isUnordered = mayBeLate(tx, keyspace, name, request.sender);
  const extended = isUnordered
    ? addLifetime(tx, keyspace, name, request.lease, request.ttlMs)
    : prolong(tx, keyspace, name, record, request.ttlMs, request.lease);
  const note = tx.lockNote(keyspace, name);
  const holds = (note?.holds ?? 1) + (request.reentrant === true ? 1 : 0);
  if (request.reentrant === true) {
    tx.setLockNote(keyspace, name, {
      ...(isUnordered && { lifetimes: [] }),
      ...note,
      token: record.token,
      acquiredAt: note?.acquiredAt ?? tx.time,
      acquiredWall: note?.acquiredWall ?? tx.wall,
      origin: note?.origin ?? tx.origin,
      meta: note?.meta ?? request.meta,
      holds,
    });
  } else noteAskedAgain(tx, keyspace, name);
  return { kind: 'granted', token: extended.token, record: extended, holds };
}

/** Moves deadline and lease, nothing else: the owner stays, so the token stays. */
function prolong(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  record: LiveRecord,
  ttlMs: number,
  lease: LeaseHandle,
): LiveRecord {
  const deadline = ttlMs === 0 ? 0 : tx.time + ttlMs;
  return tx.put(keyspace, name, record.value, { lease, deadline, token: 'keep', touch: false });
}

/**
 * Whether somebody outside of the queue may take a free name (option lock-barging). The hand-over
 * happens in the transaction that frees a lock, so a free name with a queue is seen only inside
 * that transaction (MULTI, a script).
 */
export function mayTake(
  reader: StateReader,
  keyspace: AnyKeyspace,
  name: ByteString,
  unfair = true,
  canQueue = false,
): boolean {
  const bridged = mayTakeBridged(reader, keyspace, name, { canQueue });
  if (bridged !== undefined) return bridged;
  if (reader.waiterCount(keyspace, name) === 0) return true;
  // Others may wait there for a list: they want no lock.
  const queue = reader.waiters(keyspace, name);
  if (!queue.some(({ kind }) => kind === LOCK_WAITER_KIND)) return true;
  return unfair && reader.option(LOCK_BARGING_OPTION) === 'yes';
}

export type ReleaseOutcome =
  | { readonly kind: 'released'; readonly token: Token }
  /** Re-entrant and still held by this owner. */
  | { readonly kind: 'still-held'; readonly holds: number }
  /** Free, held by another owner, under another token, or not a lock. */
  | { readonly kind: 'not-held' };

/** Frees a lock of `owner` (and under `token`, if given). The next in the queue gets it in this
 * transaction. Given `keep`, it gives back all acquisitions beyond that many instead of one, so
 * that a second copy of the request changes nothing. */
export function releaseLock(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  owner: ByteString,
  token?: Token,
  keep?: number,
): ReleaseOutcome {
  const record = heldBy(tx, keyspace, name, owner, token);
  if (record === undefined) return { kind: 'not-held' };
  const note = tx.lockNote(keyspace, name);
  const held = note?.holds ?? 1;
  const holds = keep ?? held - 1;
  if (holds >= held) return { kind: 'still-held', holds: held };
  if (note?.sharers !== undefined) {
    releaseShare(tx, keyspace, name, owner);
    return { kind: 'released', token: record.token };
  }
  if (note !== undefined && holds > 0) {
    // A lock record changed, so a revision is taken even though only the note is rewritten.
    tx.takeRevision();
    tx.setLockNote(keyspace, name, { ...note, holds });
    return { kind: 'still-held', holds };
  }
  tx.delete(keyspace, name);
  return { kind: 'released', token: record.token };
}

/** Sets a held lock's lifetime to `ttlMs` from now; a request that may be late only lengthens it.
 * False when it is not held so. */
export function extendLock(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  owner: ByteString,
  ttlMs: number,
  token?: Token,
  sender?: Sender,
): boolean {
  const record = heldBy(tx, keyspace, name, owner, token);
  if (record === undefined) return false;
  noteAskedAgain(tx, keyspace, name);
  if (sharersOf(tx, keyspace, name) !== undefined) {
    const claim = { owner, ttlMs, lease: record.lease, meta: EMPTY_BYTES, sender };
    return shareLock(tx, keyspace, name, claim, tx.origin) !== undefined;
  }
  if (mayBeLate(tx, keyspace, name, sender)) extendLifetimes(tx, keyspace, name, ttlMs);
  else prolong(tx, keyspace, name, record, ttlMs, record.lease);
  return true;
}

/** Takes a lock away from whoever holds it, or opens a closed one; given a delay, it is closed for
 * that long. Returns the token it was held under; 0 when it was free. */
export function forceLock(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  delayMs = 0,
): Token {
  const record = tx.get(keyspace, name);
  const facet = lockFacet(keyspace);
  if (record === undefined) return 0;
  // On a bridged key, a record of any type holds the lock.
  const isOtherType = facet.ownerOf(record.value) === undefined;
  if (isOtherType && !(hasStrictBindings(tx) && spotAtKey(tx, keyspace, name))) return 0;
  if (isOtherType || isMirrorKey(tx, keyspace, name)) tx.bridge?.evict(keyspace, name, delayMs);
  else if (delayMs === 0) tx.delete(keyspace, name);
  else closeLock(tx, keyspace, name, facet.valueOf(''), delayMs);
  return record.token;
}

/** Takes an owner's waiters out of a lock's queue. False when there were none. */
export function cancelLockWaiters(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  owner: ByteString,
): boolean {
  const mine = tx
    .waiters(keyspace, name)
    .filter(({ kind, args }) => kind === LOCK_WAITER_KIND && decodeClaim(args).owner === owner);
  // Newest first: a later request of an owner takes the id of an earlier one that leaves.
  for (const waiter of mine.reverse()) tx.removeWaiter(waiter.id);
  return mine.length > 0;
}

function heldBy(
  reader: StateReader,
  keyspace: AnyKeyspace,
  name: ByteString,
  owner: ByteString,
  token: Token | undefined,
): LiveRecord | undefined {
  const record = reader.get(keyspace, name);
  if (record === undefined || !isOwner(reader, keyspace, name, record, owner)) return undefined;
  return token === undefined || token === record.token ? record : undefined;
}

/** Whether a record is that owner's lock, or one that it shares. */
export function isOwner(
  reader: StateReader,
  keyspace: AnyKeyspace,
  name: ByteString,
  record: LiveRecord,
  owner: ByteString,
): boolean {
  const sharers = sharersOf(reader, keyspace, name);
  if (sharers !== undefined) return sharers.some((sharer) => sharer.owner === owner);
  return lockFacet(keyspace).ownerOf(record.value) === owner && !isClosed(reader, keyspace, name);
}

export interface LockInfo {
  readonly owner: ByteString;
  readonly token: Token;
  /** 0 when the lock was not taken through the lock table (a plain SET NX). */
  readonly acquiredAt: ClusterTimeMs;
  readonly acquiredWall: WallTimeMs;
  /** Cluster time at which it expires; 0 never. */
  readonly deadline: ClusterTimeMs;
  readonly lease: LeaseHandle;
  /** 0: its holder was lost, and it is closed until `deadline`. */
  readonly holds: number;
  readonly shared: boolean;
  readonly meta: Uint8Array;
  readonly queueLength: number;
}

/** Undefined when free or not a lock. */
export function lockInfo(
  reader: StateReader,
  keyspace: AnyKeyspace,
  name: ByteString,
): LockInfo | undefined {
  const record = reader.get(keyspace, name);
  if (record === undefined) return undefined;
  const owner = lockFacet(keyspace).ownerOf(record.value);
  if (owner === undefined) return undefined;
  const note = reader.lockNote(keyspace, name);
  return {
    owner,
    token: record.token,
    acquiredAt: note?.acquiredAt ?? 0,
    acquiredWall: note?.acquiredWall ?? 0,
    deadline: record.deadline,
    lease: record.lease,
    holds: note?.holds ?? 1,
    shared: note?.sharers !== undefined,
    meta: note?.meta ?? EMPTY_BYTES,
    queueLength: reader.waiterCount(keyspace, name),
  };
}

/** Lock waiters of a name, oldest first; of several requests in one place, the oldest. */
export function lockQueue(
  reader: StateReader,
  keyspace: AnyKeyspace,
  name: ByteString,
  limit?: number,
): readonly {
  readonly owner: ByteString;
  readonly meta: Uint8Array;
  readonly waiter: Waiter;
}[] {
  const waiters = reader.waiters(keyspace, name).filter(({ kind }) => kind === LOCK_WAITER_KIND);
  const sharesPlaces = reader.featureLevel >= LATE_REQUESTS_LEVEL;
  return waiters.slice(0, limit).flatMap((waiter) => {
    const claim = decodeClaim(waiter.args);
    if (sharesPlaces && reader.lockWaiter(keyspace, name, claimantOf(claim)) !== waiter) return [];
    return { owner: claim.owner, meta: claim.meta, waiter };
  });
}
