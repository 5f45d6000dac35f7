import { type ByteString, fromByteString, type Revision } from '@lockstep/model';
import type { LiveRecord } from '@lockstep/state-machine';
import { KeyValue } from '../gen/kv.ts';
import { type EtcdValue, valueBytes, valueLeaseId } from '../state/keyspace.ts';
import { encodeMessage } from '../wire/rpc.ts';

const UNDERSCORE = 0x5f;
const TOMBSTONE = 0x74;

/** A key in etcd's bucket `key`: revision, underscore, sub-revision, and `t` for a delete. */
export function revisionKey(revision: Revision, sub: number, isTombstone = false): Buffer {
  const key = Buffer.alloc(isTombstone ? 18 : 17);
  key.writeBigUInt64BE(BigInt(revision));
  key[8] = UNDERSCORE;
  key.writeBigUInt64BE(BigInt(sub), 9);
  if (isTombstone) key[17] = TOMBSTONE;
  return key;
}

/** A value in etcd's bucket `key`: a KeyValue, which has only the key for a tombstone. */
export function revisionValue(
  key: ByteString,
  record: LiveRecord<EtcdValue> | undefined,
): Uint8Array {
  return encodeMessage(KeyValue, {
    key: fromByteString(key) as Buffer,
    createRevision: record?.createRevision ?? 0,
    modRevision: record?.modRevision ?? 0,
    version: record?.version ?? 0,
    value: (record === undefined ? EMPTY : valueBytes(record.value)) as Buffer,
    lease: record === undefined ? 0n : valueLeaseId(record.value),
  });
}

const EMPTY = Buffer.alloc(0);
