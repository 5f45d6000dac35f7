// Alarms and `doctor`'s findings about tenants that have reached a limit.
import type { Clock } from '@lockstep/model';
import { formatBytes } from '@lockstep/model';
import { memberName, type Replica } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import {
  gateOf,
  planChange,
  Refusal,
  type Tenant,
  type TenantGate,
  type TenantUsage,
  tenantsOf,
  usageOf,
} from '@lockstep/tenants';
import type { Alarm } from '../api.ts';

const NEARLY_FULL = 0.9;
/** The first of these factors that fits is advised. Each ends the alarm. */
const RAISES = [2, 1.5, 1.15];
const TENANTS_NAMED_MAX = 5;
const FINDING_MS = 3_600_000;
const FINDINGS_MAX = 20;
const MORE_SPACE = "raise quota-backend-bytes and the members' memory";

interface Use extends TenantUsage {
  readonly tenant: Tenant;
}

const usesOf = (state: StateView, tenants: readonly Tenant[]): Use[] =>
  tenants.map((tenant) => ({ tenant, ...usageOf(state, tenant)! }));

function listed(uses: readonly Use[], describe: (use: Use) => string): string {
  const texts = uses.slice(0, TENANTS_NAMED_MAX).map(describe);
  if (uses.length > texts.length) texts.push(`and ${uses.length - texts.length} more`);
  return texts.join(', ');
}

const bytesUsed = ({ tenant, bytes, limitBytes }: Use): string =>
  `${tenant.name} uses ${formatBytes(bytes)} of ${formatBytes(limitBytes)}`;

/** One alarm for each kind of limit, with all tenants that are near it, the fullest first. */
export function tenantAlarms(state: StateView, tenants = tenantsOf(state).all()): Alarm[] {
  const uses = usesOf(state, tenants);
  const full = uses
    .filter(({ bytes, limitBytes }) => bytes >= NEARLY_FULL * limitBytes)
    .sort((a, b) => b.bytes * a.limitBytes - a.bytes * b.limitBytes || b.bytes - a.bytes);
  return [
    ...quotaAlarm(
      state,
      full.filter(({ tenant }) => tenant.quotaBytes > 0),
    ),
    ...sharedSpaceAlarm(full.filter(({ tenant }) => tenant.quotaBytes === 0)),
    ...leaseAlarm(uses.filter(({ tenant, leases }) => leases > NEARLY_FULL * tenant.leasesMax)),
  ];
}

function quotaAlarm(state: StateView, full: readonly Use[]): Alarm[] {
  if (full.length === 0) return [];
  const {
    tenant: { name, quotaBytes },
    bytes,
  } = full[0]!;
  const who = full.length === 1 ? 'A tenant is' : 'Tenants are';
  const fits = (mebibytes: number): boolean => {
    const limits = { quotaBytes: mebibytes * 2 ** 20 };
    return !(planChange(state, { name, isNew: false, limits }) instanceof Refusal);
  };
  const mebibytes = RAISES.map((factor) =>
    Math.ceil((factor * Math.max(bytes, quotaBytes)) / 2 ** 20),
  ).find(fits);
  const raise = mebibytes
    ? ', or an administrator can raise its quota'
    : `. The cluster has no room for a larger quota: lower another one, or ${MORE_SPACE}`;
  return [
    {
      id: 'tenant-quota',
      level: 'warning',
      reason: `${who} at or near the quota: ${listed(full, bytesUsed)}.`,
      remedy: `A full tenant cannot add data or take new locks. It must delete keys${raise}.`,
      command: mebibytes
        ? `lockstep tenant set ${name} --quota ${mebibytes}MiB`
        : 'lockstep tenant list',
    },
  ];
}

function sharedSpaceAlarm(full: readonly Use[]): Alarm[] {
  if (full.length === 0) return [];
  return [
    {
      id: 'tenant-shared-space',
      level: 'warning',
      reason: `The space for tenants without a quota is nearly full: ${listed(full, bytesUsed)}.`,
      remedy: `A full tenant cannot take new locks. Delete keys, lower a quota, or ${MORE_SPACE}.`,
      command: 'lockstep tenant list',
    },
  ];
}

function leaseAlarm(full: readonly Use[]): Alarm[] {
  if (full.length === 0) return [];
  const { tenant, leases } = full[0]!;
  const uses = listed(
    full,
    (one) => `${one.tenant.name} has ${one.leases} of ${one.tenant.leasesMax}`,
  );
  return [
    {
      id: 'tenant-leases',
      level: 'warning',
      reason: `A tenant is at or near its limit on leases and sessions: ${uses}.`,
      remedy: 'Check that its clients end their leases, or raise the limit.',
      command: `lockstep tenant set ${tenant.name} --max-leases ${2 * leases}`,
    },
  ];
}

/** The quotas fitted when they were set, but the cluster's limit can fall afterwards. */
export function spaceAlarms(state: StateView): Alarm[] {
  const { reservedBytes } = tenantsOf(state);
  if (reservedBytes === 0 || reservedBytes <= state.tenants!.capacityBytes) return [];
  return [
    {
      id: 'tenant-overcommitted',
      level: 'warning',
      reason:
        `The tenants' quotas add up to ${formatBytes(reservedBytes)}, but the cluster holds ` +
        `${formatBytes(state.tenants!.capacityBytes)} for tenants.`,
      remedy: `One tenant can fill the cluster for all. Lower a quota, or ${MORE_SPACE}.`,
      command: 'lockstep tenant list',
    },
  ];
}

type ReachedLimit = Parameters<TenantGate['shares']['refuse']>[1];

const TEXTS: Readonly<Record<ReachedLimit, readonly [did: string, remedy: string]>> = {
  connections: ['reached its limit on connections', 'Close some, or raise its --max-connections.'],
  port: [
    "reached its share of the member's connections",
    "Close some, or raise the member's limit: ulimit -n, --redis-max-clients or maxCnxns.",
  ],
  watches: ['reached its limit on watches', 'Cancel some, or raise its --max-watches.'],
  subscriptions: [
    'reached its share of the space for Redis subscriptions',
    `Use fewer or shorter channels, or ${MORE_SPACE}.`,
  ],
  sessions: [
    'left so many unused ZooKeeper sessions that the oldest were ended',
    'Look for a client that reconnects in a loop without closing its session.',
  ],
  memory: [
    'had connections closed because they held too much memory',
    'Look for clients that do not read, or that keep many watches, requests or tracked keys.',
  ],
  history: [
    "rewrote etcd keys so fast that all tenants' history was compacted early",
    `Write less often or smaller values, or ${MORE_SPACE}.`,
  ],
  scripts: [
    'filled the Redis script cache, and lost its oldest scripts',
    'Pass values as arguments instead of putting them into scripts.',
  ],
  deletions: [
    'found the space for deleted Redis collections or Consul keys full',
    `Delete fewer large collections or long keys, or ${MORE_SPACE}.`,
  ],
};

/** The limits that tenants have reached at this member in the last hour, the latest first. */
export function limitFindings(replica: Replica, clock: Clock): Alarm[] {
  const { shares } = gateOf(replica, clock);
  const member = memberName(replica.state, replica.member);
  const nowMs = clock.wallMs();
  return tenantsOf(replica.state)
    .all()
    .flatMap((tenant) =>
      shares
        .reachedBy(tenant)
        .map(([limit, at]) => ({ tenant, limit, ageMs: Math.max(0, nowMs - at) })),
    )
    .filter(({ ageMs }) => ageMs < FINDING_MS)
    .sort((a, b) => a.ageMs - b.ageMs)
    .slice(0, FINDINGS_MAX)
    .map(({ tenant: { name }, limit, ageMs }) => ({
      id: `tenant-${limit}`,
      level: 'warning',
      reason:
        `Tenant ${name} ${TEXTS[limit][0]} ` + `(at ${member}, ${Math.round(ageMs / 1000)} s ago).`,
      remedy: TEXTS[limit][1],
      command: `lockstep tenant show ${name}`,
    }));
}
