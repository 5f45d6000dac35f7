import type { LockstepError } from '@lockstep/model';
import { type Reply, textReply } from './call.ts';

/** Thrown while a request is checked, before anything is proposed. */
export class RequestError extends Error {
  override name = 'RequestError';
  readonly reply: Reply;

  constructor(status: number, text: string, headers?: readonly string[]) {
    super(text);
    this.reply = textReply(status, text, headers);
  }
}

/** Always 500: Go's lock monitors retry after no other status. */
export function failureReply({ code, message, hint }: LockstepError): Reply {
  return textReply(500, `${code === 'NO_LEADER' ? 'No cluster leader: ' : ''}${message}; ${hint}`);
}

export const NO_SPACE = textReply(
  500,
  'The store is full: its quota or memory limit is reached. Delete keys, or raise the limit.',
);

export const TENANT_NO_SPACE = textReply(
  500,
  "The tenant's quota of bytes or sessions is used up. Delete keys or sessions, or raise it.",
);

export const PERMISSION_DENIED = textReply(403, 'Permission denied');

export const BRIDGED = textReply(
  403,
  'Permission denied: the key is a bridged lock that another client holds or waits for. ' +
    'See `lockstep locks`.',
);

export const bridgedBecause = (cause: string): Reply =>
  textReply(403, `Permission denied: the key belongs to a bridged lock. ${cause}`);

export const NO_NAMESPACES = textReply(
  400,
  'Namespaces and partitions are not supported. Remove them.',
);

export const EVADES_BRIDGE = textReply(
  403,
  'Permission denied: a bridge matches this key, but does not guard keys that end with /.lock. ' +
    "Bridge such keys with `--consul 'PREFIX*/.lock'`.",
);

export const BODY_BYTES_MAX = 512 * 1024;

/** Terraform looks for `too large`, and Vault, after a transaction, for `is too large`. */
export function tooLarge(bytes: number, isTransaction: boolean): Reply {
  const verb = isTransaction ? 'is too large' : 'too large';
  return textReply(413, `Request body(${bytes} bytes) ${verb}, max size: ${BODY_BYTES_MAX} bytes.`);
}

export function notServed(what: string): Reply {
  const served =
    "Lockstep serves Consul's keys, sessions, transactions, and services with TTL checks only.";
  return textReply(501, `${what} is not supported. ${served}`);
}
