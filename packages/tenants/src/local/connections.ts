import type { Principal } from '@lockstep/model';
import type { Client } from '@lockstep/replica';
import type { TenantId } from '@lockstep/state-machine';
import type { TenantDirectory } from '../state/directory.ts';
import type { Prefix } from '../state/record.ts';
import type { Tenant } from '../state/tenant.ts';

interface Present {
  /** As of the last `outdated`. */
  tenant: Tenant;
  /** Each connection with the credential that it used last, so that a rotation closes none. */
  readonly clients: Map<Client, Principal>;
  /** How many more watches may start before they are added up again. */
  watchesLeft: number;
}

export interface ConnectionCounts {
  readonly connections: number;
  readonly watches: number;
}

/** One member's connections by tenant. A proxy's connection can belong to several. */
export class Connections {
  readonly #present = new Map<TenantId, Present>();
  readonly #tenantsOf = new Map<Client, Set<TenantId>>();

  /** False if the tenant has too many connections. */
  add(client: Client, tenant: Tenant, principal: Principal): boolean {
    let present = this.#present.get(tenant.id);
    const known = present?.clients.get(client);
    if (known === principal) return true;
    if (known === undefined && (present?.clients.size ?? 0) >= tenant.record.connectionsMax) {
      return false;
    }
    present ??= { tenant, clients: new Map(), watchesLeft: 0 };
    present.clients.set(client, principal);
    this.#present.set(tenant.id, present);
    this.#tenantsOf.set(
      client,
      (this.#tenantsOf.get(client) ?? new Set<TenantId>()).add(tenant.id),
    );
    return true;
  }

  remove(client: Client): void {
    for (const id of this.#tenantsOf.get(client) ?? []) {
      const { clients } = this.#present.get(id)!;
      clients.delete(client);
      if (clients.size === 0) this.#present.delete(id);
    }
    this.#tenantsOf.delete(client);
  }

  countsOf(id: TenantId): ConnectionCounts {
    const clients = this.#present.get(id)?.clients;
    let watches = 0;
    for (const client of clients?.keys() ?? []) watches += client.watches;
    return { connections: clients?.size ?? 0, watches };
  }

  mayWatch({ id, record }: Tenant): boolean {
    const present = this.#present.get(id);
    if (present === undefined) return record.watchesMax > 0;
    if (present.watchesLeft <= 0)
      present.watchesLeft = record.watchesMax - this.countsOf(id).watches;
    return present.watchesLeft-- > 0;
  }

  /** The connections whose credential was revoked, or whose tenant has lost a prefix. */
  outdated(directory: TenantDirectory): Client[] {
    const found: Client[] = [];
    for (const [id, present] of this.#present) {
      const tenant = directory.byId(id);
      if (tenant === present.tenant) continue;
      // An open watch is not checked again, so it must end with its connection.
      const keepsPrefixes = present.tenant.record.prefixes.every((one) => isKept(one, tenant));
      for (const [client, principal] of present.clients) {
        if (!keepsPrefixes || directory.holderOf(principal) === undefined) found.push(client);
      }
      present.tenant = tenant ?? present.tenant;
      present.watchesLeft = 0;
    }
    return found;
  }
}

const isKept = ({ space, prefix }: Prefix, tenant: Tenant | undefined): boolean =>
  tenant?.record.prefixes.some((one) => one.space === space && prefix.startsWith(one.prefix)) ===
  true;
