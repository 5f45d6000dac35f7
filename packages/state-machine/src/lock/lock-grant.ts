import { type ByteString, InvariantError, type MemberId, SINCE } from '@lockstep/model';
import type { AnyKeyspace, LiveRecord, Transaction } from '../contract.ts';
import type { LockClaim } from '../records/lock-claim.ts';

export function lockFacet(keyspace: AnyKeyspace): NonNullable<AnyKeyspace['lock']> {
  if (keyspace.lock === undefined)
    throw new InvariantError(`keyspace ${keyspace.name} holds no locks`);
  return keyspace.lock;
}

/** Creates the record of a free lock and its note. The only place where the lock table grants. */
export function grantLock(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  claim: LockClaim,
  origin: MemberId,
): LiveRecord {
  if (claim.joint !== undefined) tx.joint.enqueue(keyspace, name, claim.joint);
  const record = tx.put(keyspace, name, lockFacet(keyspace).valueOf(claim.owner), {
    lease: claim.lease,
    deadline: claim.ttlMs === 0 ? 0 : tx.time + claim.ttlMs,
  });
  tx.setLockNote(keyspace, name, {
    token: record.token,
    acquiredAt: tx.time,
    acquiredWall: tx.wall,
    origin,
    holds: 1,
    meta: claim.meta,
  });
  return record;
}

/** On a shared lock any owner's request counts: an ended share can return under the same token. */
export function noteAskedAgain(tx: Transaction, keyspace: AnyKeyspace, name: ByteString): void {
  const note = tx.lockNote(keyspace, name);
  if (note === undefined || note.askedAgain || tx.featureLevel < SINCE.repeatedAcquire) return;
  tx.setLockNote(keyspace, name, { ...note, askedAgain: true });
}
