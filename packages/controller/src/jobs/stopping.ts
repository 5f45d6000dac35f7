// Work that was told to stop may hold the job's lock for a while. The libraries of 0.11.0 ignore
// that lock, so a key stays in the queue of theirs until the work has ended.
import { type ByteString, probe } from '@lockstep/model';
import { countOf, parse, textOf, update } from '../formats/json.ts';
import { type Folder, nameOf, PART } from '../formats/keys.ts';
import type { Keys, Stored, Write } from '../store.ts';

/** No instance has such an id. */
const NOBODY = '.stopping';

export interface Stopping {
  /** The key of the work's hold. */
  readonly lock: ByteString;
  readonly key: ByteString;
  readonly writes: readonly Write[];
}

/**
 * `withdrawn` is the order of work that this step has ended, with its hold. While such a library
 * waits, that order stays, because a new key would come after the library's.
 */
export function stoppingWork(
  keys: Keys,
  folder: Folder,
  orders: readonly Stored[],
  hasRival: boolean,
  withdrawn?: { readonly order: Stored; readonly lock: ByteString | undefined },
): Stopping | undefined {
  for (const order of withdrawn ? [withdrawn.order, ...orders] : orders) {
    const { due, attempt, ends } = parse(order.value) ?? {};
    const lock = order === withdrawn?.order ? withdrawn.lock : textOf(ends, Infinity);
    if (!lock?.startsWith(`${nameOf(folder)}/`) || keys.get(lock) === undefined) continue;
    if (hasRival) probe('old library waits for stopping work');
    const key = hasRival ? order.key : folder + PART.jobOrders + NOBODY;
    const value = { due: countOf(due), attempt: countOf(attempt), ends: lock };
    const writes = update(key, keys.get(key), value, order.lease);
    return { lock, key, writes };
  }
  return undefined;
}
