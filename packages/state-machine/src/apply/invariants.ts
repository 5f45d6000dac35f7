import type { ByteString } from '@lockstep/model';
import { checkBridgedLock } from '../bridge/bridge-invariants.ts';
import { lockPlaceAt, parseQueueKey, QUEUE } from '../bridge/queue.ts';
import type { StateEvent, StateReader } from '../contract.ts';
import { checkLock } from '../lock/lock-invariants.ts';
import type { MachineRegistry } from '../store/registry.ts';

/** The costly invariants of the locks that a committed transaction has changed. */
export function checkChangedLocks(
  state: StateReader,
  registry: MachineRegistry,
  events: readonly StateEvent[],
): void {
  const bridged = new Set<ByteString | undefined>();
  for (const event of events) {
    if (event.kind !== 'change') continue;
    const { keyspace, key } = event;
    if (keyspace.lock !== undefined) checkLock(state, keyspace, key);
    const kind = registry.placeKind(keyspace.id);
    const location = kind?.form === 'queue' ? kind.locate(key, state)?.location : kind && key;
    if (location !== undefined) bridged.add(lockPlaceAt(state, keyspace, location)?.lock.name);
    else if (keyspace === QUEUE) bridged.add(parseQueueKey(key).name);
  }
  for (const name of bridged) {
    if (name !== undefined) checkBridgedLock(state, name, (id) => registry.placeKind(id));
  }
}
