// The calls of the etcd v3 protocol that the client makes. proto/etcd.proto has their messages.
// The generated types leave every field optional, so these say what is sent and what arrives.
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';
import * as wire from './gen/etcd.ts';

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
  readonly lease: bigint;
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

interface Put {
  readonly key: Buffer;
  readonly value?: Buffer;
  readonly lease?: bigint;
  readonly ignoreValue?: boolean;
  readonly ignoreLease?: boolean;
}

export type Operation =
  { range: RangeRequest } | { put: Put } | { delete: { key: Buffer; prevKv?: boolean } };

/** Always a comparison for equality. */
export type Compare = KeyRange & { target: number } & (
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
    readonly range?: RangeResponse;
    readonly delete?: { readonly deleted: number; readonly prevKvs: readonly KeyValue[] };
  }[];
}

export interface PipelineRequest {
  readonly id: number;
  readonly txn: TxnRequest;
}

/** The first one has the id 0 and answers no request. */
export interface PipelineResponse {
  readonly id: number;
  readonly txn?: TxnResponse;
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

export interface LeaseRequest {
  readonly id: bigint;
}

export interface LeaseResponse extends LeaseRequest {
  /** In seconds. */
  readonly ttl: number;
}

export interface RenewalResponse extends LeaseResponse {
  readonly header?: { readonly revision: number };
}

export interface Method<Request, Reply> {
  readonly path: string;
  /** A server that lacks it has refused the call, and is not taken for some other server. */
  readonly isOptional?: true;
  readonly encode: (request: Request) => Uint8Array;
  readonly decode: (bytes: Buffer) => Reply;
}

// The library's own conversions need a global TextEncoder, which Jest's jsdom lacks.
const toUtf8 = (text: string): Buffer<ArrayBuffer> => Buffer.from(text);
const fromUtf8 = (bytes: Uint8Array): string => bytes.toString();

interface Encoder<Request> {
  encode(message: Request, writer: BinaryWriter): BinaryWriter;
}

/** Growing a new writer's buffer takes as long as the encoding, so a small one is used again. */
let spareWriter: BinaryWriter | undefined;
const SPARE_BYTES_MAX = 64 * 1024;

function encode<Request>(encoder: Encoder<Request>, message: Request): Uint8Array {
  const writer = spareWriter ?? new BinaryWriter(toUtf8);
  spareWriter = undefined;
  const bytes = encoder.encode(message, writer).finish();
  if (bytes.length <= SPARE_BYTES_MAX) spareWriter = writer;
  return bytes;
}

function method<Request, Reply>(
  name: string,
  request: Encoder<Request>,
  reply: { decode(reader: BinaryReader): unknown },
): Method<Request, Reply> {
  return {
    path: name.startsWith('/') ? name : `/etcdserverpb.${name}`,
    encode: (message) => encode(request, message),
    decode: (bytes) => reply.decode(new BinaryReader(bytes, fromUtf8)) as Reply,
  };
}

const leaseMethod = (name: string): Method<LeaseRequest, LeaseResponse> =>
  method(`Lease/Lease${name}`, wire.LeaseRequest, wire.LeaseResponse);

export const RANGE = method<RangeRequest, RangeResponse>(
  'KV/Range',
  wire.RangeRequest,
  wire.RangeResponse,
);
export const TXN = method<TxnRequest, TxnResponse>('KV/Txn', wire.TxnRequest, wire.TxnResponse);
/** A small transaction that is safe to repeat. It takes the pipeline, if the member offers one. */
export const QUEUE_TXN: typeof TXN = { ...TXN };
/** Puts a contender's key as part of a joint hold. Older members and etcd do not have it. */
export const JOIN: typeof TXN = { ...TXN, path: '/lockstep.Client/Join', isOptional: true };
/** Asks whether the cluster can run a job or a group with this offer. It writes nothing. */
export const CHECK_OFFER: typeof TXN = { ...JOIN, path: '/lockstep.Client/CheckOffer' };
export const PIPELINE = method<PipelineRequest, PipelineResponse>(
  '/lockstep.Client/Pipeline',
  wire.PipelineRequest,
  wire.PipelineResponse,
);
export const WATCH = method<WatchRequest, WatchResponse>(
  'Watch/Watch',
  wire.WatchRequest,
  wire.WatchResponse,
);
export const GRANT = method<LeaseRequest & { ttl: number }, LeaseResponse>(
  'Lease/LeaseGrant',
  wire.GrantRequest,
  wire.LeaseResponse,
);
export const REVOKE = leaseMethod('Revoke');
export const KEEP_ALIVE = method<LeaseRequest, RenewalResponse>(
  'Lease/LeaseKeepAlive',
  wire.LeaseRequest,
  wire.RenewalResponse,
);
export const TIME_TO_LIVE = leaseMethod('TimeToLive');
export const MEMBERS = method<{ linearizable: true }, object>(
  'Cluster/MemberList',
  wire.MembersRequest,
  wire.Empty,
);
export const LOGIN = method<{ name: string; password: string }, { token: string }>(
  'Auth/Authenticate',
  wire.LoginRequest,
  wire.LoginResponse,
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
