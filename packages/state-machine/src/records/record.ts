import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  type ClusterTimeMs,
  type LeaseHandle,
  type Revision,
  type Token,
  UnknownFormatError,
} from '@lockstep/model';
import type { LiveRecord, ValueCodec } from '../contract.ts';

class StoredRecord<V> implements LiveRecord<V> {
  readonly value: V;
  readonly createRevision: Revision;
  readonly modRevision: Revision;
  readonly version: number;
  readonly token: Token;
  readonly lease: LeaseHandle;
  readonly deadline: ClusterTimeMs;

  constructor(
    value: V,
    createRevision: Revision,
    modRevision: Revision,
    version: number,
    token: Token,
    lease: LeaseHandle,
    deadline: ClusterTimeMs,
  ) {
    this.value = value;
    this.createRevision = createRevision;
    this.modRevision = modRevision;
    this.version = version;
    this.token = token;
    this.lease = lease;
    this.deadline = deadline;
  }
}

/** A `StoredRecord` that stores only its value's string. */
class StoredText<V> implements LiveRecord<V> {
  readonly text: ByteString;
  readonly plain: Pick<Plain<V>, 'valueOf'>;
  readonly createRevision: Revision;
  readonly modRevision: Revision;
  readonly version: number;
  readonly token: Token;
  readonly lease: LeaseHandle;
  readonly deadline: ClusterTimeMs;

  constructor(
    text: ByteString,
    plain: Pick<Plain<V>, 'valueOf'>,
    createRevision: Revision,
    modRevision: Revision,
    version: number,
    token: Token,
    lease: LeaseHandle,
    deadline: ClusterTimeMs,
  ) {
    this.text = text;
    this.plain = plain;
    this.createRevision = createRevision;
    this.modRevision = modRevision;
    this.version = version;
    this.token = token;
    this.lease = lease;
    this.deadline = deadline;
  }

  get value(): V {
    return this.plain.valueOf(this.text);
  }
}

/**
 * A record that has had one put and has no lease. Most records stay like this, so it saves memory
 * by deriving the other fields from its revision.
 */
abstract class FirstRecord<V> implements LiveRecord<V> {
  abstract readonly value: V;
  readonly createRevision: Revision;
  readonly deadline: ClusterTimeMs;

  constructor(revision: Revision, deadline: ClusterTimeMs) {
    this.createRevision = revision;
    this.deadline = deadline;
  }

  get modRevision(): Revision {
    return this.createRevision;
  }

  get version(): number {
    return 1;
  }

  get token(): Token {
    return this.createRevision;
  }

  get lease(): LeaseHandle {
    return 0;
  }
}

class FirstValue<V> extends FirstRecord<V> {
  readonly value: V;

  constructor(value: V, revision: Revision, deadline: ClusterTimeMs) {
    super(revision, deadline);
    this.value = value;
  }
}

/** A `FirstRecord` that stores only its value's string, such as a lock's owner. */
class FirstText<V> extends FirstRecord<V> {
  readonly text: ByteString;
  readonly plain: Pick<Plain<V>, 'valueOf'>;

  constructor(
    text: ByteString,
    plain: Pick<Plain<V>, 'valueOf'>,
    revision: Revision,
    deadline: ClusterTimeMs,
  ) {
    super(revision, deadline);
    this.text = text;
    this.plain = plain;
  }

  get value(): V {
    return this.plain.valueOf(this.text);
  }
}

type Plain<V> = NonNullable<ValueCodec<V>['plain']>;

/** A record in the smallest form that can hold it. */
export function makeRecord<V>(
  plain: Plain<V> | undefined,
  value: V,
  createRevision: Revision,
  modRevision: Revision,
  version: number,
  token: Token,
  lease: LeaseHandle,
  deadline: ClusterTimeMs,
): LiveRecord<V> {
  const first = isFirst(createRevision, modRevision, version, token, lease);
  const text = first || plain?.always === true ? plain?.textOf(value) : undefined;
  if (text !== undefined) {
    const variant = plain!.variantOf?.(value) ?? plain!;
    return textRecord(variant, text, createRevision, modRevision, version, token, lease, deadline);
  }
  return first
    ? new FirstValue(value, createRevision, deadline)
    : new StoredRecord(value, createRevision, modRevision, version, token, lease, deadline);
}

function textRecord<V>(
  plain: Pick<Plain<V>, 'valueOf'>,
  text: ByteString,
  createRevision: Revision,
  modRevision: Revision,
  version: number,
  token: Token,
  lease: LeaseHandle,
  deadline: ClusterTimeMs,
): LiveRecord<V> {
  return isFirst(createRevision, modRevision, version, token, lease)
    ? new FirstText(text, plain, createRevision, deadline)
    : new StoredText(text, plain, createRevision, modRevision, version, token, lease, deadline);
}

function isFirst(
  createRevision: Revision,
  modRevision: Revision,
  version: number,
  token: Token,
  lease: LeaseHandle,
): boolean {
  return version === 1 && modRevision === createRevision && token === createRevision && lease === 0;
}

/** The string that a record stores instead of its value, if any. Reading it builds no value. */
export function storedText(record: LiveRecord): ByteString | undefined {
  return (record as { readonly text?: ByteString }).text;
}

/** The record of a key that was created at `revision` with a plain value, and nothing else. */
export function firstText<V>(
  codec: ValueCodec<V>,
  text: ByteString,
  revision: Revision,
): LiveRecord<V> {
  return new FirstText(text, codec.plain!, revision, 0);
}

/** The string from which `firstText` rebuilds this record, if there is one. */
export function onlyText<V>(
  codec: ValueCodec<V>,
  record: LiveRecord<V>,
  revision: Revision,
): ByteString | undefined {
  if (!(record instanceof FirstText) || record.plain !== codec.plain) return undefined;
  return record.createRevision === revision && record.deadline === 0 ? record.text : undefined;
}

/** The same record with another value. */
export function withValue<V>(record: LiveRecord, value: V): LiveRecord<V> {
  const { createRevision, modRevision, version, token, lease, deadline } = record;
  return makeRecord(undefined, value, createRevision, modRevision, version, token, lease, deadline);
}

/** What a record costs beyond its key and value in the quota: fixed fields and table entries. */
export const RECORD_OVERHEAD_BYTES = 64;

const HAS_TOKEN = 1;
const HAS_LEASE = 2;
const HAS_DEADLINE = 4;
/** A higher flags byte means that newer software wrote the record. */
const FLAGS_MAX = HAS_TOKEN | HAS_LEASE | HAS_DEADLINE;

/** Appends a record's fixed fields and value. Fields at their usual value take no bytes. */
export function encodeRecord<V>(
  writer: BinaryWriter,
  codec: ValueCodec<V>,
  record: LiveRecord<V>,
): void {
  const { createRevision, token, lease, deadline } = record;
  writer.u8(
    (token === createRevision ? 0 : HAS_TOKEN) |
      (lease === 0 ? 0 : HAS_LEASE) |
      (deadline === 0 ? 0 : HAS_DEADLINE),
  );
  writer.f64(createRevision);
  writer.varint(record.modRevision - createRevision);
  writer.varint(record.version);
  if (token !== createRevision) writer.varint(token - createRevision);
  if (lease !== 0) writer.varint(lease);
  if (deadline !== 0) writer.f64(deadline);
  codec.encode(writer, record.value);
}

/** The inverse of `encodeRecord`. Throws BinaryFormatError if the bytes are malformed. */
export function decodeRecord<V>(reader: BinaryReader, codec: ValueCodec<V>): LiveRecord<V> {
  const flags = reader.u8();
  if (flags > FLAGS_MAX) throw new UnknownFormatError(`record flags ${flags} are unknown`);
  const createRevision = reader.f64();
  const modRevision = createRevision + reader.varint();
  const version = reader.varint();
  const token = createRevision + ((flags & HAS_TOKEN) === 0 ? 0 : reader.varint());
  const lease = (flags & HAS_LEASE) === 0 ? 0 : reader.varint();
  const deadline = (flags & HAS_DEADLINE) === 0 ? 0 : reader.f64();
  const { plain } = codec;
  const text = plain?.decode?.(reader);
  if (text !== undefined) {
    return textRecord(plain!, text, createRevision, modRevision, version, token, lease, deadline);
  }
  const value = codec.decode(reader);
  return makeRecord(plain, value, createRevision, modRevision, version, token, lease, deadline);
}
