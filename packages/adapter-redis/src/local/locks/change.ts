// What a change of a key means for its lock. The history, the inspector's events and the pushes all
// ask here, and ask `lossOf` how a holder lost the lock.
import type { ByteString } from '@lockstep/model';
import type { AppliedTransaction, ChangeEvent, StateReader } from '@lockstep/state-machine';
import { decodeLockDetails, type LockDetails } from '../../state/lock-session.ts';
import { isClientLock } from '../../state/locks/recognize.ts';
import { ownerOf, type RedisRecord } from '../../state/value.ts';
import { lossOf, type Rows } from './removal.ts';

/** Whether the key was a lock, and not just a cache key with an expiry. */
export const wasLock = ({ previous, previousNote }: ChangeEvent): boolean =>
  previousNote !== undefined || isClientLock(previous as RedisRecord | undefined);

/** True for an extension, and for a holder that joins or leaves a shared lock. */
export const keepsToken = ({ record, previous }: ChangeEvent): boolean =>
  record?.token === previous?.token;

/** The owner that the change gave a new token, if the key may be a lock. */
export const newOwnerOf = (event: ChangeEvent): ByteString | undefined =>
  keepsToken(event) ? undefined : ownerOf(event.record as RedisRecord | undefined);

/** The connection that acquired the lock with LOCK, possibly after waiting. */
export function takerOf(state: StateReader, { keyspace, key }: ChangeEvent): LockDetails['client'] {
  const note = state.lockNote(keyspace, key);
  return note && decodeLockDetails(note.meta).client;
}

/** Whether a request that did not name the owner brought a lock's expiry forward. */
export function isShortened(
  rows: Rows,
  event: ChangeEvent,
  owner: ByteString,
  transaction: AppliedTransaction,
): boolean {
  const { deadline } = event.record!;
  if (deadline === 0 || deadline >= event.previous!.deadline || !wasLock(event)) return false;
  return (
    event.previousNote?.sharers === undefined &&
    lossOf(rows, transaction, event, owner) === 'overwrite'
  );
}
