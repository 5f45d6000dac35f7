import {
  type BinaryWriter,
  type ByteString,
  type ClusterTimeMs,
  NameMap,
  type Revision,
} from '@lockstep/model';
import type { AnyKeyspace, Keyspace, KeyspaceIndex, LiveRecord } from '../contract.ts';
import { SystemRow, Table, u16Key, u32Key } from './checkpoint-rows.ts';
import { NOT_TIMED, type Timed } from './deadline-index.ts';
import { HistoryTable, type KeyHistory } from './history.ts';
import type { LockNoteRow } from './lock-note.ts';
import { OrderedMap } from './ordered-map.ts';
import { PartedMap } from './parted-map.ts';
import { HashSum } from './state-hash.ts';
import type { KeyQueue } from './wait-queue.ts';

/**
 * A key's entry in a keyspace. A put replaces its record, and the slot lasts until a delete. There
 * may be millions of slots, so they store nothing that can be derived.
 */
export class Slot implements Timed {
  readonly key: ByteString;
  readonly generation: Generation;
  record: LiveRecord | undefined = undefined;
  /** Hash of the record as last committed. */
  a = 0;
  b = 0;
  /** The deadline in the deadline index, or 0. */
  deadline: ClusterTimeMs = 0;
  position = NOT_TIMED;

  constructor(key: ByteString, generation: Generation) {
    this.key = key;
    this.generation = generation;
  }

  get table(): number {
    return this.generation.table.definition.id;
  }

  get id(): ByteString {
    return this.key;
  }
}

/** A slot in a keyspace with history. */
export class VersionedSlot extends Slot {
  readonly history: KeyHistory;

  constructor(key: ByteString, generation: Generation, history: KeyHistory) {
    super(key, generation);
    this.history = history;
  }
}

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
  readonly slots = new PartedMap<Slot>();
  readonly ordered: OrderedMap<Slot> | undefined;
  readonly sum = new HashSum();
  /** Slots attached to a lease, which a clear must detach at once. */
  readonly attached = new Set<Slot>();
  liveBytes = 0;
  memoryBytes = 0;

  constructor(table: KeyspaceTable, number: number) {
    this.table = table;
    this.number = number;
    this.prefix = u16Key(table.definition.id) + u32Key(number);
    this.ordered = table.definition.ordered ? new OrderedMap<Slot>() : undefined;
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
  /** Waiters by key, oldest first. */
  readonly queues = new NameMap<KeyQueue>();
  readonly notes = new NameMap<LockNoteRow>();

  constructor(definition: AnyKeyspace) {
    this.definition = definition;
    this.row = new KeyspaceRow(this);
    this.history = definition.history ? new HistoryTable(definition) : undefined;
    this.generation = new Generation(this, 1);
  }

  /** Makes the derived index; the definition's factory may keep the keyspace. */
  open(): void {
    this.index = this.definition.index?.(this);
  }

  addSlot(key: ByteString): Slot {
    const { generation, history } = this;
    const slot =
      history === undefined
        ? new Slot(key, generation)
        : new VersionedSlot(key, generation, history.ofKey(key));
    generation.slots.set(key, slot);
    generation.ordered?.set(key, slot);
    return slot;
  }

  /** Puts a slot back that an undone delete took out. */
  restoreSlot(slot: Slot): void {
    slot.generation.slots.set(slot.key, slot);
    slot.generation.ordered?.set(slot.key, slot);
  }

  dropSlot(slot: Slot): void {
    slot.generation.slots.delete(slot.key);
    slot.generation.ordered?.delete(slot.key);
  }
}

/** A keyspace's checkpoint row: its generation, last revision and compaction progress. */
class KeyspaceRow extends SystemRow {
  readonly #keyspace: KeyspaceTable;
  /** The last revision and the generation as last written, to detect changes. */
  seen: Revision = 0;
  number = 1;

  constructor(keyspace: KeyspaceTable) {
    super();
    this.#keyspace = keyspace;
  }

  get table(): number {
    return Table.Keyspaces;
  }

  checkpointKey(): ByteString {
    return u16Key(this.#keyspace.definition.id);
  }

  encode(writer: BinaryWriter): void {
    const { generation, lastRevision, history } = this.#keyspace;
    writer.varint(generation.number).f64(lastRevision);
    if (history !== undefined) history.encodeProgress(writer);
  }
}
