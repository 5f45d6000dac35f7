import { type BinaryWriter, type ByteString, NameMap, type Revision } from '@lockstep/model';
import type { AnyKeyspace, Keyspace, KeyspaceIndex } from '../contract.ts';
import { SystemRow, Table, u16Key, u32Key } from './checkpoint-rows.ts';
import { HistoryTable } from './history.ts';
import { KeyTable } from './key-table.ts';
import type { LockNoteRow } from './lock-note.ts';
import { OrderedMap } from './ordered-map.ts';
import { Slot, VersionedSlot } from './slot.ts';
import { HashSum } from './state-hash.ts';
import type { KeyQueue } from './wait-queue.ts';

/** Orders by (keyspace, key), the order in which a lease's records are deleted. */
export function compareSlots(x: Slot, y: Slot): number {
  const byTable = x.generation.table.definition.id - y.generation.table.definition.id;
  if (byTable !== 0) return byTable;
  return x.key < y.key ? -1 : x.key > y.key ? 1 : 0;
}

/** The contents of a keyspace between two clears. Old generations are freed incrementally. */
export class Generation {
  readonly table: KeyspaceTable;
  readonly number: number;
  /** The prefix of its records' checkpoint keys. */
  readonly prefix: ByteString;
  readonly slots = new KeyTable<Slot>();
  readonly ordered: OrderedMap<Slot> | undefined;
  readonly sum = new HashSum();
  /** How many slots are attached to a lease. */
  leasedCount = 0;
  /**
   * Those slots, in a keyspace of locks, because a client's flush must not cause a scan. Elsewhere
   * a clear meets no leases in practice, and the set would cost 40 bytes for each leased record.
   */
  readonly #leased: Set<Slot> | undefined;
  liveBytes = 0;
  memoryBytes = 0;

  constructor(table: KeyspaceTable, number: number) {
    this.table = table;
    this.number = number;
    this.prefix = u16Key(table.definition.id) + u32Key(number);
    this.ordered = table.definition.ordered ? new OrderedMap<Slot>() : undefined;
    this.#leased = table.definition.lock && new Set();
  }

  get isCleared(): boolean {
    return this !== this.table.generation;
  }

  attach(slot: Slot): void {
    this.leasedCount++;
    this.#leased?.add(slot);
  }

  detach(slot: Slot): void {
    this.leasedCount--;
    this.#leased?.delete(slot);
  }

  /** The slots that a clear must detach at once. */
  leasedSlots(): Slot[] {
    if (this.leasedCount === 0) return [];
    return [...(this.#leased ?? this.slots.values())].filter(({ record }) => record?.lease);
  }
}

/** A keyspace of this machine: live records, index, history, queues. */
export class KeyspaceTable implements Keyspace {
  readonly definition: AnyKeyspace;
  readonly row: KeyspaceRow;
  readonly history: HistoryTable | undefined;
  generation: Generation;
  index: KeyspaceIndex | undefined = undefined;
  lastRevision: Revision = 0;
  /** It is among `Store.usedTables`. */
  isUsed = false;
  /** Waiters by key, oldest first. */
  readonly queues = new NameMap<KeyQueue>();
  readonly notes = new NameMap<LockNoteRow>();

  constructor(definition: AnyKeyspace) {
    this.definition = definition;
    this.row = new KeyspaceRow(this);
    this.history = definition.history ? new HistoryTable(this) : undefined;
    this.generation = new Generation(this, 1);
  }

  /** Makes the derived index; the definition's factory may keep the keyspace. */
  open(): void {
    this.index = this.definition.index?.(this);
  }

  /** Adds the slot of a key that has no record. A deleted key with versions gets its slot back. */
  addSlot(key: ByteString): Slot {
    const { generation, history } = this;
    const slot =
      history === undefined
        ? new Slot(key, generation)
        : (history.deletedSlot(key) ?? new VersionedSlot(key, generation));
    generation.slots.add(slot);
    generation.ordered?.set(slot.key, slot);
    return slot;
  }

  /** Puts a slot back that an undone delete took out. */
  restoreSlot(slot: Slot): void {
    slot.generation.slots.add(slot);
    slot.generation.ordered?.set(slot.key, slot);
  }

  dropSlot(slot: Slot): void {
    slot.generation.slots.delete(slot.key);
    slot.generation.ordered?.delete(slot.key);
    this.history?.keepDeleted(slot as VersionedSlot);
  }
}

/** A keyspace's checkpoint row: its generation, last revision and compaction progress. */
class KeyspaceRow extends SystemRow {
  readonly #keyspace: KeyspaceTable;
  readonly #key: ByteString;
  /** The last revision and the generation as last written, to detect changes. */
  seen: Revision = 0;
  number = 1;

  constructor(keyspace: KeyspaceTable) {
    super();
    this.#keyspace = keyspace;
    this.#key = u16Key(keyspace.definition.id);
  }

  get table(): number {
    return Table.Keyspaces;
  }

  checkpointKey(): ByteString {
    return this.#key;
  }

  encode(writer: BinaryWriter): void {
    const { generation, lastRevision, history } = this.#keyspace;
    writer.varint(generation.number).f64(lastRevision);
    if (history !== undefined) history.encodeProgress(writer);
  }
}
