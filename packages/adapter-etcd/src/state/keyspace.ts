import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  compareBytes,
  copyBytes,
  fromByteString,
  toByteString,
  UnknownFormatError,
} from '@lockstep/model';
import { type KeyspaceDefinition, type LiveRecord, storedText } from '@lockstep/state-machine';
import { autoCompactionPeriod, autoCompactionRevisions } from './options.ts';
import { ETCD_RECORDS } from './tenant-names.ts';
import { WorkKeys } from './work-keys.ts';

/**
 * Values up to this size are held as strings. A string's header has 16 bytes and a Buffer's about
 * 100, and a string shares no slab that it could keep alive. Longer values stay outside the heap.
 */
const TEXT_BYTES_MAX = 512;

/** The last conversion, because a command reads its value several times. */
let lastText: ByteString = '';
let lastBytes = fromByteString(lastText);

function bytesOf(text: ByteString): Uint8Array {
  if (text !== lastText) {
    lastText = text;
    lastBytes = fromByteString(text);
  }
  return lastBytes;
}

function textOf(value: EtcdValue): ByteString | undefined {
  if (value instanceof LeasedValue || value.length > TEXT_BYTES_MAX) return undefined;
  lastText = toByteString(value);
  lastBytes = value;
  return lastText;
}

/**
 * A value put with a lease. It stores the lease id, because old versions and delete events show the
 * id after the lease has ended and its handle is invalid.
 */
class LeasedValue {
  readonly held: ByteString | Uint8Array;
  readonly leaseId: bigint;

  constructor(bytes: Uint8Array, leaseId: bigint) {
    this.held = bytes.length > TEXT_BYTES_MAX ? copyBytes(bytes) : toByteString(bytes);
    this.leaseId = leaseId;
  }

  get bytes(): Uint8Array {
    return typeof this.held === 'string' ? bytesOf(this.held) : this.held;
  }
}

/** The usual value is bare bytes: no object per key without a lease. */
export type EtcdValue = Uint8Array | LeasedValue;
export type EtcdRecord = LiveRecord<EtcdValue>;

/** Returns a view that must not be changed. */
export function valueBytes(value: EtcdValue): Uint8Array {
  return value instanceof LeasedValue ? value.bytes : value;
}

/** A record's value as it is held. Unlike `record.value`, this builds no bytes. */
function heldBy(record: EtcdRecord): ByteString | Uint8Array {
  return storedText(record) ?? heldIn(record.value);
}

const heldIn = (value: EtcdValue): ByteString | Uint8Array =>
  value instanceof LeasedValue ? value.held : value;

export function valueLength(record: EtcdRecord): number {
  return heldBy(record).length;
}

/** The first bytes of a record's value. */
export function valueStart(record: EtcdRecord, length: number): ByteString {
  const held = heldBy(record);
  return typeof held === 'string' ? held.slice(0, length) : toByteString(held.subarray(0, length));
}

/** Byte order of two records' values. */
export function compareValues(a: EtcdRecord, b: EtcdRecord): number {
  const [x, y] = [heldBy(a), heldBy(b)];
  if (typeof x === 'string' && typeof y === 'string') return x < y ? -1 : x > y ? 1 : 0;
  return compareBytes(valueBytes(a.value), valueBytes(b.value));
}

/** Like `valueLeaseId`, without building the value. */
export function recordLeaseId(record: EtcdRecord): bigint {
  return storedText(record) === undefined ? valueLeaseId(record.value) : 0n;
}

/** The id of the lease that the value was put with, or 0n. */
export function valueLeaseId(value: EtcdValue): bigint {
  return value instanceof LeasedValue ? value.leaseId : 0n;
}

/** Copies `bytes`. */
export function etcdValue(bytes: Uint8Array, leaseId: bigint): EtcdValue {
  return leaseId === 0n ? copyBytes(bytes) : new LeasedValue(bytes, leaseId);
}

const PLAIN = 0;
const LEASED = 1;
/** A value's header, and the lease id beside it. A change needs a new feature level. */
const VALUE_MEMORY = 120;

/** etcd's keys. Every version is kept until compaction. */
export const ETCD: KeyspaceDefinition<EtcdValue> = {
  id: 16,
  name: 'etcd',
  history: true,
  historyGivesWay: (options) =>
    !options.has(autoCompactionRevisions.name) && !options.get(autoCompactionPeriod.name)?.value,
  ordered: true,
  tenants: ETCD_RECORDS,
  index: () => new WorkKeys(),
  codec: {
    encode(writer: BinaryWriter, value: EtcdValue): void {
      if (value instanceof LeasedValue) writer.u8(LEASED).i64(value.leaseId).raw(value.bytes);
      else writer.u8(PLAIN).raw(value);
    },
    decode(reader: BinaryReader): EtcdValue {
      const kind = reader.u8();
      if (kind > LEASED) throw new UnknownFormatError(`etcd value kind ${kind} is unknown`);
      const leaseId = kind === LEASED ? reader.i64() : 0n;
      return etcdValue(reader.rest(), leaseId);
    },
    sizeBytes(value: EtcdValue): number {
      return heldIn(value).length + (value instanceof LeasedValue ? 8 : 0);
    },
    memoryBytes(value: EtcdValue): number {
      return VALUE_MEMORY + heldIn(value).length;
    },
    plain: {
      always: true,
      textOf,
      valueOf: bytesOf,
      decode(reader: BinaryReader): ByteString | undefined {
        if (reader.peek() !== PLAIN || reader.remaining > 1 + TEXT_BYTES_MAX) return undefined;
        reader.skip(1);
        return reader.text(reader.remaining);
      },
      memoryBytes: (text: ByteString): number => VALUE_MEMORY + text.length,
    },
  },
};
