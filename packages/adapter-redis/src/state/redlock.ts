import type { ByteString, MemberId } from '@lockstep/model';
import type { Execution } from './command.ts';
import { DATABASES, INSTANCES } from './keyspace-numbers.ts';
import { DOOR, type RefusedOwnerEvent } from './notification.ts';

/**
 * Redlock takes a lock at several servers and holds it when most of them agree. The members of a
 * cluster are one store: the first grants the lock, and at all others it is taken. So either each
 * address leads to an instance of its own, or somebody must be told.
 */

export const REDLOCK_INSTANCES_MAX = INSTANCES;

/** Out of reach of SELECT, COPY and FLUSHALL elsewhere, as another server would be. */
export const instanceDatabase = (instance: number): number => DATABASES + instance;

/** Before it a member would not know their databases. */
export const INSTANCE_LEVEL = 2;

/** Shorter values may be the same for everybody, like `1`. */
const OWNER_BYTES_MIN = 16;

/** Says so when an owner did not get a lock because it is held already, by the same owner. */
export function tellRefusedOwner(
  execution: Execution,
  key: ByteString | undefined,
  owner: ByteString | undefined,
): void {
  if (key === undefined || owner === undefined || owner.length < OWNER_BYTES_MIN) return;
  const value = execution.get(key)?.value;
  if (value?.kind !== 'string' || value.text !== owner) return;
  const event: RefusedOwnerEvent = { kind: 'refused-owner', lock: `${execution.db}:${key}`, owner };
  execution.tx?.emit(DOOR, event);
}

const TOGETHER_MS = 1000;

/** Recognises a Redlock whose endpoints are members of one cluster. */
export class RedlockDetector {
  /** How often one was seen. */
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
