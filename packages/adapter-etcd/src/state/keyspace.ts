import {
  type BinaryReader,
  type BinaryWriter,
  copyBytes,
  UnknownFormatError,
} from '@lockstep/model';
import type { KeyspaceDefinition, LiveRecord } from '@lockstep/state-machine';
import { ETCD_RECORDS } from './tenant-names.ts';

/**
 * A value put with a lease. It stores the lease id, because old versions and delete events show the
 * id after the lease has ended and its handle is invalid.
 */
class LeasedValue {
  readonly bytes: Uint8Array;
  readonly leaseId: bigint;

  constructor(bytes: Uint8Array, leaseId: bigint) {
    this.bytes = bytes;
    this.leaseId = leaseId;
  }
}

/** The usual value is bare bytes: no object per key without a lease. */
export type EtcdValue = Uint8Array | LeasedValue;
export type EtcdRecord = LiveRecord<EtcdValue>;

/** Returns a view that must not be changed. */
export function valueBytes(value: EtcdValue): Uint8Array {
  return value instanceof LeasedValue ? value.bytes : value;
}

/** The id of the lease that the value was put with, or 0n. */
export function valueLeaseId(value: EtcdValue): bigint {
  return value instanceof LeasedValue ? value.leaseId : 0n;
}

/** Keeps `bytes` without copying. */
export function etcdValue(bytes: Uint8Array, leaseId: bigint): EtcdValue {
  return leaseId === 0n ? bytes : new LeasedValue(bytes, leaseId);
}

const PLAIN = 0;
const LEASED = 1;
/** A Buffer, and the lease id beside it. A change needs a new feature level. */
const VALUE_MEMORY = 120;

/** etcd's keys. Every version is kept until compaction. */
export const ETCD: KeyspaceDefinition<EtcdValue> = {
  id: 16,
  name: 'etcd',
  history: true,
  ordered: true,
  tenants: ETCD_RECORDS,
  codec: {
    encode(writer: BinaryWriter, value: EtcdValue): void {
      if (value instanceof LeasedValue) writer.u8(LEASED).i64(value.leaseId).raw(value.bytes);
      else writer.u8(PLAIN).raw(value);
    },
    decode(reader: BinaryReader): EtcdValue {
      const kind = reader.u8();
      if (kind > LEASED) throw new UnknownFormatError(`etcd value kind ${kind} is unknown`);
      const leaseId = kind === LEASED ? reader.i64() : 0n;
      return etcdValue(copyBytes(reader.rest()), leaseId);
    },
    sizeBytes(value: EtcdValue): number {
      return valueBytes(value).length + (value instanceof LeasedValue ? 8 : 0);
    },
    memoryBytes(value: EtcdValue): number {
      return VALUE_MEMORY + valueBytes(value).length;
    },
  },
};
