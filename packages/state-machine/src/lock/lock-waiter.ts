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

/** What a contender asks for; kept with its waiter until it is served. */
export interface LockClaim {
  readonly owner: ByteString;
  /** Lifetime from the grant on; 0 never expires. */
  readonly ttlMs: number;
  /** Lease the lock hangs on, of a SESSION lock; 0 none. */
  readonly lease: LeaseHandle;
  readonly meta: Uint8Array;
  /** Others may hold it as well, if they ask for it so. */
  readonly shared?: boolean;
  /** Given when requests can arrive late; not kept with a waiter. Needs feature level 3. */
  readonly sender?: Sender | undefined;
}

/** Result of a served lock waiter. */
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

/** Who has one place in a queue: an owner, apart for sharing and for having the lock alone. */
export function claimantOf({ owner, shared }: LockClaim): string {
  return (shared === true ? 's' : 'x') + owner;
}

/** Name of the waiters that the lock table queues. */
export const LOCK_WAITER_KIND = 'lock';

/** Hands a lock over to the head of its queue, in the transaction that freed it. */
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
