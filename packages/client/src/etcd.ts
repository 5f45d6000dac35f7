// The part of the etcd v3 protocol that the client uses. Field numbers are those of the wire.
import protobuf from 'protobufjs';

const SCHEMA = `
  syntax = "proto3";
  message Header { int64 revision = 3; }
  message KeyValue {
    bytes key = 1; int64 create_revision = 2; int64 mod_revision = 3; int64 version = 4;
    bytes value = 5; int64 lease = 6;
  }
  message RangeRequest {
    bytes key = 1; bytes range_end = 2; int64 limit = 3; int32 sort_order = 5;
    int32 sort_target = 6; int64 max_create_revision = 13;
  }
  message RangeResponse { Header header = 1; repeated KeyValue kvs = 2; bool more = 3; }
  message Put {
    bytes key = 1; bytes value = 2; int64 lease = 3; bool ignore_value = 5; bool ignore_lease = 6;
  }
  message Delete { bytes key = 1; bool prev_kv = 3; }
  message DeleteResponse { int64 deleted = 2; repeated KeyValue prev_kvs = 3; }
  message Operation { oneof kind { RangeRequest range = 1; Put put = 2; Delete delete = 3; } }
  message Result { RangeResponse range = 1; DeleteResponse delete = 3; }
  message Compare {
    int32 target = 2; bytes key = 3; bytes range_end = 64;
    oneof operand { int64 version = 4; int64 create_revision = 5; int64 mod_revision = 6; }
  }
  message TxnRequest {
    repeated Compare compare = 1; repeated Operation success = 2; repeated Operation failure = 3;
  }
  message TxnResponse { Header header = 1; bool succeeded = 2; repeated Result responses = 3; }
  message PipelineRequest { uint32 id = 1; TxnRequest txn = 2; }
  message PipelineResponse {
    uint32 id = 1; TxnResponse txn = 2; uint32 code = 3; string details = 4;
    uint32 keys_per_lease = 5;
  }
  message WatchCreate {
    bytes key = 1; bytes range_end = 2; int64 start_revision = 3; repeated int32 filters = 5;
    int64 watch_id = 7;
  }
  message WatchCancel { int64 watch_id = 1; }
  message Empty {}
  message WatchRequest {
    oneof kind { WatchCreate create = 1; WatchCancel cancel = 2; Empty progress = 3; }
  }
  message Event { bool deleted = 1; KeyValue kv = 2; }
  message WatchResponse {
    Header header = 1; int64 watch_id = 2; bool created = 3; bool canceled = 4;
    int64 compact_revision = 5; string cancel_reason = 6; repeated Event events = 11;
  }
  message GrantRequest { int64 ttl = 1; int64 id = 2; }
  message LeaseRequest { int64 id = 1; }
  message LeaseResponse { int64 id = 2; int64 ttl = 3; }
  message MembersRequest { bool linearizable = 1; }
  message LoginRequest { string name = 1; string password = 2; }
  message LoginResponse { string token = 2; }
`;
// The program may share this copy of protobufjs, and may have changed its defaults.
const { root } = protobuf.parse(SCHEMA, { keepCase: false });

export interface KeyRange {
  readonly key: Buffer;
  readonly rangeEnd?: Buffer;
}

export interface KeyValue {
  readonly key: Buffer;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly value: Buffer;
  /** Rounded to 53 bits. */
  readonly lease: number;
}

export interface RangeRequest extends KeyRange {
  readonly limit?: number;
  readonly sortOrder?: number;
  readonly sortTarget?: number;
  readonly maxCreateRevision?: number | undefined;
}

interface Response {
  readonly header: { readonly revision: number };
}

export interface RangeResponse extends Response {
  readonly kvs: readonly KeyValue[];
  readonly more: boolean;
}

export interface Int64 {
  readonly low: number;
  readonly high: number;
}

interface Put {
  readonly key: Buffer;
  readonly value?: Uint8Array;
  readonly lease?: Int64;
  readonly ignoreValue?: boolean;
  readonly ignoreLease?: boolean;
}

export type Operation =
  | { range: RangeRequest }
  | { put: Put }
  | { delete: { key: Buffer; prevKv?: boolean } };

/** Always a comparison for equality. */
type Compare = KeyRange & { target: number } & (
    | { version: number }
    | { createRevision: number }
    | { modRevision: number }
  );

export interface TxnRequest {
  readonly compare?: readonly Compare[];
  readonly success: readonly Operation[];
  readonly failure?: readonly Operation[];
}

export interface TxnResponse extends Response {
  readonly succeeded: boolean;
  readonly responses: readonly {
    readonly range: RangeResponse | null;
    readonly delete: { readonly deleted: number; readonly prevKvs: readonly KeyValue[] } | null;
  }[];
}

export interface PipelineRequest {
  readonly id: number;
  readonly txn: TxnRequest;
}

/** The first one has the id 0 and answers no request. */
export interface PipelineResponse {
  readonly id: number;
  readonly txn: TxnResponse | null;
  readonly code: number;
  readonly details: string;
  readonly keysPerLease: number;
}

export type WatchRequest =
  | { create: KeyRange & { startRevision: number; filters: number[]; watchId: number } }
  | { cancel: { watchId: number } }
  | { progress: object };

export interface WatchEvent {
  readonly deleted: boolean;
  readonly kv: KeyValue;
}

export interface WatchResponse extends Response {
  readonly watchId: number;
  readonly created: boolean;
  readonly canceled: boolean;
  readonly compactRevision: number;
  readonly cancelReason: string;
  readonly events: readonly WatchEvent[];
}

/** Lease ids have 64 bits, so the lease messages carry decimal strings. */
export interface LeaseRequest {
  readonly id: string;
}

export interface LeaseResponse extends LeaseRequest {
  /** In seconds. */
  readonly ttl: string;
}

export interface Method<Request, Reply> {
  readonly path: string;
  readonly encode: (request: Request) => Buffer;
  readonly decode: (bytes: Buffer) => Reply;
}

function method<Request extends object, Reply>(
  name: string,
  requestType: string,
  replyType: string,
): Method<Request, Reply> {
  const [request, reply] = [root.lookupType(requestType), root.lookupType(replyType)];
  const conversion = { longs: replyType === 'LeaseResponse' ? String : Number, defaults: true };
  return {
    path: name.startsWith('/') ? name : `/etcdserverpb.${name}`,
    encode: (message) => request.encode(message).finish() as Buffer,
    decode: (bytes) => reply.toObject(reply.decode(bytes), conversion) as Reply,
  };
}

const leaseMethod = <Request extends LeaseRequest>(
  name: string,
  requestType = 'LeaseRequest',
): Method<Request, LeaseResponse> => method(`Lease/Lease${name}`, requestType, 'LeaseResponse');

export const RANGE = method<RangeRequest, RangeResponse>(
  'KV/Range',
  'RangeRequest',
  'RangeResponse',
);
export const TXN = method<TxnRequest, TxnResponse>('KV/Txn', 'TxnRequest', 'TxnResponse');
/** A small transaction that is safe to repeat. It takes the pipeline, if the member offers one. */
export const QUEUE_TXN: typeof TXN = { ...TXN };
export const PIPELINE = method<PipelineRequest, PipelineResponse>(
  '/lockstep.Client/Pipeline',
  'PipelineRequest',
  'PipelineResponse',
);
export const WATCH = method<WatchRequest, WatchResponse>(
  'Watch/Watch',
  'WatchRequest',
  'WatchResponse',
);
export const GRANT = leaseMethod<LeaseRequest & { ttl: number }>('Grant', 'GrantRequest');
export const REVOKE = leaseMethod('Revoke');
export const KEEP_ALIVE = leaseMethod('KeepAlive');
export const TIME_TO_LIVE = leaseMethod('TimeToLive');
export const MEMBERS = method<{ linearizable: true }, object>(
  'Cluster/MemberList',
  'MembersRequest',
  'Empty',
);
export const LOGIN = method<{ name: string; password: string }, { token: string }>(
  'Auth/Authenticate',
  'LoginRequest',
  'LoginResponse',
);

export const OLDEST_FIRST = { sortTarget: 2, sortOrder: 1 } as const;
export const NEWEST_FIRST = { sortTarget: 2, sortOrder: 2 } as const;
export const FILTER_PUTS = 0;

export const LEASE_NOT_FOUND = 'etcdserver: requested lease not found';
export const NO_SPACE = 'etcdserver: mvcc: database space exceeded';
export const LEASE_EXISTS = 'etcdserver: lease already exists';

/** Revision 0 means that no key exists in the range. */
export function createdAt(range: KeyRange, createRevision: number): Compare {
  return { target: 1, createRevision, ...range };
}

export function modifiedAt(key: Buffer, modRevision: number): Compare {
  return { key, target: 2, modRevision };
}

export const hasVersion = (key: Buffer, version: number): Compare => ({ key, target: 0, version });

/** The prefix must not be empty. UTF-8 has no byte 0xff, so the last byte cannot overflow. */
export function prefixRange(prefix: string): Required<KeyRange> {
  const rangeEnd = Buffer.from(prefix);
  rangeEnd[rangeEnd.length - 1]! += 1;
  return { key: Buffer.from(prefix), rangeEnd };
}

/** A key as a Map key. Other clients' keys need not be UTF-8. */
export const idOf = ({ key }: KeyValue): string => key.toString('latin1');
