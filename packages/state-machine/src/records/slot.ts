import type { ByteString, ClusterTimeMs, Revision } from '@lockstep/model';
import { bisect } from '@lockstep/model';
import type { LiveRecord } from '../contract.ts';
import { NOT_TIMED, type Timed } from './deadline-index.ts';
import type { Generation } from './keyspace.ts';
import { firstText, onlyText } from './record.ts';
import type { Hashed } from './state-hash.ts';

/**
 * A key's entry in a keyspace. A put replaces its record, and the slot lasts until a delete. There
 * may be millions of slots, so they store nothing that can be derived.
 */
export class Slot implements Timed, Hashed {
  readonly key: ByteString;
  readonly generation: Generation;
  /** The record. A `VersionedSlot` may hold just its string. */
  protected held: LiveRecord | ByteString | undefined = undefined;
  a: Hashed['a'] = undefined;
  b = 0;
  position = NOT_TIMED;

  constructor(key: ByteString, generation: Generation) {
    this.key = key;
    this.generation = generation;
  }

  get record(): LiveRecord | undefined {
    return this.held as LiveRecord | undefined;
  }

  set record(record: LiveRecord | undefined) {
    this.held = record;
  }

  /** True if it has no record. */
  get isEmpty(): boolean {
    return this.held === undefined;
  }

  /** Its record's deadline, or 0. A change of it must move the slot in the deadline index. */
  get deadline(): ClusterTimeMs {
    const { held } = this;
    return typeof held === 'object' ? held.deadline : 0;
  }

  get table(): number {
    return this.generation.table.definition.id;
  }

  get id(): ByteString {
    return this.key;
  }
}

/** A version's size in bytes is below this. */
export const SIZE_RANGE = 2 ** 26;

/**
 * A slot in a keyspace with history. It outlasts a delete, until compaction drops its last version.
 * Most keys have one version, so the newest is stored in the slot itself, as small integers.
 */
export class VersionedSlot extends Slot {
  #revision: Revision = 0;
  #sub = 0;
  /** Size in bytes × 2 + live; −1 without a version. */
  #mark = -1;
  /**
   * The position of the oldest version in this list, then two numbers for each older version: its
   * revision, and sub × 2^27 + mark. Dropped numbers are cut off lazily, since a cut copies.
   */
  #older: number[] | undefined = undefined;

  /** Two reads may return different objects for the same record. */
  override get record(): LiveRecord | undefined {
    const { held } = this;
    if (typeof held !== 'string') return held;
    return firstText(this.generation.table.definition.codec, held, this.#revision);
  }

  override set record(record: LiveRecord | undefined) {
    this.held = record;
  }

  /** Drops the object of a record that its string and the newest version's revision determine. */
  shrink(record: LiveRecord): void {
    if (this.held !== record) return;
    this.held = onlyText(this.generation.table.definition.codec, record, this.#revision) ?? record;
  }

  /** The number of versions. Position 0 is the oldest. */
  get count(): number {
    const older = this.#older;
    if (older === undefined) return this.#mark === -1 ? 0 : 1;
    return ((older.length - older[0]!) >> 1) + 1;
  }

  push(revision: Revision, sub: number, live: boolean, sizeBytes: number): void {
    if (this.#mark !== -1) {
      const packed = this.#sub * 2 * SIZE_RANGE + this.#mark;
      // A literal allocates three numbers, whereas `push` allocates 17.
      if (this.#older === undefined) this.#older = [1, this.#revision, packed];
      else this.#older.push(this.#revision, packed);
    }
    this.#revision = revision;
    this.#sub = sub;
    this.#mark = sizeBytes * 2 + (live ? 1 : 0);
  }

  revision(at: number): Revision {
    return olderNumber(this.#older, 2 * at) ?? this.#revision;
  }

  sub(at: number): number {
    const packed = olderNumber(this.#older, 2 * at + 1);
    return packed === undefined ? this.#sub : Math.floor(packed / (2 * SIZE_RANGE));
  }

  live(at: number): boolean {
    return (olderNumber(this.#older, 2 * at + 1) ?? this.#mark) % 2 === 1;
  }

  sizeBytes(at: number): number {
    return Math.floor((olderNumber(this.#older, 2 * at + 1) ?? this.#mark) / 2) % SIZE_RANGE;
  }

  /** Drops the oldest version. */
  shift(): void {
    const older = this.#older;
    if (older === undefined) {
      this.#mark = -1;
      return;
    }
    const head = older[0]! + 2;
    older[0] = head;
    if (head === older.length) this.#older = undefined;
    else if (head > 32 && head * 2 > older.length) {
      this.#older = older.slice(head - 1);
      this.#older[0] = 1;
    }
  }

  /** Position of the newest version at or below `revision`; −1 when there is none. */
  find(revision: Revision): number {
    return bisect(0, this.count, (at) => this.revision(at) <= revision) - 1;
  }
}

/** Undefined past the end of the list, where the newest version would be. */
function olderNumber(older: readonly number[] | undefined, offset: number): number | undefined {
  if (older === undefined) return undefined;
  const at = older[0]! + offset;
  return at < older.length ? older[at] : undefined;
}
