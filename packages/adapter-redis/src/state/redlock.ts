import type { ByteString, MemberId } from '@lockstep/model';
import type { Execution } from './command.ts';
import { DATABASES, INSTANCES } from './keyspace-numbers.ts';
import { REDIS_PROTOCOL, type RefusedOwnerEvent } from './notification.ts';

/**
 * Redlock needs a majority of independent servers to grant a lock. A cluster's members share one
 * store, so the first grants it and the others refuse. Each Redlock port therefore has its own
 * database, and a Redlock client on ordinary ports causes a warning.
 */

export const REDLOCK_INSTANCES_MAX = INSTANCES;

/** Like another server's data, it is out of reach of SELECT, COPY and FLUSHALL on other ports. */
export const instanceDatabase = (instance: number): number => DATABASES + instance;

/** Shorter values, such as `1`, may be shared by all clients. */
const OWNER_BYTES_MIN = 16;

/** Emits an event if an owner was refused a lock that it already holds. */
export function reportRefusedOwner(
  execution: Execution,
  key: ByteString | undefined,
  owner: ByteString | undefined,
): void {
  if (key === undefined || owner === undefined || owner.length < OWNER_BYTES_MIN) return;
  const value = execution.get(key)?.value;
  if (value?.kind !== 'string' || value.text !== owner) return;
  const event: RefusedOwnerEvent = { kind: 'refused-owner', lock: `${execution.db}:${key}`, owner };
  execution.tx?.emit(REDIS_PROTOCOL, event);
}

const TOGETHER_MS = 1000;

/** Recognises a Redlock whose endpoints are members of one cluster. */
export class RedlockDetector {
  /** Number of detections. */
  seen = 0;
  #last: (RefusedOwnerEvent & { readonly member: MemberId; readonly atMs: number }) | undefined;

  /** True when the same owner was refused the same lock at another member just before. */
  refused(event: RefusedOwnerEvent, member: MemberId, nowMs: number): boolean {
    const last = this.#last;
    this.#last = { ...event, member, atMs: nowMs };
    const isSame = last?.lock === event.lock && last.owner === event.owner;
    if (!isSame || last.member === member || nowMs - last.atMs > TOGETHER_MS) return false;
    this.seen++;
    return true;
  }
}

export const REDLOCK_WARNING =
  'a Redlock client is requesting one lock from several members. It cannot succeed, because ' +
  'they share one store. Give it one address, or see --listen-redis-redlock';
