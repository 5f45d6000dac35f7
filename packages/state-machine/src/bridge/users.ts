// Tracks which places have clients, since removing a bridge frees the lock at every place.
import type { ByteString } from '@lockstep/model';
import type { StateReader } from '../contract.ts';
import { savesSpace } from '../store/tight-space.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import type { BridgedLock, LockPlace } from './bindings.ts';
import { contendersOf, POLLERS, Role, ticketKey } from './queue.ts';
import { kindOf, TURN_MS_OPTION } from './queue-writes.ts';

/** A poller that is slower than a turn is not always in the queue. */
const REMEMBERED_TURNS = 60;

/** How long a place counts as in use after a refused attempt. */
export const useLastsMs = (reader: StateReader): number =>
  REMEMBERED_TURNS * reader.option(TURN_MS_OPTION);

const useKey = ({ lock, place }: LockPlace): ByteString =>
  ticketKey(lock.name, { place, role: Role.Record, key: '' });

/** For how much longer the place counts as in use; 0 if it does not. */
export function useLeftMs(reader: StateReader, lockPlace: LockPlace): number {
  return Math.max(0, (reader.get(POLLERS, useKey(lockPlace))?.deadline ?? 0) - reader.time);
}

export function noteUse(tx: MachineTransaction, lockPlace: LockPlace): void {
  if (!savesSpace(tx.store))
    tx.put(POLLERS, useKey(lockPlace), true, { deadline: tx.time + useLastsMs(tx) });
}

/** The names of the places that hold, wait for or poll the lock, one for each place. */
export function placesInUse(tx: MachineTransaction, lock: BridgedLock): string[] {
  const queued = new Set(contendersOf(tx, lock.name).map(({ place }) => place));
  return lock.places.flatMap(({ location }, place) => {
    const kind = kindOf(tx, lock, place);
    if (queued.has(place)) return kind.name;
    if (kind.form !== 'key') return [];
    // A full store notes no pollers.
    const isPolled = savesSpace(tx.store) || useLeftMs(tx, { lock, place }) > 0;
    return isPolled || kind.isAwaited?.(tx, location) ? kind.name : [];
  });
}
