import {
  type ByteString,
  type ClusterTimeMs,
  EMPTY_BYTES,
  invariant,
  type LeaseHandle,
  SINCE,
  type Token,
  type WallTimeMs,
} from '@lockstep/model';
import type { AnyKeyspace, LiveRecord, StateReader, Transaction, Waiter } from '../contract.ts';
import {
  claimantOf,
  decodeClaim,
  encodeClaim,
  LOCK_WAITER_KIND,
  type LockClaim,
  type Sender,
} from '../records/lock-claim.ts';
import { LOCK_BARGING_OPTION } from '../store/option-table.ts';
import { confirmKey, mark } from '../transaction/late/marks.ts';
import { closeLock, isClosed } from './closed-lock.ts';
import { grantLock, lockFacet, noteAskedAgain } from './lock-grant.ts';
import { addLifetime, extendLifetimes, mayBeLate } from './lock-lifetimes.ts';
import { releaseShare, shareLock, sharersOf, wakeAtNextLapse } from './lock-sharing.ts';

/**
 * The lock table: the LOCK operations on a keyspace that defines `lock`. A lock is an ordinary
 * record whose value is its owner, so a plain SET NX takes the same lock. When the record is
 * deleted, the queue is served in that transaction. Every function decides before it writes.
 */

/** Limit on one owner's waiting requests, which share one position in the queue. */
export const REQUESTS_PER_OWNER_MAX = 16;

export interface AcquireRequest extends LockClaim {
  /** Opens a lease to use instead of `lease`. Called only once it is certain that the request is
   * granted, extends the lock or is queued. */
  readonly openLease?: (() => LeaseHandle) | undefined;
  /** The current holder acquires the lock again, and must release it as many times. */
  readonly reentrant?: boolean;
  /** Takes a free lock ahead of its queue, if the option lock-barging allows it. */
  readonly unfair?: boolean;
  /** How to queue if the lock is held. If omitted, the request is refused. */
  readonly wait?:
    | {
        /** Cluster time at which waiting ends; 0 never. */
        readonly deadline: ClusterTimeMs;
        /** The request is refused if the queue is this long. Infinity means no limit. */
        readonly queueMax: number;
      }
    | undefined;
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
  /** `ofOwner`: the owner has reached `REQUESTS_PER_OWNER_MAX`. */
  | { readonly kind: 'queue-full'; readonly length: number; readonly ofOwner?: true }
  /** The record is of a kind that cannot be a lock. */
  | { readonly kind: 'wrong-type' };

/** Grants a free lock, and extends the owner's own lock under the same token. If another owner
 * holds it, the request is refused or queued. An owner that already waits keeps its position. */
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
      const granted = grant(tx, keyspace, name, leased(request), tx.origin);
      invariant(granted !== undefined, 'a free lock cannot be shared');
      return { kind: 'granted', token: granted.token, record: granted, holds: 1 };
    }
  } else {
    const owner = facet.ownerOf(record.value);
    // Another library may keep the same bridged lock in another type.
    if (owner === undefined && !tx.bridgeHead(keyspace, name)) return { kind: 'wrong-type' };
    const sharers = sharersOf(tx, keyspace, name);
    if (sharers === undefined) {
      const isHeld = owner === request.owner && !isClosed(tx, keyspace, name);
      if (isHeld) return reacquire(tx, keyspace, name, record, leased(request));
    } else if (request.shared === true) {
      // A new sharer may not overtake the queue, or exclusive waiters would starve.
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
  // The owner may already wait, on a connection that may or may not still be open.
  const isKnown = tx.featureLevel >= SINCE.repeatedAcquire;
  const former = isKnown ? tx.lockWaiter(keyspace, name, claimantOf(request)) : undefined;
  if (former === undefined && length >= queueMax) return { kind: 'queue-full', length };
  // The client may have abandoned either request, so both wait and both are served.
  const joins = former !== undefined && request.sender !== undefined;
  if (joins && requestsOf(tx, keyspace, name, request) >= REQUESTS_PER_OWNER_MAX) {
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

/** Opens the request's lease, if it has `openLease`. This is an acquisition's first write. */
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
  invariant(extended.token === record.token, 'a repeated acquisition changes the token');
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

/** Changes only the deadline and lease. The owner is the same, so the token stays. */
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
 * Whether a client outside the queue may take a free lock (option lock-barging). The queue is
 * served in the transaction that frees a lock, so a free lock with waiters is visible only inside
 * that transaction, as in MULTI or a script.
 */
export function mayTake(
  reader: StateReader,
  keyspace: AnyKeyspace,
  name: ByteString,
  unfair = true,
  canQueue = false,
): boolean {
  const head = reader.bridgeHead(keyspace, name);
  // A client that can queue leaves a turn to the pollers.
  if (head?.kind === 'turn') return !canQueue;
  // A holder whose record this transaction has deleted is still in the queue.
  if (head?.kind === 'holder') return head.isAlone;
  if (head !== undefined) return head.kind === 'none';
  if (reader.waiterCount(keyspace, name) === 0) return true;
  // Waiters of other kinds, such as BLPOP, do not compete for the lock.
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

/** Releases one hold of `owner`, under `token` if given. If that frees the lock, the next waiter
 * gets it in this transaction. With `keep`, it releases all holds above that number instead, so a
 * repeated request changes nothing. */
export function releaseLock(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  owner: ByteString,
  token?: Token,
  keep?: number,
): ReleaseOutcome {
  const record = heldBy(tx, keyspace, name, owner, token);
  if (tx.get(keyspace, name) === undefined) confirmKey(tx, keyspace, name);
  if (record === undefined) return { kind: 'not-held' };
  tx.late?.checked(name);
  const note = tx.lockNote(keyspace, name);
  const held = note?.holds ?? 1;
  const holds = keep ?? held - 1;
  if (holds >= held) {
    confirmKey(tx, keyspace, name);
    return { kind: 'still-held', holds: held };
  }
  if (note?.sharers !== undefined) {
    const hadShare = releaseShare(tx, keyspace, name, owner);
    invariant(hadShare, 'a holder of a shared lock has no share');
    return { kind: 'released', token: record.token };
  }
  if (note !== undefined && holds > 0) {
    // A lock record changed, so a revision is taken even though only the note is rewritten.
    tx.takeRevision();
    mark(tx, { keyspace, key: name, effect: 'noted' });
    tx.setLockNote(keyspace, name, { ...note, holds });
    return { kind: 'still-held', holds };
  }
  tx.delete(keyspace, name);
  return { kind: 'released', token: record.token };
}

/** Sets a lock's lifetime to `ttlMs` from now. A request that may be late can only lengthen it.
 * Returns false unless `owner` holds the lock, under `token` if given. */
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

/** Takes a lock from its holder, or opens a closed lock. With `delayMs`, the lock stays closed for
 * that long. Returns the lock's token, or 0 if it was free. */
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
  const head = tx.bridgeHead(keyspace, name);
  if (isOtherType && !(head && tx.bridge.isStrict)) return 0;
  if (isOtherType || head?.kind === 'elsewhere') tx.bridge.evict(keyspace, name, delayMs);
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
  // Newest first, because an owner's later request inherits the id of a removed earlier one.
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
  /** 0 means that the holder was lost, and the lock is closed until `deadline`. */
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

/** A lock's waiters, oldest first. Of requests that share a position, only the oldest is listed. */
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
  const sharesPositions = reader.featureLevel >= SINCE.lockLifetimes;
  return waiters.slice(0, limit).flatMap((waiter) => {
    const claim = decodeClaim(waiter.args);
    if (sharesPositions && reader.lockWaiter(keyspace, name, claimantOf(claim)) !== waiter)
      return [];
    return { owner: claim.owner, meta: claim.meta, waiter };
  });
}
