import type { AnyKeyspace } from '../contract.ts';
import { MEMORY_COST, recordMemory } from '../records/memory-cost.ts';
import type { Store } from '../store/store.ts';
import type { MachineTransaction } from './transaction.ts';

/** A procedure throws it to have its transaction undone, with the outcome `no-space`. */
export class OutOfSpace extends Error {
  override name = 'OutOfSpace';
}

/** A counter that gains a digit, or an owner with a longer name, is not new data. */
const SLACK_BYTES = 32;
/** Sessions, authentication tokens, scripts and waiters may exceed the limit by this fraction,
 * because a client must be able to connect in order to delete. */
const BOOKKEEPING_RESERVE = 0.05;
/** The same for releases and renewals, which can leave a marker or cache their script. */
const RELEASE_RESERVE = 0.1;

/**
 * Whether a transaction may commit although the store is full. Only its effect counts, so no
 * command can add data unnoticed and no command that frees space is refused. `memoryBefore` is
 * `Store.memoryBytes` from before the transaction.
 */
export function fitsWhenFull(tx: MachineTransaction, memoryBefore: number): boolean {
  const { store } = tx;
  // Leases, waiters, notes and fences are counted at once, records only at commit.
  let growth = store.memoryBytes - memoryBefore;
  let dataGrowth = 0;
  let changesData = false;
  let deletesKey = false;
  for (const { keyspace, key, record, previous } of tx.changes()) {
    let bytes = recordMemory(keyspace, key, record) - recordMemory(keyspace, key, previous);
    if (keyspace.history && record !== undefined) bytes += MEMORY_COST.version;
    growth += bytes;
    if (!holdsData(keyspace)) continue;
    dataGrowth += bytes;
    changesData = true;
    if (keyspace.unnumbered !== true && record === undefined) deletesKey = true;
  }
  if (growth <= 0) return true;
  if (dataGrowth > SLACK_BYTES && !deletesKey) return false;
  const releases = deletesKey || (changesData && dataGrowth <= 0);
  const reserve = releases ? RELEASE_RESERVE : BOOKKEEPING_RESERVE;
  const limit = store.memoryLimitBytes;
  if (limit === 0 || memoryBefore + growth <= limit * (1 + reserve)) return true;
  // Data can be far beyond the limit, after a member has restarted with less memory.
  return dataGrowth <= 0 && bookkeepingBytes(store) + growth <= limit * 2 * reserve;
}

/** Memory of all but users' data: leases, waiters, fences, scripts, users and their tokens. */
function bookkeepingBytes(store: Store): number {
  let bytes = store.memoryBytes - store.noteBytes;
  for (const { definition, generation, history, notes } of store.tables) {
    if (!holdsData(definition)) continue;
    bytes -= generation.memoryBytes + (history?.memoryBytes ?? 0);
    bytes -= notes.size * MEMORY_COST.lockNote;
  }
  return bytes;
}

const holdsData = ({ unnumbered, holdsElements }: AnyKeyspace): boolean =>
  unnumbered !== true || holdsElements === true;
