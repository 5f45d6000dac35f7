// Clients that poll for a lock store nothing, so only their own member can know that they wait.
import type { ByteString, LeaseHandle, Token } from '@lockstep/model';
import { setBounded } from '@lockstep/model';
import type { Client } from '../clients/client.ts';

/** A client of this member that waits for a lock outside the lock's queue. */
export interface UnqueuedWaiter {
  /** The inspector's key. */
  readonly key: ByteString;
  readonly client: Client;
  /** The owner that it would hold as; empty if that is not known. */
  readonly owner: ByteString;
  readonly identifier?: ByteString | undefined;
  readonly leaseHandle?: LeaseHandle | undefined;
  /** How long it has waited for the present holder. */
  readonly ageMs?: number | undefined;
  /** It may only be watching the lock. */
  readonly uncertain?: boolean | undefined;
}

const LOCKS_MAX = 500;
const ATTEMPTS_PER_LOCK_MAX = 32;
const BYTES_MAX = 1024;
/** A client that does not try again within this time has given up. */
const PAUSE_MS_MAX = 5000;
/** A connection that uses a new owner for each attempt polls if it has made this many. */
const NEW_OWNERS_MIN = 3;

interface Attempt {
  waiter: UnqueuedWaiter;
  readonly firstMs: number;
  lastMs: number;
  isRepeated: boolean;
}

/** Tells clients that keep trying from those that tried once. */
export class RefusedAttempts {
  readonly #byLock = new Map<ByteString, { readonly token: Token; attempts: Attempt[] }>();

  /** `token` is the holder's. A new holder voids earlier attempts, as one of them succeeded. */
  add(waiter: UnqueuedWaiter, token: Token, nowMs: number): void {
    const { key, owner, client } = waiter;
    if (key.length > BYTES_MAX || owner.length > BYTES_MAX) return;
    let lock = this.#byLock.get(key);
    if (lock?.token !== token) {
      lock = { token, attempts: [] };
      setBounded(this.#byLock, key, lock, LOCKS_MAX);
    }
    const { attempts } = lock;
    // A pool may send each attempt on another connection.
    const known = attempts.find(
      ({ waiter: one }) =>
        one.owner === owner &&
        (owner === ''
          ? one.client === client
          : one.client.connection.host === client.connection.host),
    );
    if (known !== undefined) {
      known.waiter = waiter;
      known.lastMs = nowMs;
      known.isRepeated = true;
      return;
    }
    attempts.push({ waiter, firstMs: nowMs, lastMs: nowMs, isRepeated: false });
    if (attempts.length <= ATTEMPTS_PER_LOCK_MAX) return;
    attempts.splice(
      attempts.findIndex(({ isRepeated }) => !isRepeated),
      1,
    );
  }

  /**
   * The clients that still wait; the others are forgotten. `tokenOf` gives a lock's present token.
   * `isAsleep` says whether a lock's waiters sleep until its release instead of polling.
   */
  *waiters(
    nowMs: number,
    tokenOf: (key: ByteString) => Token | undefined,
    isAsleep: (waiter: UnqueuedWaiter) => boolean,
  ): Iterable<UnqueuedWaiter> {
    for (const [key, lock] of this.#byLock) {
      const attempts = tokenOf(key) === lock.token ? lock.attempts : [];
      lock.attempts = attempts.filter(
        ({ waiter, lastMs }) => nowMs - lastMs <= PAUSE_MS_MAX || isAsleep(waiter),
      );
      if (lock.attempts.length === 0) this.#byLock.delete(key);
      const newOwners = new Map<Client, number>();
      for (const { waiter, firstMs, isRepeated } of lock.attempts) {
        const { client } = waiter;
        if (isRepeated || isAsleep(waiter)) yield { ...waiter, ageMs: nowMs - firstMs };
        else {
          newOwners.set(client, (newOwners.get(client) ?? 0) + 1);
          if (newOwners.get(client) === NEW_OWNERS_MIN) yield { key, client, owner: '' };
        }
      }
    }
  }
}
