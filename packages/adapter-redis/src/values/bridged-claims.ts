import type { ByteString } from '@lockstep/model';
import { isMirrorKey, lockPlaceAt } from '@lockstep/state-machine';
import type { Execution } from '../state/command.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { placeName } from '../state/locks/bridge.ts';
import { Unserved } from '../state/locks/unserved-claims.ts';

/** Undoes the client's whole transaction if `bridged` is a bridged key under the strict rules. */
export function refuseIfBridged(
  { tx, db: selected }: Execution,
  bridged: ByteString,
  cause: string,
  key = bridged,
  db = selected,
): void {
  const binding = tx && lockPlaceAt(tx, keyspaceOf(db), bridged);
  if (binding)
    tx.bridge.rejectIfStrict({ lock: binding.lock.name, place: placeName(db), key, cause });
}

/** ShedLock's values are `ADDED:TIME@HOST`, since version 6 with a colon and an id after that. */
const shedLockHost = (text: ByteString): ByteString | undefined =>
  /^ADDED:[^@]{1,40}@([^:]{0,255})/.exec(text)?.[1];

/** A write that requires a held key comes from the holder, so its new value keeps the ticket. */
export function renewIfBridged(execution: Execution, key: ByteString, text: ByteString): void {
  const { tx, db } = execution;
  if (!tx?.bridge.isStrict || isMirrorKey(tx, keyspaceOf(db), key)) return;
  const value = execution.get(key)?.value;
  if (value === undefined) return;
  // ShedLock does not compare values, so a client that lost its lock would overwrite the next.
  const [host, holder] = [text, value.kind === 'string' ? value.text : ''].map(shedLockHost);
  if (host !== undefined && host !== holder) refuseIfBridged(execution, key, Unserved.OtherHolder);
  if (value.kind === 'string') tx.bridge.renews(keyspaceOf(db), key);
}
