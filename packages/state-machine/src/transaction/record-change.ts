import type { ByteString, Revision } from '@lockstep/model';
import { countWork, WORK } from '@lockstep/model';
import type { AnyKeyspace, ChangeEvent, LiveRecord, LockNote } from '../contract.ts';
import type { HistoryTable } from '../records/history.ts';
import { recordMemory } from '../records/memory-cost.ts';
import { encodeRecord, RECORD_OVERHEAD_BYTES } from '../records/record.ts';
import type { Slot, VersionedSlot } from '../records/slot.ts';
import type { Store } from '../store/store.ts';

/** A change of a record: the event that subscribers see, and what commit and undo need. */
export class RecordChange implements ChangeEvent {
  readonly kind = 'change';
  readonly keyspace: AnyKeyspace;
  readonly key: ByteString;
  readonly revision: Revision;
  readonly sub: number;
  readonly record: LiveRecord | undefined;
  readonly previous: LiveRecord | undefined;
  previousNote: LockNote | undefined = undefined;
  readonly slot: Slot;

  constructor(
    slot: Slot,
    revision: Revision,
    sub: number,
    record: LiveRecord | undefined,
    previous: LiveRecord | undefined,
  ) {
    this.keyspace = slot.generation.table.definition;
    this.key = slot.key;
    this.revision = revision;
    this.sub = sub;
    this.record = record;
    this.previous = previous;
    this.slot = slot;
  }
}

/** Commits a change to the size accounting, the checkpoint and the history. */
export function commitChange(store: Store, change: RecordChange): void {
  const { slot, record, previous } = change;
  const { generation } = slot;
  const { table } = generation;
  const isLast = record === slot.record;
  if (isLast) countWork(WORK.change);
  table.lastRevision = change.revision;
  generation.memoryBytes -= recordMemory(change.keyspace, slot.key, previous);
  const memory = recordMemory(change.keyspace, slot.key, record);
  generation.memoryBytes += memory;
  store.uncheckedBytes += memory;
  store.changesInEntry++;
  if (table.history !== undefined) {
    commitVersion(store, table.history, change);
    return;
  }
  if (previous !== undefined) generation.liveBytes -= recordBytes(slot, previous);
  const bytes = record === undefined ? 0 : recordBytes(slot, record);
  generation.liveBytes += bytes;
  if (!isLast) return;
  countWork(bytes * WORK.byte);
  store.unwritten.noteRecord(slot, record, bytes || RECORD_OVERHEAD_BYTES + slot.key.length);
}

/** What a record counts against the quota, in a keyspace without history. */
export function recordBytes({ generation, key }: Slot, { value }: LiveRecord): number {
  return RECORD_OVERHEAD_BYTES + key.length + generation.table.definition.codec.sizeBytes(value);
}

const TOMBSTONE = 0;
const LIVE = 1;

/**
 * The newest version's row is also the live record, so a value is written only once. The state hash
 * includes a row only while it is the newest version and not a tombstone.
 */
function commitVersion(store: Store, history: HistoryTable, change: RecordChange): void {
  const { slot, record, key, revision } = change;
  const { generation } = slot;
  const { codec } = generation.table.definition;
  const { checkpoint } = store;
  const versions = slot as VersionedSlot;
  let { sub } = change;
  let row = revision;
  generation.sum.remove(slot);
  let size = RECORD_OVERHEAD_BYTES + key.length;
  if (record !== undefined) size += codec.sizeBytes(record.value);
  if (record !== undefined && record.modRevision !== revision) {
    // Only the lease or deadline changed, so overwrite the newest version's row.
    const newest = versions.count - 1;
    row = versions.revision(newest);
    sub = versions.sub(newest);
    size = versions.sizeBytes(newest);
  } else {
    history.append(versions, row, sub, record !== undefined, size);
    generation.liveBytes += size;
  }
  const writer = checkpoint.begin();
  writer
    .byteString(key)
    .u8(record === undefined ? TOMBSTONE : LIVE)
    .varint(size);
  if (record !== undefined) encodeRecord(writer, codec, record);
  const bytes = checkpoint.seal(slot.table, key);
  if (record !== undefined) generation.sum.put(slot, checkpoint.hasher);
  checkpoint.set('', history.checkpointKey(row, sub), bytes);
  if (record !== undefined) versions.shrink(record);
}
