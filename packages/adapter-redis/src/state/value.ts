import type { BinaryReader, BinaryWriter, ByteString, ClusterTimeMs } from '@lockstep/model';
import { UnknownFormatError } from '@lockstep/model';
import type { KeyspaceDefinition, LiveRecord, ValueCodec } from '@lockstep/state-machine';
import type { StreamId } from './stream-id.ts';

export type RedisValue = StringValue | Collection;

export interface StringValue {
  readonly kind: 'string';
  readonly text: ByteString;
  /** Set by EXAT and PXAT only: the requested wall time, which EXPIRETIME returns. */
  readonly absolute?: AbsoluteExpiry;
  /** The write required the key to be absent, as taking a lock does. Since feature level 3. */
  readonly claimed?: true;
}

export type CollectionKind = 'set' | 'hash' | 'zset' | 'list' | 'stream';

/**
 * A small collection stores its elements inline, so a lock that is a one-field hash is one record.
 * A large one has a record per element. Only a stream may be empty, and it is then small.
 */
export type Collection = SmallCollection | LargeCollection;

export interface SmallCollection {
  readonly kind: CollectionKind;
  /** By score in a sorted set, otherwise in insertion order. */
  readonly elements: readonly Element[];
  readonly marks?: StreamMarks;
  readonly absolute?: AbsoluteExpiry;
}

export interface LargeCollection {
  readonly kind: CollectionKind;
  readonly elements?: undefined;
  /** Never reused, so a new collection under an old key inherits no elements. */
  readonly number: number;
  readonly size: number;
  /** Position of a list's head. 0 for other types. */
  readonly first: number;
  readonly marks?: StreamMarks;
  readonly absolute?: AbsoluteExpiry;
}

/** A stream's metadata. */
export interface StreamMarks {
  /** Number of entries. One element holds a run of several. */
  readonly length: number;
  /** The highest ID issued, and the highest that XDEL removed. */
  readonly lastId: StreamId;
  readonly deletedId: StreamId;
  /** Entries ever added. Below feature level 7 it can reach 2^53, and then stays there. */
  readonly added: number;
}

export interface Element {
  /**
   * A member, a field, or a run's first ID. For a list item: empty while the list is small,
   * otherwise its position.
   */
  readonly name: ByteString;
  readonly value: ElementValue;
}

/** Null in a set, text in a hash or list, a score in a sorted set, a run of entries in a stream. */
export type ElementValue = null | ByteString | number | readonly ByteString[];

export function sizeOf(value: Collection | undefined): number {
  if (value === undefined) return 0;
  return value.elements === undefined ? value.size : value.elements.length;
}

export function elementBytes({ name, value }: Element): number {
  return name.length + valueBytes(value);
}

function valueBytes(value: ElementValue): number {
  if (typeof value === 'string') return value.length;
  if (value === null || typeof value === 'number') return OVERHEAD_BYTES;
  return value.reduce((bytes, text) => bytes + OVERHEAD_BYTES + text.length, 0);
}

function elementsBytes(elements: readonly Element[]): number {
  let bytes = 0;
  for (const element of elements) bytes += elementBytes(element);
  return bytes;
}

export interface AbsoluteExpiry {
  readonly wallMs: number;
  /** The deadline that `wallMs` became. If the record's deadline differs, `wallMs` is obsolete. */
  readonly deadline: ClusterTimeMs;
}

export type RedisKeyspace = KeyspaceDefinition<RedisValue>;
export type RedisRecord = LiveRecord<RedisValue>;

/**
 * The owner of a record with a deadline or lease: a string's value, or a hash's only field
 * (Redisson). Undefined if that is empty, which means that the lock is closed.
 */
export function ownerOf(record: RedisRecord | undefined): ByteString | undefined {
  if (record === undefined || (record.deadline === 0 && record.lease === 0)) return undefined;
  const { value } = record;
  if (value.kind === 'string') return value.text || undefined;
  return value.kind === 'hash' && value.elements?.length === 1
    ? value.elements[0]!.name || undefined
    : undefined;
}

export function stringValue(text: ByteString): StringValue {
  return { kind: 'string', text };
}

/** A lock's record stores only its owner, and a command reads the value many times. */
let lastClaimed: StringValue = { kind: 'string', text: '', claimed: true };

export function claimedValue(text: ByteString): StringValue {
  if (text !== lastClaimed.text) lastClaimed = { kind: 'string', text, claimed: true };
  return lastClaimed;
}

/**
 * The bytes charged for rewriting a value. An exceeded budget undoes a transaction, so changing
 * this count changes what apply does.
 */
export function writtenBytes(value: RedisValue): number {
  if (value.kind === 'string') return value.text.length;
  return value.elements === undefined ? 0 : elementsBytes(value.elements);
}

/** Indexed by their number in the checkpoint. All but `string` need feature level 2. */
const KINDS = [undefined, 'string', 'set', 'hash', 'zset', 'list', 'stream'] as const;
const HAS_ABSOLUTE = 1;
const IS_LARGE = 2;
const IS_CLAIMED = 4;
/** Overhead per record or element, as the quota counts it. */
const OVERHEAD_BYTES = 8;

/** Overheads as the memory limit counts them. A change needs a new feature level. */
const MEMORY = {
  collection: 160,
  marks: 160,
  elementIndex: 1200,
  smallElement: 96,
  text: 48,
  score: 96,
} as const;

function valueMemory(value: ElementValue): number {
  if (value === null) return 0;
  if (typeof value === 'number') return MEMORY.score;
  if (typeof value === 'string') return MEMORY.text + value.length;
  return value.reduce<number>(
    (bytes, text) => bytes + MEMORY.text + text.length,
    MEMORY.collection,
  );
}

const CLAIMED = { valueOf: claimedValue };

/** Checkpoint format: kind, flags, contents, a stream's metadata, then any absolute expiry. */
export const valueCodec: ValueCodec<RedisValue> = {
  encode(writer: BinaryWriter, value: RedisValue): void {
    const { kind, absolute } = value;
    const isLarge = kind !== 'string' && value.elements === undefined;
    const flags = (absolute === undefined ? 0 : HAS_ABSOLUTE) + (isLarge ? IS_LARGE : 0);
    const isClaimed = value.kind === 'string' && value.claimed === true;
    writer.u8(KINDS.indexOf(kind)).u8(isClaimed ? flags + IS_CLAIMED : flags);
    if (value.kind === 'string') writer.byteString(value.text);
    else if (value.elements === undefined) {
      writer.varint(value.number).varint(value.size).varint(value.first);
    } else {
      writer.varint(value.elements.length);
      for (const element of value.elements) {
        writer.byteString(element.name);
        elementCodec.encode(writer, element.value);
      }
    }
    if (value.kind === 'stream') {
      const { lastId, deletedId, added, length } = value.marks!;
      writer.byteString(lastId).byteString(deletedId).varint(added).varint(length);
    }
    if (absolute !== undefined) writer.f64(absolute.wallMs).f64(absolute.deadline);
  },

  decode(reader: BinaryReader): RedisValue {
    const number = reader.u8();
    const kind = KINDS[number];
    if (kind === undefined) throw new UnknownFormatError(`redis value kind ${number} is unknown`);
    const flags = reader.u8();
    if (flags > HAS_ABSOLUTE + IS_LARGE + (kind === 'string' ? IS_CLAIMED : 0)) {
      throw new UnknownFormatError(`redis value flags ${flags} are unknown`);
    }
    const isLarge = (flags & IS_LARGE) !== 0;
    const value: RedisValue =
      kind === 'string'
        ? ((flags & IS_CLAIMED) === 0 ? stringValue : claimedValue)(reader.byteString())
        : readCollection(reader, kind, isLarge);
    if ((flags & HAS_ABSOLUTE) === 0) return value;
    return { ...value, absolute: { wallMs: reader.f64(), deadline: reader.f64() } };
  },

  plain: {
    textOf: (value) =>
      value.kind === 'string' && value.absolute === undefined ? value.text : undefined,
    valueOf: stringValue,
    variantOf: (value) => (value.kind === 'string' && value.claimed ? CLAIMED : undefined),
  },

  sizeBytes(value: RedisValue): number {
    const count = value.kind === 'string' ? 1 : (value.elements?.length ?? 0) + 1;
    return count * OVERHEAD_BYTES + writtenBytes(value);
  },

  memoryBytes(value: RedisValue): number {
    if (value.kind === 'string') return value.text.length;
    let bytes = value.kind === 'stream' ? MEMORY.collection + MEMORY.marks : MEMORY.collection;
    if (value.elements === undefined) return bytes + MEMORY.elementIndex;
    for (const { name, value: held } of value.elements) {
      bytes += MEMORY.smallElement + name.length + valueMemory(held);
    }
    return bytes;
  },
};

function readCollection(reader: BinaryReader, kind: CollectionKind, isLarge: boolean): Collection {
  const value: Collection = isLarge
    ? { kind, number: reader.varint(), size: reader.varint(), first: reader.varint() }
    : { kind, elements: readElements(reader) };
  if (kind !== 'stream') return value;
  const [lastId, deletedId] = [reader.byteString(), reader.byteString()];
  const [added, length] = [reader.counter(), reader.varint()];
  return { ...value, marks: { lastId, deletedId, added, length } };
}

function readElements(reader: BinaryReader): Element[] {
  const elements: Element[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    elements.push({ name: reader.byteString(), value: elementCodec.decode(reader) });
  }
  return elements;
}

const NOTHING = 0;
const TEXT = 1;
const SCORE = 2;
const ENTRIES = 3;

/** An element's value, either inside a small collection's record or in its own. */
export const elementCodec: ValueCodec<ElementValue> = {
  encode(writer: BinaryWriter, value: ElementValue): void {
    if (value === null) writer.u8(NOTHING);
    else if (typeof value === 'string') writer.u8(TEXT).byteString(value);
    else if (typeof value === 'number') writer.u8(SCORE).f64(value);
    else {
      writer.u8(ENTRIES).varint(value.length);
      for (const text of value) writer.byteString(text);
    }
  },

  decode(reader: BinaryReader): ElementValue {
    const kind = reader.u8();
    if (kind === NOTHING) return null;
    if (kind === TEXT) return reader.byteString();
    if (kind === SCORE) return reader.f64();
    if (kind === ENTRIES) return Array.from({ length: reader.varint() }, () => reader.byteString());
    throw new UnknownFormatError(`redis element value ${kind} is unknown`);
  },

  sizeBytes: valueBytes,
  memoryBytes: valueMemory,
};
