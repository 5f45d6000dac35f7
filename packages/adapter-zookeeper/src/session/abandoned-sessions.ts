import type { LeaseHandle } from '@lockstep/model';
import type { Client } from '@lockstep/replica';
import { isTight, MEMORY_COST } from '@lockstep/state-machine';
import { gateOf, type TenantId, tenantsOf } from '@lockstep/tenants';
import type { ServerSettings } from '../local/settings.ts';
import { closeSessionCommand } from '../procedures/sessions.ts';

/** Of the space for tenants, for one tenant at all members together. */
const SHARE = 0.01;
const KEPT_MIN = 16;

/**
 * A session counts against a quota only from its first write. A tenant that connects in a loop
 * could fill the cluster with the others, so its oldest ones are ended early. They own no nodes.
 */
export class AbandonedSessions {
  readonly #settings: ServerSettings;
  /** Each session with its epoch, oldest first. */
  readonly #byTenant = new Map<TenantId, Map<LeaseHandle, number>>();

  constructor(settings: ServerSettings) {
    this.#settings = settings;
  }

  /** Call it when a connection has closed. */
  add(client: Client, handle: LeaseHandle, epoch: number): void {
    const { replica, scheduler, clock } = this.#settings;
    const { state } = replica;
    const tenant = tenantsOf(state).named(client.tenant ?? '');
    if (tenant === undefined || !this.#isAbandoned(handle, epoch)) return;
    const sessions = this.#byTenant.get(tenant.id) ?? new Map<LeaseHandle, number>();
    sessions.delete(handle);
    this.#byTenant.set(tenant.id, sessions.set(handle, epoch));
    const bytes = (SHARE * state.tenants!.capacityBytes) / state.members().length;
    // All its clients can lose their connections at once, as when a proxy restarts.
    const keptMin = Math.max(KEPT_MIN, isTight(state) ? 0 : tenant.record.connectionsMax);
    const keptMax = Math.max(keptMin, Math.min(tenant.leasesMax, bytes / MEMORY_COST.lease));
    for (const [lease, epoch] of sessions) {
      if (sessions.size <= keptMax) return;
      sessions.delete(lease);
      if (!this.#isAbandoned(lease, epoch)) continue;
      gateOf(replica, clock).shares.refuse(tenant, 'sessions');
      // This can run inside apply. The command is void if the client has reconnected meanwhile.
      scheduler.post(() => void replica.submit(closeSessionCommand({ lease, epoch })));
    }
  }

  #isAbandoned(handle: LeaseHandle, epoch: number): boolean {
    const lease = this.#settings.replica.state.lease(handle);
    return lease?.tenant === 0 && lease.epoch === epoch && lease.keyCount === 0;
  }
}
