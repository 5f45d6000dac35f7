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
  const isFirst = version === 1 && modRevision === createRevision && token === createRevision;
  if (isFirst && lease === 0) {
    const text = plain?.textOf(value);
    return text === undefined
      ? new FirstValue(value, createRevision, deadline)
      : new FirstText(text, plain!.variantOf?.(value) ?? plain!, createRevision, deadline);
  }
  return new StoredRecord(value, createRevision, modRevision, version, token, lease, deadline);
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
  const value = codec.decode(reader);
  return makeRecord(
    codec.plain,
    value,
    createRevision,
    modRevision,
    version,
    token,
    lease,
    deadline,
  );
}
