// Subscriptions are replicated, but no quota counts them: a full tenant must be able to reconnect.
// They have a small space of their own, and borrow what data does not use.
import { type ByteString, NameMap } from '@lockstep/model';
import type { StateReader, TenantId } from '@lockstep/state-machine';
import { MEMORY_COST, unclaimedBytes } from '@lockstep/state-machine';
import { tenantsOf } from '../state/directory.ts';
import { shareOf } from './allotment.ts';

/** Of the space for tenants, for all members together. That is 4 % of the cluster's. */
const OWN_SHARE = 0.05;
/** A tenant can always wait for a few locks. */
const BYTES_ALWAYS = 16 * 1024;
/** A subscribed connection has a record with its line of CLIENT LIST. */
const SUBSCRIBER_BYTES = MEMORY_COST.record + 512;
/** A name has one record for each member, with the member's id and a count. */
const NAME_BYTES = MEMORY_COST.record + 16;

interface Use {
  bytes: number;
  /** The number of subscribers, by kind and name. */
  readonly counts: NameMap<number>;
}

/** What each tenant's subscriptions at this member take. */
export class SubscriptionSpace {
  readonly #replica: { readonly state: StateReader };
  readonly #uses = new Map<TenantId, Use>();

  constructor(replica: { readonly state: StateReader }) {
    this.#replica = replica;
  }

  takenBy(tenant: TenantId): number {
    return this.#uses.get(tenant)?.bytes ?? 0;
  }

  /** `isOnly`: its connection has no other subscription. Each connection copies the name. */
  count(tenant: TenantId, sign: 1 | -1, kind: string, name: ByteString, isOnly: boolean): void {
    const use = this.#uses.get(tenant) ?? { bytes: 0, counts: new NameMap<number>() };
    const key = `${kind} ${name}`;
    const before = use.counts.get(key) ?? 0;
    const after = before + sign;
    if (after === 0) use.counts.delete(key);
    else use.counts.set(key, after);
    use.bytes += sign * (name.length + (isOnly ? SUBSCRIBER_BYTES : 0));
    if (before === 0 || after === 0) use.bytes += sign * NAME_BYTES;
    if (use.bytes === 0) this.#uses.delete(tenant);
    else this.#uses.set(tenant, use);
  }

  fits(tenant: TenantId, names: readonly ByteString[]): boolean {
    const bytes = names.reduce(
      (sum, { length }) => sum + NAME_BYTES + length,
      this.takenBy(tenant),
    );
    return bytes <= BYTES_ALWAYS || bytes <= this.limitOf(tenant);
  }

  /** This member's part of the tenant's unused quota, and its share of the common space. */
  limitOf(tenant: TenantId): number {
    const { state } = this.#replica;
    const members = state.members().length;
    let common = (OWN_SHARE * state.tenants!.capacityBytes + unclaimedBytes(state)) / members;
    for (const other of this.#uses.keys()) {
      if (other !== tenant) common -= this.#beyondQuota(other, members);
    }
    return Math.max(BYTES_ALWAYS, shareOf(common) + this.#unusedQuota(tenant, members));
  }

  /** The tenant with the most of the common space, if its limit has fallen below its use. */
  overdrawn(): TenantId | undefined {
    const members = this.#replica.state.members().length;
    const [first] = [...this.#uses.keys()].sort(
      (a, b) => this.#beyondQuota(b, members) - this.#beyondQuota(a, members),
    );
    if (first === undefined) return undefined;
    // `fits` leaves out the record of a new subscriber.
    return this.takenBy(first) > this.limitOf(first) + SUBSCRIBER_BYTES ? first : undefined;
  }

  #beyondQuota(tenant: TenantId, members: number): number {
    return Math.max(0, this.takenBy(tenant) - this.#unusedQuota(tenant, members));
  }

  #unusedQuota(tenant: TenantId, members: number): number {
    const { state } = this.#replica;
    const quota = tenantsOf(state).byId(tenant)?.quotaBytes ?? 0;
    return Math.floor(Math.max(0, quota - (state.tenants!.usageOf(tenant)?.bytes ?? 0)) / members);
  }
}
