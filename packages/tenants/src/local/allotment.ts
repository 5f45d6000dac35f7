import type { TenantId } from '@lockstep/state-machine';

/** A tenant may take this much of what the other tenants leave. */
const SHARE = 0.75;

export const shareOf = (left: number): number => Math.ceil(SHARE * Math.max(0, left));

/** Divides a limit among tenants so that none of them can use it up. */
export class Allotment {
  readonly #taken = new Map<TenantId, number>();
  #total = 0;

  takenBy(tenant: TenantId): number {
    return this.#taken.get(tenant) ?? 0;
  }

  /** The most that the tenant may have now, if the limit for all is `size`. */
  limitOf(tenant: TenantId, size: number): number {
    return shareOf(size - this.#total + this.takenBy(tenant));
  }

  /** A negative amount gives back. */
  take(tenant: TenantId, amount: number): void {
    const taken = this.takenBy(tenant) + amount;
    if (taken === 0) this.#taken.delete(tenant);
    else this.#taken.set(tenant, taken);
    this.#total += amount;
  }
}
