// Alarms, metrics and `doctor`'s findings about tenants.

import type { Clock } from '@lockstep/model';
import { commandLine, named } from '@lockstep/model/names';
import { keyText, memberName, type Replica } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import {
  gateOf,
  planChange,
  Refusal,
  type RefusedName,
  type Tenant,
  tenantsOf,
  usageOf,
} from '@lockstep/tenants';
import type { Metric } from 'prom-client';
import type { Alarm, ClusterView, TenantFindings } from '../api.ts';
import { excerpt } from '../bridges/places.ts';
import type { ApiRoute } from '../route.ts';
import { scrapedNumbers } from '../scraped.ts';
import { limitFindings, tenantAlarms } from './limits.ts';
import { widened } from './request.ts';

const REFUSAL_FINDING_MS = 86_400_000;
const FINDINGS_MAX = 20;

/** Other alarms name clients, locks and tenants, and the traffic is everybody's. */
export function viewForTenant(view: ClusterView, state: StateView, tenant: Tenant): ClusterView {
  const shared = view.alarms.filter(({ id }) => id === 'no-quorum');
  return {
    ...view,
    alarms: [...shared, ...tenantAlarms(state, [tenant])],
    traffic: {},
    backup: undefined,
  };
}

/** Their labels name tenants, so anonymous callers of a protected member must not get them. */
export function tenantMetrics(replica: Replica, clock: Clock): Metric[] {
  const gate = gateOf(replica, clock);
  const gauge = (name: string, help: string, read: (tenant: Tenant) => number | undefined) =>
    scrapedNumbers('gauge', `lockstep_tenant_${name}`, help, 'tenant', () =>
      tenantsOf(replica.state)
        .all()
        .map((tenant) => [tenant.name, read(tenant) ?? 0]),
    );
  const usage = (tenant: Tenant) => usageOf(replica.state, tenant);
  return [
    gauge('used_bytes', "Bytes that count against the tenant's quota.", (one) => usage(one)?.bytes),
    gauge('quota_bytes', "The tenant's quota; 0 if it has none.", (one) => one.quotaBytes),
    gauge('leases', "The tenant's leases and sessions.", (one) => usage(one)?.leases),
    gauge(
      'connections',
      "The tenant's connections to this member.",
      (one) => gate.countsOf(one).connections,
    ),
    gauge('watches', "The tenant's watches at this member.", (one) => gate.countsOf(one).watches),
  ];
}

export function tenantFindingsRoute(replica: Replica, clock: Clock): ApiRoute {
  async function answer(): Promise<TenantFindings> {
    const member = memberName(replica.state, replica.member);
    const recent = gateOf(replica, clock)
      .refusals()
      .filter(({ lastAt }) => clock.wallMs() - lastAt < REFUSAL_FINDING_MS);
    return {
      findings: recent
        .reverse()
        .slice(0, FINDINGS_MAX)
        .map((one) => findingOf(member, one, obstacleOf(replica.state, one)))
        .concat(limitFindings(replica, clock)),
    };
  }
  return { method: 'GET', path: '/api/tenants/findings', answer };
}

/** Why the tenant cannot be given the prefix, as a sentence. */
function obstacleOf(state: StateView, refused: RefusedName): string | undefined {
  const { tenant: name, protocol: space, prefix } = refused;
  if (prefix === undefined) return undefined;
  const tenants = tenantsOf(state);
  const other = tenants.prefixesOf(space).overlap(prefix, tenants.named(name)!.id);
  if (other !== undefined) {
    return `The prefix ${excerpt(prefix)} is in use by tenant ${tenants.byId(other.owner)!.name}.`;
  }
  const addPrefixes = [{ space, prefix, isReadOnly: false }];
  const removePrefixes = widened(state, name, addPrefixes);
  const planned = planChange(state, { name, isNew: false, addPrefixes, removePrefixes });
  return planned instanceof Refusal ? `The prefix cannot be added: ${planned.message}.` : undefined;
}

function findingOf(member: string, refused: RefusedName, obstacle: string | undefined): Alarm {
  const { tenant, protocol, name, prefix, count } = refused;
  const times = count === 1 ? '' : ` (${count} such refusals)`;
  const what =
    name === '' ? `a range of all ${protocol} names` : `the ${protocol} name ${excerpt(name)}`;
  const reason = `${member} refused tenant ${tenant} ${what}${times}.`;
  const finding = { id: 'tenant-refused', level: 'warning', reason } as const;
  const change = "Change the client to use one of its tenant's prefixes";
  const show = `lockstep tenant show ${tenant}`;
  if (prefix === undefined) return { ...finding, remedy: `${change}.`, command: show };
  if (obstacle !== undefined)
    return { ...finding, remedy: `${obstacle} ${change}.`, command: show };
  const remedy = `${change}, or add this prefix.`;
  // A last star would be taken for a wildcard.
  const flag = named(keyText(`${protocol}=${prefix}`).replace(/\*$/, '\\x2a'));
  const command = commandLine`lockstep tenant set ${tenant} --add-prefix ${flag}`;
  return { ...finding, remedy, command };
}
