import type { Operation } from './operation.ts';

/**
 * ρ: the largest relative difference between two machines' clock rates. A holder may rely on a
 * lease for TTL × (1 − ρ) after sending its last acknowledged renewal.
 */
const CLOCK_DRIFT = 0.01;

export const endOf = (sentNs: number, ttlMs: number): number =>
  sentNs + ttlMs * 1e6 * (1 - CLOCK_DRIFT);

/** The time until which a lease certainly lasted, and the renewal that proves it. */
export interface Hold {
  readonly until: number;
  readonly renewal: Operation;
}

/**
 * The leases of a history. An acknowledged renewal was applied while the lease was alive, however
 * late its answer came. So the lease lasts at least a TTL from when the renewal was sent.
 */
export class LeaseTable {
  readonly #holds = new Map<string, Hold>();
  /** When each lease's revocation was first requested. */
  readonly #revoked = new Map<string, number>();

  constructor(operations: readonly Operation[]) {
    for (const operation of operations) {
      const { op, key, call, outcome } = operation;
      if (op === 'revoke' && outcome !== 'fail') {
        this.#revoked.set(key, Math.min(call, this.#revoked.get(key) ?? call));
      }
      if ((op !== 'grant' && op !== 'renew') || outcome !== 'ok') continue;
      if (operation.result === false) continue;
      const until = endOf(call, operation.ttlMs);
      if (until > (this.#holds.get(key)?.until ?? 0)) {
        this.#holds.set(key, { until, renewal: operation });
      }
    }
  }

  /** Undefined when no renewal was ever acknowledged. */
  hold(lease: string): Hold | undefined {
    const hold = this.#holds.get(lease);
    const revoked = this.#revoked.get(lease) ?? Number.POSITIVE_INFINITY;
    return hold && { until: Math.min(hold.until, revoked), renewal: hold.renewal };
  }
}
