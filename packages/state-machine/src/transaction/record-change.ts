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

/**
 * Commits a change to the size accounting, the state hash, the checkpoint and the history. Without
 * history, only a record's last change in a transaction is encoded.
 */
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
  if (record !== undefined) generation.liveBytes += recordBytes(slot, record);
  if (isLast) commitSlot(store, slot, previous === undefined);
}

/** What a record counts against the quota, in a keyspace without history. */
export function recordBytes({ generation, key }: Slot, { value }: LiveRecord): number {
  return RECORD_OVERHEAD_BYTES + key.length + generation.table.definition.codec.sizeBytes(value);
}

function commitSlot(store: Store, slot: Slot, isNew: boolean): void {
  const { generation, record, key } = slot;
  const { codec } = generation.table.definition;
  const { checkpoint } = store;
  generation.sum.subtract(slot.a, slot.b);
  if (record === undefined) {
    slot.a = 0;
    slot.b = 0;
    checkpoint.setRecord(generation.prefix, key, undefined);
    return;
  }
  encodeRecord(checkpoint.begin(), codec, record);
  const bytes = checkpoint.seal(slot.table, key);
  setSlotHash(slot, checkpoint.hasher.a, checkpoint.hasher.b);
  countWork(bytes.length * WORK.byte);
  checkpoint.setRecord(generation.prefix, key, bytes, isNew);
}

/** Sets a slot's hash and adds it to the sum. The old hash must already be subtracted. */
export function setSlotHash(slot: Slot, a: number, b: number): void {
  slot.a = a;
  slot.b = b;
  slot.generation.sum.add(a, b);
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
  generation.sum.subtract(slot.a, slot.b);
  slot.a = 0;
  slot.b = 0;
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
  if (record !== undefined) setSlotHash(slot, checkpoint.hasher.a, checkpoint.hasher.b);
  checkpoint.set(history.checkpointKey(row, sub), bytes);
  if (record !== undefined) versions.shrink(record);
}
