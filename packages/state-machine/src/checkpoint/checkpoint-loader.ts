import {
  BinaryReader,
  type ByteString,
  byteStringFrom,
  InvariantError,
  invariant,
  quotedKey,
  runWhole,
  type Sliced,
  toByteString,
  UnknownFormatError,
} from '@lockstep/model';
import type { LiveRecord } from '../contract.ts';
import { CHECK_BYTES, RowWriter, type SystemRow, Table } from '../records/checkpoint-rows.ts';
import { Generation, type KeyspaceTable } from '../records/keyspace.ts';
import { decodeLockNote, LockNoteRow, noteBytes } from '../records/lock-note.ts';
import { recordMemory } from '../records/memory-cost.ts';
import { decodeRecord } from '../records/record.ts';
import { Slot, VersionedSlot } from '../records/slot.ts';
import { hashText } from '../records/state-hash.ts';
import { decodeWaiter } from '../records/wait-queue.ts';
import { decodeDuplicate } from '../store/duplicate-table.ts';
import { FenceRow } from '../store/fence-table.ts';
import { decodeLease } from '../store/lease-table.ts';
import { decodeMember } from '../store/member-table.ts';
import { CHECKPOINT_FORMAT, MetaRow } from '../store/meta-row.ts';
import { decodeOption } from '../store/option-table.ts';
import { decodeRemoved } from '../store/removed-table.ts';
import type { Store } from '../store/store.ts';
import { recordBytes } from '../transaction/record-change.ts';
import { inKeyOrder } from './key-order.ts';

/** The keyspace and generation numbers before a record's key. */
const PREFIX_BYTES = 6;
/** The keyspace number, revision and sub-revision. */
const VERSION_KEY_BYTES = 14;
const ATTACHED_PER_STEP = 1024;

/** Verifies the checksum of a row of any table. */
export function checkRow(store: Store, keyBytes: Uint8Array, value: Uint8Array): void {
  const text = toByteString(keyBytes);
  invariant(text.length >= 2, () => `checkpoint key of ${text.length} bytes`);
  const table = text.charCodeAt(0) * 256 + text.charCodeAt(1);
  const space = store.tableById(table);
  const key =
    space?.history === undefined
      ? // Skip the table and generation numbers.
        text.slice(space === undefined ? 2 : 6)
      : new BinaryReader(value, CHECK_BYTES).byteString();
  store.checkpoint.open(table, key, value);
}

function describeRow(store: Store, keyBytes: Uint8Array, value: Uint8Array): string {
  const table = numberAt(keyBytes, 0, 2);
  const space = store.tableById(table);
  if (space === undefined) {
    const name = Object.entries(Table).find(([, id]) => id === table)?.[0] ?? table;
    return `table ${name}, key ${quotedKey(toByteString(keyBytes.subarray(2)))}`;
  }
  const keyspace = `keyspace ${space.definition.name}`;
  if (space.history === undefined) {
    return `${keyspace}, key ${quotedKey(toByteString(keyBytes.subarray(PREFIX_BYTES)))}`;
  }
  const version = `${keyspace}, revision ${numberAt(keyBytes, 2, 10)}`;
  try {
    return `${version}, key ${quotedKey(new BinaryReader(value, CHECK_BYTES).byteString())}`;
  } catch {
    return version;
  }
}

/**
 * Rebuilds a store from checkpoint rows in key order. The meta and system tables have the lowest
 * numbers, so a record's generation, lease and compaction progress are loaded before the record.
 */
export class CheckpointLoader {
  readonly #store: Store;
  /** Keys of cleared generations that were not fully freed, by prefix. */
  readonly #stale = new Map<ByteString, ByteString[]>();
  /** The slots of ordered keyspaces, whose trees are built at the end. */
  readonly #unordered = new Map<KeyspaceTable, Slot[]>();
  /** Slots with history to attach at the end, because an old version's lease may have ended. */
  readonly #unattached = new Set<Slot>();
  #meta = false;

  constructor(store: Store) {
    this.#store = store;
    store.forgetBootstrap();
  }

  row(keyBytes: Uint8Array, value: Uint8Array): void {
    try {
      this.#row(keyBytes, value);
    } catch (error) {
      // The class stays, because it tells damage from a newer format.
      (error as Error).message += ` (${describeRow(this.#store, keyBytes, value)})`;
      throw error;
    }
  }

  #row(keyBytes: Uint8Array, value: Uint8Array): void {
    invariant(keyBytes.length >= 2, () => `checkpoint key of ${keyBytes.length} bytes`);
    const table = keyBytes[0]! * 256 + keyBytes[1]!;
    if (table >= Table.FirstKeyspace || this.#store.tableById(table) !== undefined) {
      this.#keyspaceRow(table, keyBytes, value);
      return;
    }
    const key = byteStringFrom(keyBytes, 2);
    this.#systemRow(table, key, this.#store.checkpoint.open(table, key, value));
  }

  #systemRow(table: number, key: ByteString, reader: BinaryReader): void {
    const { checkpoint } = this.#store;
    if (table === Table.Meta) {
      this.#meta = true;
      decodeMeta(this.#store.meta, reader);
      this.#store.checkFeatureLevel(this.#store.meta.featureLevel);
      this.#store.meta.a = checkpoint.hasher.a;
      this.#store.meta.b = checkpoint.hasher.b;
      return;
    }
    invariant(this.#meta, 'checkpoint has no meta row');
    checkpoint.systemSum.put(this.#addSystemRow(table, key, reader), checkpoint.hasher);
  }

  #addSystemRow(table: number, key: ByteString, reader: BinaryReader): SystemRow {
    const store = this.#store;
    switch (table) {
      case Table.Keyspaces:
        return decodeKeyspaceRow(store, key, reader);
      case Table.Options: {
        const row = decodeOption(key, reader);
        store.options.set(row.name, row);
        return row;
      }
      case Table.Members: {
        const row = decodeMember(numberOf(key), reader);
        store.members.set(row.id, row);
        return row;
      }
      case Table.Duplicates: {
        const row = decodeDuplicate(numberOf(key), reader);
        store.duplicates.rows.set(row.member, row);
        return row;
      }
      case Table.Leases: {
        const lease = decodeLease(numberOf(key), reader);
        store.leases.add(lease);
        return lease;
      }
      case Table.LeaseDeadlines: {
        const lease = store.leases.get(numberOf(key));
        invariant(lease !== undefined, () => `deadline of unknown lease ${numberOf(key)}`);
        store.setLeaseDeadline(lease, reader.f64());
        return lease.deadlineRow;
      }
      case Table.Waiters: {
        const waiter = decodeWaiter(numberOf(key), reader, (id) => this.#space(id));
        store.queues.add(waiter);
        store.setWaiterDeadline(waiter, waiter.deadline);
        return waiter;
      }
      case Table.LockNotes: {
        const space = this.#space(key.charCodeAt(0) * 256 + key.charCodeAt(1));
        const row = new LockNoteRow(space, key.slice(2), decodeLockNote(reader));
        space.notes.set(row.key, row);
        store.setNoteDeadline(row, row.note.wakeAt);
        store.noteBytes += noteBytes(row);
        return row;
      }
      case Table.Fences: {
        const row = new FenceRow(key, reader.f64());
        store.fences.add(row);
        return row;
      }
      case Table.RemovedMembers: {
        const row = decodeRemoved(numberOf(key), reader);
        store.removed.set(row.id, row);
        return row;
      }
      default:
        throw new UnknownFormatError(`checkpoint table ${table} is unknown`);
    }
  }

  #space(id: number): KeyspaceTable {
    const space = this.#store.tableById(id);
    invariant(space !== undefined, () => `keyspace ${id} of the checkpoint is unknown here`);
    return this.#store.use(space);
  }

  #keyspaceRow(table: number, keyBytes: Uint8Array, value: Uint8Array): void {
    const space = this.#space(table);
    if (space.history !== undefined) {
      this.#version(space, keyBytes, value);
      return;
    }
    const { generation } = space;
    // Build a new string: a slice would keep the whole longer string in memory.
    const name = byteStringFrom(keyBytes, PREFIX_BYTES);
    if (!startsWith(keyBytes, generation.prefix)) {
      const prefix = toByteString(keyBytes.subarray(0, PREFIX_BYTES));
      const keys = this.#stale.get(prefix);
      if (keys === undefined) this.#stale.set(prefix, [name]);
      else keys.push(name);
      return;
    }
    const { checkpoint } = this.#store;
    const reader = checkpoint.open(table, name, value);
    const slot = this.#add(space, new Slot(name, generation));
    generation.sum.put(slot, checkpoint.hasher);
    slot.record = decodeRecord(reader, space.definition.codec);
    generation.liveBytes += recordBytes(slot, slot.record);
    generation.memoryBytes += recordMemory(space.definition, name, slot.record);
    this.#attach(slot, slot.record);
  }

  /** A version of a keyspace with history; the newest live one of a key becomes its record. */
  #version(space: KeyspaceTable, position: Uint8Array, value: Uint8Array): void {
    const { checkpoint } = this.#store;
    const history = space.history!;
    const { generation, definition } = space;
    invariant(position.length === VERSION_KEY_BYTES, 'checkpoint key of a version is malformed');
    const revision = numberAt(position, 2, 10);
    const sub = numberAt(position, 10, VERSION_KEY_BYTES);
    const reader = new BinaryReader(value, CHECK_BYTES);
    const key = reader.byteString();
    checkpoint.verify(definition.id, key, value);
    const live = reader.u8() === 1;
    const size = reader.varint();
    // Deleted keys stay among the slots until the end.
    const known = generation.slots.get(key) as VersionedSlot | undefined;
    const slot = known ?? this.#add(space, new VersionedSlot(key, generation));
    history.load(slot, revision, sub, live, size);
    generation.liveBytes += size;
    generation.sum.remove(slot);
    generation.memoryBytes -= recordMemory(definition, key, known?.record);
    if (!live) {
      slot.record = undefined;
      return;
    }
    const record = decodeRecord(reader, definition.codec);
    generation.sum.put(slot, checkpoint.hasher);
    slot.record = record;
    slot.shrink(record);
    if (record.lease !== 0 || record.deadline !== 0 || space.index) this.#unattached.add(slot);
    generation.memoryBytes += recordMemory(definition, key, record);
  }

  #add<S extends Slot>(space: KeyspaceTable, slot: S): S {
    space.generation.slots.add(slot);
    if (!space.definition.ordered) return slot;
    const slots = this.#unordered.get(space);
    if (slots === undefined) this.#unordered.set(space, [slot]);
    else slots.push(slot);
    return slot;
  }

  /** Attaches a record to its lease, deadline and index. Indexes are fastest in key order. */
  #attach(slot: Slot, record: LiveRecord): void {
    const store = this.#store;
    store.moveLease(slot, 0, record.lease);
    store.moveDeadline(slot, record.deadline);
    slot.generation.table.index?.changed(slot.key, undefined, record);
  }

  /** Builds a keyspace's trees of live and of deleted keys. */
  *#order({ generation, history }: KeyspaceTable, slots: Slot[]): Sliced<void> {
    const keys = new Array<ByteString>(slots.length);
    const deleted: VersionedSlot[] = [];
    let count = 0;
    yield* inKeyOrder(slots, (slot) => {
      const { key } = slot;
      if (slot.isEmpty) {
        deleted.push(slot as VersionedSlot);
        generation.slots.delete(key);
        return;
      }
      keys[count] = key;
      slots[count++] = slot;
    });
    keys.length = count;
    slots.length = count;
    generation.ordered!.load(keys, slots);
    history?.loadDeleted(deleted);
  }

  *buildIndexes(): Sliced<void> {
    for (const [space, slots] of this.#unordered) yield* this.#order(space, slots);
    this.#unordered.clear();
    let count = 0;
    for (const slot of this.#unattached) {
      if (!slot.isEmpty) this.#attach(slot, slot.record!);
      if (++count % ATTACHED_PER_STEP === 0) yield;
    }
    this.#unattached.clear();
  }

  /** Builds any remaining indexes, and verifies the state hash. */
  finish(): void {
    const store = this.#store;
    invariant(this.#meta, 'checkpoint has no meta row');
    runWhole(this.buildIndexes());
    for (const [prefix, keys] of this.#stale) {
      store.garbage.push({ keys: keys.values(), prefix, generation: undefined });
    }
    const { a, b } = store.sums();
    const { sumA, sumB } = store.meta;
    if (a === sumA && b === sumB) return;
    throw new InvariantError(
      `checkpoint at index ${store.meta.appliedIndex} adds up to ${hashText(a, b)}, ` +
        `its hash is ${hashText(sumA, sumB)}`,
    );
  }
}

function startsWith(bytes: Uint8Array, prefix: ByteString): boolean {
  for (let i = 0; i < prefix.length; i++) if (bytes[i] !== prefix.charCodeAt(i)) return false;
  return true;
}

/** Reads the big-endian number from `start` up to `end`. */
function numberAt(bytes: Uint8Array, start: number, end: number): number {
  let value = 0;
  for (let i = start; i < end; i++) value = value * 256 + bytes[i]!;
  return value;
}

/** Reads `width` big-endian bytes from the front of a key. */
function numberOf(key: ByteString, width = 8): number {
  let value = 0;
  for (let i = 0; i < width; i++) value = value * 256 + key.charCodeAt(i);
  return value;
}

function decodeKeyspaceRow(store: Store, key: ByteString, reader: BinaryReader): SystemRow {
  const id = numberOf(key, 2);
  const table = store.tableById(id);
  invariant(table !== undefined, () => `keyspace ${id} of the checkpoint is unknown here`);
  if (key === table.history?.deletions.checkpointKey())
    return table.history.deletions.decode(reader);
  store.use(table).generation = new Generation(table, reader.varint());
  table.lastRevision = reader.f64();
  table.history?.decodeProgress(reader);
  table.row.seen = table.lastRevision;
  table.row.number = table.generation.number;
  return table.row;
}

/** Says which state a checkpoint holds, from the value of its meta row. Throws if it is damaged. */
export function readMetaRow(value: Uint8Array): {
  last: number;
  term: number;
  time: number;
  wall: number;
  revision: number;
  featureLevel: number;
  hash: string;
} {
  const rows = new RowWriter({ set: () => {} });
  const meta = new MetaRow();
  decodeMeta(meta, rows.open(Table.Meta, '', value));
  const hash = hashText((meta.sumA + rows.hasher.a) | 0, (meta.sumB + rows.hasher.b) | 0);
  const { appliedIndex: last, appliedTerm: term, time, wall, revision, featureLevel } = meta;
  return { last, term, time, wall, revision, featureLevel, hash };
}

function decodeMeta(meta: MetaRow, reader: BinaryReader): void {
  const format = reader.u8();
  if (format !== CHECKPOINT_FORMAT)
    throw new UnknownFormatError(`checkpoint format ${format} is unknown`);
  meta.clusterId = BigInt.asUintN(64, reader.i64());
  meta.appliedIndex = reader.f64();
  meta.appliedTerm = reader.f64();
  meta.time = reader.f64();
  meta.wall = reader.f64();
  meta.revision = reader.f64();
  meta.lastLease = reader.f64();
  meta.lastWaiter = reader.f64();
  meta.lastMember = reader.f64();
  meta.featureLevel = reader.varint();
  const kinds = reader.u8();
  for (let kind = 0; kind < kinds; kind++) meta.sessionRevisions[kind] = reader.f64();
  meta.sumA = reader.u32() | 0;
  meta.sumB = reader.u32() | 0;
}
