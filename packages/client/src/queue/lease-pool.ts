// Contenders with the same TTL and margin share a lease, and their keys are NAME/LEASE-NUMBER.
// On etcd the key is NAME/LEASE, and a lease serves one contender after another.
import { clock } from '../async/clock.ts';
import type { Claim } from './claim.ts';
import type { Context } from './context.ts';
import { Lease } from './lease.ts';

const IDLE_MS_MAX = 5000;

/** One contender's use of a lease. */
export interface Slot {
  readonly lease: Lease;
  /** The last segment of its keys. */
  readonly suffix: string;
  /** Retire the lease first, if a key may remain or a request may still be applied. */
  free(): void;
}

interface Entry {
  readonly lease: Lease;
  readonly terms: string;
  readonly freeNumbers: number[];
  lastNumber: number;
  keys: number;
  idleTimer?: NodeJS.Timeout;
}

export class LeasePool {
  readonly #context: Context;
  /** The leases that may have room, by TTL and margin. All idle leases are among them. */
  readonly #open = new Map<string, Set<Entry>>();
  #isClosed = false;

  constructor(context: Context) {
    this.#context = context;
  }

  take({ names, ttlMs, marginMs }: Claim): Slot {
    const { keysPerLease } = this.#context.connection;
    const wholeMs = Math.ceil(ttlMs / 1000) * 1000;
    const terms = `${wholeMs} ${marginMs}`;
    const entry =
      this.#find(terms, Math.max(0, keysPerLease - names.length)) ??
      this.#offer({
        lease: new Lease(this.#context, wholeMs, marginMs),
        terms,
        freeNumbers: [],
        lastNumber: 0,
        keys: 0,
      });
    const { lease } = entry;
    const number = entry.freeNumbers.pop() ?? ++entry.lastNumber;
    entry.keys += names.length;
    const free = (): void => {
      entry.keys -= names.length;
      entry.freeNumbers.push(number);
      if (lease.isRetired || this.#isClosed) this.#withdraw(entry);
      else if (this.#offer(entry).keys === 0) this.#idle(entry);
    };
    return { lease, suffix: keysPerLease > 0 ? `${lease.hex}-${number}` : lease.hex, free };
  }

  /** From now on, each lease is revoked as soon as it has no contender. */
  close(): void {
    this.#isClosed = true;
    for (const entries of this.#open.values()) for (const entry of entries) this.#withdraw(entry);
  }

  #find(terms: string, keysMax: number): Entry | undefined {
    for (const entry of this.#open.get(terms) ?? []) {
      const { lease, keys } = entry;
      if (keys <= keysMax && !lease.isRetired && (lease.isSafe || !lease.isGranted)) return entry;
      this.#withdraw(entry);
    }
    return undefined;
  }

  #offer(entry: Entry): Entry {
    if (!this.#open.get(entry.terms)?.add(entry)) this.#open.set(entry.terms, new Set([entry]));
    return entry;
  }

  #idle(entry: Entry): void {
    const onTimer = (): unknown => entry.keys === 0 && this.#withdraw(entry);
    entry.idleTimer = entry.idleTimer?.refresh() ?? clock.setTimeout(onTimer, IDLE_MS_MAX).unref();
  }

  #withdraw(entry: Entry): void {
    const entries = this.#open.get(entry.terms);
    if (entries?.delete(entry) && entries.size === 0) this.#open.delete(entry.terms);
    if (entry.keys > 0) return;
    clock.clearTimeout(entry.idleTimer);
    entry.lease.revoke();
  }
}
