import { type ByteString, fromByteString } from '@lockstep/model';
import { type Event, Event_EventType, type KeyValue } from '../gen/kv.ts';
import type {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  ResponseHeader,
  ResponseOp,
  TxnResponse,
} from '../gen/rpc.ts';
import type { DeleteResult } from '../procedures/delete-range.ts';
import type { PutResult } from '../procedures/put.ts';
import type { OperationResult, TxnResult } from '../procedures/txn.ts';
import { type EtcdRecord, recordLeaseId, valueBytes } from '../state/keyspace.ts';
import type { Selection } from '../state/selection.ts';

/** Converts results of procedures and reads to messages. Values are views of live records. */

const NO_BYTES = Buffer.alloc(0);

export const keyBytes = (key: ByteString): Buffer => fromByteString(key) as Buffer;

export function keyValue(key: ByteString, record: EtcdRecord, keysOnly = false): KeyValue {
  return {
    key: keyBytes(key),
    createRevision: record.createRevision,
    modRevision: record.modRevision,
    version: record.version,
    value: keysOnly ? NO_BYTES : (valueBytes(record.value) as Buffer),
    lease: recordLeaseId(record),
  };
}

/** A change as watchers see it; a delete names only the key and its revision. */
export function watchEvent(
  key: ByteString,
  revision: number,
  record: EtcdRecord | undefined,
  previous: EtcdRecord | undefined,
): Event {
  const prevKv = previous === undefined ? undefined : keyValue(key, previous);
  if (record !== undefined) {
    return { type: Event_EventType.PUT, kv: keyValue(key, record), prevKv };
  }
  const kv: KeyValue = {
    key: keyBytes(key),
    createRevision: 0,
    modRevision: revision,
    version: 0,
    value: NO_BYTES,
    lease: 0n,
  };
  return { type: Event_EventType.DELETE, kv, prevKv };
}

export function rangeResponse(
  header: ResponseHeader | undefined,
  selection: Selection,
): RangeResponse {
  const { operation, rows, more, count } = selection;
  const kvs = rows.map((row) => keyValue(row.key, row.record!, operation.keysOnly));
  return { header, kvs, more, count };
}

export function putResponse(header: ResponseHeader, key: ByteString, put: PutResult): PutResponse {
  const { previous } = put;
  return { header, prevKv: previous === undefined ? undefined : keyValue(key, previous) };
}

export function deleteResponse(header: ResponseHeader, result: DeleteResult): DeleteRangeResponse {
  const prevKvs = result.previous.map(({ key, record }) => keyValue(key, record));
  return { header, deleted: result.deleted, prevKvs };
}

/** Headers inside a transaction's response have only a revision, which is 0 if nested. */
export const innerHeader = (revision: number): ResponseHeader => ({
  clusterId: 0n,
  memberId: 0n,
  revision,
  raftTerm: 0,
});

export function txnResponse(header: ResponseHeader, result: TxnResult): TxnResponse {
  return { header, succeeded: result.succeeded, responses: result.results.map(responseOp) };
}

export function responseOp(result: OperationResult): ResponseOp {
  switch (result.kind) {
    case 'range': {
      const { selection } = result;
      return { responseRange: rangeResponse(innerHeader(selection.revision), selection) };
    }
    case 'put': {
      const { put, key } = result;
      return { responsePut: putResponse(innerHeader(result.revision), key, put) };
    }
    case 'delete': {
      const header = innerHeader(result.revision);
      return { responseDeleteRange: deleteResponse(header, result.delete) };
    }
    default:
      return { responseTxn: txnResponse(innerHeader(0), result) };
  }
}
