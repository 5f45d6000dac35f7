// The controller writes as a member, whom no tenant's quota stops. But an offer of 100 bytes can
// ask for a plan of 400 KB, so the leader applies the quota itself.
import type { Change, Folder } from '@lockstep/controller';
import type { StateView } from '@lockstep/state-machine';
import type { TenantId } from '@lockstep/tenants';
import { ETCD, valueLength } from '../../state/keyspace.ts';
import { ETCD_NAMES } from '../../state/tenant-names.ts';

function growthOf(state: StateView, { writes }: Change): number {
  let bytes = 0;
  for (const { key, text } of writes) {
    const record = state.get(ETCD, key);
    if (text !== undefined) bytes += key.length + text.length;
    if (record !== undefined) bytes -= key.length + valueLength(record);
  }
  return bytes;
}

export class WorkQuota {
  /** What each tenant's unsettled changes add. */
  readonly #pending = new Map<TenantId, number>();

  /** Undefined if the change does not fit. Otherwise call the result when it is settled. */
  reserve(state: StateView, folder: Folder, change: Change): (() => void) | undefined {
    const tenant = state.tenants?.directory.ownerOf(ETCD_NAMES, folder) ?? 0;
    const usage = tenant === 0 ? undefined : state.tenants!.usageOf(tenant);
    const growth = usage ? Math.max(0, growthOf(state, change)) : 0;
    const pending = (this.#pending.get(tenant) ?? 0) + growth;
    if (growth > 0 && usage!.bytes + pending > usage!.limitBytes) return undefined;
    this.#pending.set(tenant, pending);
    return () => this.#pending.set(tenant, this.#pending.get(tenant)! - growth);
  }
}
