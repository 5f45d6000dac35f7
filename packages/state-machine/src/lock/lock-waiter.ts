import type { ByteString, Token } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { type Transaction, WAITER_CANCELLED, type Waiter, type WaiterKind } from '../contract.ts';
import {
  claimantOf,
  decodeClaim,
  LOCK_WAITER_KIND,
  type LockClaim,
} from '../records/lock-claim.ts';
import { isClosed } from './closed-lock.ts';
import { grantLock, lockFacet, noteAskedAgain } from './lock-grant.ts';
import { addLifetime } from './lock-lifetimes.ts';
import { shareLock, sharersOf, wakeAtNextLapse } from './lock-sharing.ts';

export interface LockGrant {
  readonly token: Token;
}

/** Grants a lock to the head of its queue, in the transaction that freed it. */
export const LOCK_WAITER: WaiterKind = {
  name: LOCK_WAITER_KIND,
  strict: true,
  serve(tx: Transaction, waiter: Waiter): LockGrant | typeof WAITER_CANCELLED | undefined {
    const { keyspace } = waiter;
    const name = waiter.keys[0]!;
    const claim = decodeClaim(waiter.args);
    if (claim.lease !== 0 && tx.lease(claim.lease) === undefined) return WAITER_CANCELLED;
    if (claim.joint && !tx.joint.isPossible(keyspace, name, claim.joint)) return WAITER_CANCELLED;
    const head = tx.bridgeHead(keyspace, name);
    if (head?.kind === 'elsewhere') return undefined;
    if (claim.shared === true) return serveShare(tx, waiter, claim);
    if (tx.featureLevel >= SINCE.lockLifetimes && holdsAlone(tx, waiter, claim.owner)) {
      const { token } = addLifetime(tx, keyspace, name, claim.lease, claim.ttlMs);
      noteAskedAgain(tx, keyspace, name);
      return { token };
    }
    if (tx.get(keyspace, name) !== undefined) return undefined;
    const isNext = !head || (head.kind === 'waiter' && head.claimant === claimantOf(claim));
    if (!isNext) return undefined;
    return { token: grantLock(tx, keyspace, name, claim, waiter.origin).token };
  },
};

function serveShare(tx: Transaction, waiter: Waiter, claim: LockClaim): LockGrant | undefined {
  const { keyspace, origin } = waiter;
  const name = waiter.keys[0]!;
  const sender = tx.featureLevel >= SINCE.lockLifetimes ? 'other' : undefined;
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
