import { fromByteString, utf8Text } from '@lockstep/model';
import { type Client, keyText } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import { type Tenant, tenantsOf, usageOf } from '@lockstep/tenants';
import type { ClientGroup, TenantList, TenantView } from './api.ts';

/** A member reports its groups with the most connections. */
const GROUPS_MAX = 1000;

export const finite = (bytes: number): number | null => (Number.isFinite(bytes) ? bytes : null);

export function tenantView(state: StateView, tenant: Tenant): TenantView {
  const { quotaBytes, leasesMax, connectionsMax, watchesMax, credentials } = tenant.record;
  const usage = usageOf(state, tenant);
  return {
    name: tenant.name,
    prefixes: tenant.record.prefixes.map(({ space, prefix, isReadOnly }) => ({
      protocol: space,
      prefix: keyText(prefix),
      ...(isReadOnly && { readOnly: true }),
    })),
    ...(tenant.database !== undefined && { redisDatabase: tenant.database }),
    secrets: credentials
      .filter(({ kind }) => kind === 'secret')
      .map(({ number, addedAt }) => ({ id: number, addedAt })),
    certificates: credentials
      .filter(({ kind }) => kind === 'certificate')
      .map(({ value }) => utf8Text(fromByteString(value))),
    quotaBytes,
    leasesMax,
    connectionsMax,
    watchesMax,
    usedBytes: usage?.bytes ?? 0,
    limitBytes: finite(usage?.limitBytes ?? quotaBytes),
    leases: usage?.leases ?? 0,
    ...(usage?.isCounting && { counting: true }),
  };
}

export function tenantList(state: StateView): TenantList {
  const tenants = tenantsOf(state);
  return {
    tenants: tenants.all().map((tenant) => tenantView(state, tenant)),
    authEnabled: tenants.requiresLogin,
    reservedBytes: tenants.reservedBytes,
    capacityBytes: finite(state.tenants?.capacityBytes ?? 0),
  };
}

export function groupClients(member: string, clients: readonly Client[]): ClientGroup[] {
  const groups = new Map<string, ClientGroup>();
  for (const { connection, watches, secretId } of clients) {
    const { protocol, host: address } = connection;
    const key = `${protocol} ${address} ${secretId}`;
    const { connections = 0, watches: others = 0 } = groups.get(key) ?? {};
    const counts = { connections: connections + 1, watches: others + watches };
    groups.set(key, { member, protocol, address, ...(secretId && { secretId }), ...counts });
  }
  return [...groups.values()].sort((a, b) => b.connections - a.connections).slice(0, GROUPS_MAX);
}
