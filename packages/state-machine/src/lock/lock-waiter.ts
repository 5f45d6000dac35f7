import {
  BinaryReader,
  BinaryWriter,
  type ByteString,
  copyBytes,
  type LeaseHandle,
  type Token,
} from '@lockstep/model';
import { isMirrorKey, mayTakeBridged } from '../bridge/queue.ts';
import { type Transaction, WAITER_CANCELLED, type Waiter, type WaiterKind } from '../contract.ts';
import { isClosed } from './closed-lock.ts';
import { grantLock, lockFacet, noteAskedAgain } from './lock-grant.ts';
import { addLifetime, LATE_REQUESTS_LEVEL, type Sender } from './lock-lifetimes.ts';
import { shareLock, sharersOf, wakeAtNextLapse } from './lock-sharing.ts';

/** A request for a lock. It is stored with its waiter until the waiter is served. */
export interface LockClaim {
  readonly owner: ByteString;
  /** The lifetime from the grant; 0 means no expiry. */
  readonly ttlMs: number;
  /** The lease of a SESSION lock, or 0. */
  readonly lease: LeaseHandle;
  readonly meta: Uint8Array;
  /** Other owners that also request a shared lock may hold it at the same time. */
  readonly shared?: boolean;
  /** Given when requests can arrive late; not kept with a waiter. Needs feature level 3. */
  readonly sender?: Sender | undefined;
}

export interface LockGrant {
  readonly token: Token;
}

export function encodeClaim(claim: LockClaim): Uint8Array {
  const writer = new BinaryWriter(64);
  writer.byteString(claim.owner).f64(claim.ttlMs).varint(claim.lease).bytes(claim.meta);
  // Feature level 2: shared locks.
  if (claim.shared === true) writer.u8(1);
  return writer.take();
}

export function decodeClaim(args: Uint8Array): LockClaim {
  const reader = new BinaryReader(args);
  const claim = {
    owner: reader.byteString(),
    ttlMs: reader.f64(),
    lease: reader.varint(),
    meta: copyBytes(reader.bytes()),
  };
  return reader.remaining === 0 ? claim : { ...claim, shared: true };
}

/** Identifies a position in a queue. An owner's shared and exclusive requests queue separately. */
export function claimantOf({ owner, shared }: LockClaim): string {
  return (shared === true ? 's' : 'x') + owner;
}

export const LOCK_WAITER_KIND = 'lock';

/** Grants a lock to the head of its queue, in the transaction that freed it. */
export const LOCK_WAITER: WaiterKind = {
  name: LOCK_WAITER_KIND,
  strict: true,
  serve(tx: Transaction, waiter: Waiter): LockGrant | typeof WAITER_CANCELLED | undefined {
    const { keyspace } = waiter;
    const name = waiter.keys[0]!;
    const claim = decodeClaim(waiter.args);
    if (claim.lease !== 0 && tx.lease(claim.lease) === undefined) return WAITER_CANCELLED;
    if (isMirrorKey(tx, keyspace, name)) return undefined;
    if (claim.shared === true) return serveShare(tx, waiter, claim);
    if (tx.featureLevel >= LATE_REQUESTS_LEVEL && holdsAlone(tx, waiter, claim.owner)) {
      const { token } = addLifetime(tx, keyspace, name, claim.lease, claim.ttlMs);
      noteAskedAgain(tx, keyspace, name);
      return { token };
    }
    if (tx.get(keyspace, name) !== undefined) return undefined;
    if (mayTakeBridged(tx, keyspace, name, { claimant: claimantOf(claim) }) === false)
      return undefined;
    return { token: grantLock(tx, keyspace, name, claim, waiter.origin).token };
  },
};

function serveShare(tx: Transaction, waiter: Waiter, claim: LockClaim): LockGrant | undefined {
  const { keyspace, origin } = waiter;
  const name = waiter.keys[0]!;
  const sender = tx.featureLevel >= LATE_REQUESTS_LEVEL ? 'other' : undefined;
  const isRepeat = sender && sharersOf(tx, keyspace, name)?.some((s) => s.owner === claim.owner);
  const record = shareLock(tx, keyspace, name, { ...claim, sender }, origin);
  if (record === undefined) wakeAtNextLapse(tx, keyspace, name);
  else if (isRepeat) noteAskedAgain(tx, keyspace, name);
  return record && { token: record.token };
}

/** Whether the owner has the lock already, through another of its requests. */
function holdsAlone(tx: Transaction, { keyspace, keys }: Waiter, owner: ByteString): boolean {
  const name = keys[0]!;
  const record = tx.get(keyspace, name);
  if (record === undefined || lockFacet(keyspace).ownerOf(record.value) !== owner) return false;
  return !isClosed(tx, keyspace, name) && tx.lockNote(keyspace, name)?.sharers === undefined;
}
