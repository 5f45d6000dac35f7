import type { LeaseHandle, Principal, Revision } from '@lockstep/model';
import type { Caller, Flow } from '@lockstep/replica';
import { jsonArray } from './json.ts';

/** The first value of each parameter, as bytes. */
export interface Query extends ReadonlyMap<string, string> {
  /** As it was sent, for a redirect. */
  readonly text?: string;
  /** All values of the parameters that are given more than once. */
  readonly repeated?: ReadonlyMap<string, readonly string[]>;
}

/** A complete HTTP request, independent of the transport. */
export interface Call {
  readonly method: string;
  /** Decoded, one character for each byte. */
  readonly path: string;
  readonly query: Query;
  readonly body: Uint8Array;
  readonly arrival?: Caller['arrival'];
  /** The member's revision when the call arrived. The API sets it. */
  revision?: Revision | undefined;
  readonly isAbandoned: boolean;
  /** Called if the client closes its connection before the reply. */
  onAbandoned: (() => void) | undefined;
  /** Ends the wait of a blocking query. */
  answerEarly?: (() => void) | undefined;
  /** Call at most once. */
  reply(reply: Reply): void;
  /** A tenant's credential, which confines the call. Default: none. */
  readonly principal?: Principal | undefined;
  /** Runs the call's work. Calls without a flow share one. */
  readonly flow?: Flow | undefined;
  /** Needed for a long list, until its reply is sent. Without it, no list waits. */
  readonly slot?: Permit | undefined;
  /** If the connection breaks, the client repeats its later reads, but not this one. */
  readonly isUnrepeatable?: boolean;
  /** Notes that the client renews this session. */
  renews?(lease: LeaseHandle): void;
}

/** Permission to use much memory. */
export interface Permit {
  take(granted: () => void): void;
  /** Returns the permit, or stops waiting for it. */
  leave(): void;
}

export interface Reply {
  readonly status: number;
  /** Alternating names and values. */
  readonly headers: readonly string[];
  /** An iterable body is encoded piece by piece, as the client reads it. */
  readonly body: string | Uint8Array | Iterable<string>;
  /** The number of keys or sessions that an iterable body keeps in memory. */
  readonly items?: number;
}

export const JSON_TYPE: readonly string[] = ['Content-Type', 'application/json'];

/** A browser must not run a key's value, or a client's text in an error, as a page. */
export const TEXT_TYPE: readonly string[] = [
  'Content-Type',
  'text/plain; charset=utf-8',
  'X-Content-Type-Options',
  'nosniff',
];

export const TOKEN_HEADER = 'X-Lockstep-Token';

export function jsonReply(body: Reply['body'], headers: readonly string[] = []): Reply {
  return { status: 200, headers: [...JSON_TYPE, ...headers], body };
}

export function listReply<T>(
  lists: readonly (Iterable<T> & { readonly size: number })[],
  json: (item: T) => string | undefined,
  headers: readonly string[],
): Reply {
  const items = lists.reduce((sum, { size }) => sum + size, 0);
  return { ...jsonReply(jsonArray(chained(lists), json), headers), items };
}

export function* chained<T>(lists: readonly Iterable<T>[]): Iterable<T> {
  for (const list of lists) yield* list;
}

export function textReply(status: number, body: string, headers: readonly string[] = []): Reply {
  return { status, headers: [...TEXT_TYPE, ...headers], body };
}

export const notFound = (headers: readonly string[]): Reply => ({ status: 404, headers, body: '' });

export const TRUE = jsonReply('true');
export const FALSE = jsonReply('false');
