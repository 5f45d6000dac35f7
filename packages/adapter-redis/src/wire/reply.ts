import type { ByteString } from '@lockstep/model';

/**
 * A reply before encoding, the same for plain commands, MULTI and scripts. The common kinds are
 * bare values: a number or bigint is an integer, a string a bulk, null the null bulk, and an array
 * an array. ReplyWriter encodes it as RESP2 or RESP3.
 */
export type Reply =
  | number
  | bigint
  | ByteString
  | null
  | readonly Reply[]
  | StatusReply
  | ErrorReply
  | NullArrayReply
  | MapReply
  | SetReply
  | PairsReply
  | DoubleReply
  | BooleanReply
  | BigNumberReply
  | VerbatimReply
  | PushReply
  | ManyReplies
  | QueuedReply;

export interface StatusReply {
  readonly kind: 'status';
  readonly text: ByteString;
}

/** `text` begins with the code: `ERR syntax error`. */
export interface ErrorReply {
  readonly kind: 'error';
  readonly text: ByteString;
}

/** `*-1` in RESP2: EXEC after a failed WATCH, a blocking pop that timed out. */
export interface NullArrayReply {
  readonly kind: 'null-array';
}

/** Keys and values alternate; an array of them in RESP2. */
export interface MapReply {
  readonly kind: 'map';
  readonly items: readonly Reply[];
  /** An array of pairs in RESP2, as XREAD returns. */
  readonly paired?: true;
}

export interface SetReply {
  readonly kind: 'set';
  readonly items: readonly Reply[];
}

/** Names and values alternate (WITHSCORES): an array of pairs in RESP3, a flat one in RESP2. */
export interface PairsReply {
  readonly kind: 'pairs';
  readonly items: readonly Reply[];
}

/** The pairs of a reply, each an array of its own. */
export function pairsOf({ items }: PairsReply | MapReply): Reply[] {
  return Array.from({ length: items.length / 2 }, (_, i) => [items[2 * i]!, items[2 * i + 1]!]);
}

export interface DoubleReply {
  readonly kind: 'double';
  readonly value: number;
}

export interface BooleanReply {
  readonly kind: 'boolean';
  readonly value: boolean;
}

export interface BigNumberReply {
  readonly kind: 'big-number';
  readonly text: ByteString;
}

/** `format` has three letters (`txt`); RESP2 clients get a bulk. */
export interface VerbatimReply {
  readonly kind: 'verbatim';
  readonly format: ByteString;
  readonly text: ByteString;
}

/** Out of band in RESP3, an array in RESP2. */
export interface PushReply {
  readonly kind: 'push';
  readonly items: readonly Reply[];
}

/** Zero or more consecutive replies to one command (SUBSCRIBE a b c). */
export interface ManyReplies {
  readonly kind: 'many';
  readonly items: readonly Reply[];
  /** Overrides the connection's protocol, for an EXEC that contains HELLO. */
  readonly protocol?: 2 | 3;
}

/** Never written: the command queued this waiter, and a WaiterEvent brings its reply. */
export interface QueuedReply {
  readonly kind: 'queued';
  readonly waiter: number;
}

export const OK: StatusReply = { kind: 'status', text: 'OK' };
export const QUEUED: StatusReply = { kind: 'status', text: 'QUEUED' };
export const PONG: StatusReply = { kind: 'status', text: 'PONG' };
export const NULL_ARRAY: NullArrayReply = { kind: 'null-array' };
export const NO_REPLY: ManyReplies = { kind: 'many', items: [] };

export function status(text: ByteString): StatusReply {
  return { kind: 'status', text };
}

export function error(text: ByteString): ErrorReply {
  return { kind: 'error', text };
}

export function isError(reply: Reply): reply is ErrorReply {
  return typeof reply === 'object' && reply !== null && 'kind' in reply && reply.kind === 'error';
}

export function isQueued(reply: Reply): reply is QueuedReply {
  return typeof reply === 'object' && reply !== null && 'kind' in reply && reply.kind === 'queued';
}

/** Like `flatMap`, which is ten times slower. */
export function flatItems<T, R extends Reply>(
  rows: Iterable<T>,
  shown: (row: T) => readonly R[],
): R[] {
  const items: R[] = [];
  for (const row of rows) for (const item of shown(row)) items.push(item);
  return items;
}

/** Overhead per item of a reply. */
const ITEM_BYTES = 16;

/** Estimates a reply's size on the wire. Apply charges by it, so a change needs a feature level. */
export function replyBytes(reply: Reply): number {
  if (typeof reply === 'string') return reply.length;
  return typeof reply !== 'object' || reply === null ? 0 : objectBytes(reply);
}

function objectBytes(reply: Extract<Reply, object>): number {
  if ('kind' in reply) {
    if ('items' in reply) return replyBytes(reply.items);
    return 'text' in reply ? reply.text.length : 0;
  }
  let bytes = 0;
  for (const item of reply) bytes += ITEM_BYTES + replyBytes(item);
  return bytes;
}
