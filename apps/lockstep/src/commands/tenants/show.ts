import type { ClientGroups, TenantDetail, TenantList, TenantView } from '@lockstep/admin/api';
import { formatBytes, printable } from '@lockstep/model';
import { askAny, pathWith } from '../../client/admin-client.ts';
import { printJson } from '../../client/output.ts';
import { suggested } from '../../client/suggested-command.ts';
import { printTable } from '../../client/table.ts';

export interface TenantFlags {
  readonly admin: readonly string[];
  readonly json?: boolean | undefined;
  readonly reason?: string | undefined;
}

export const printLines = (lines: readonly string[]): void =>
  console.log(lines.map(printable).join('\n'));

const usedText = ({ usedBytes, counting }: TenantView): string =>
  counting ? 'being counted' : formatBytes(usedBytes);

function quotaText({ quotaBytes, usedBytes }: TenantView): string {
  if (quotaBytes === 0) return 'none';
  return `${formatBytes(quotaBytes)} (${Math.floor((100 * usedBytes) / quotaBytes)} % used)`;
}

function listedQuota(tenant: TenantView): string {
  const { quotaBytes, usedBytes, limitBytes } = tenant;
  if (quotaBytes > 0 || limitBytes === null) return quotaText(tenant);
  if (limitBytes === 0) return 'none (no space left)';
  const percent = Math.floor((100 * usedBytes) / limitBytes);
  return `none (${percent} % of ${formatBytes(limitBytes)} used)`;
}

export async function printTenants({ admin, json }: TenantFlags): Promise<void> {
  const list = await askAny<TenantList>(admin, '/api/tenants');
  if (json) return printJson(list);
  if (list.tenants.length === 0) return console.log('no tenants; see `lockstep tenant add`');
  printTable(
    ['name', 'used', 'quota', 'leases'],
    list.tenants.map((one) => [one.name, usedText(one), listedQuota(one), String(one.leases)]),
  );
  const of = list.capacityBytes === null ? '' : ` of ${formatBytes(list.capacityBytes)}`;
  console.log(`Quotas reserve ${formatBytes(list.reservedBytes)}${of}.`);
  if (!list.authEnabled) console.log(stillOpen());
}

export const stillOpen = (): string =>
  `Anonymous clients can reach all data until you run: ${suggested('lockstep auth enable')}`;

export function tenantLines(tenant: TenantView): string[] {
  const { prefixes, secrets, certificates, limitBytes } = tenant;
  const protocols = [...new Set(prefixes.map(({ protocol }) => protocol))].sort();
  const prefixesOf = (protocol: string): string[] =>
    prefixes
      .filter((one) => one.protocol === protocol)
      .map(({ prefix, readOnly }) => (readOnly ? `${prefix} (read-only)` : prefix));
  const isShared = tenant.quotaBytes === 0 && limitBytes !== null;
  const share = isShared ? `; it can use ${formatBytes(limitBytes)} of the unreserved space` : '';
  const day = (ms: number): string => new Date(ms).toISOString().slice(0, 10);
  const rows: readonly (readonly [string, string])[] = [
    ['tenant', tenant.name],
    ['used', usedText(tenant)],
    ['quota', quotaText(tenant) + share],
    ['leases', `${tenant.leases} of ${tenant.leasesMax}`],
    ['each member', `at most ${tenant.connectionsMax} connections, ${tenant.watchesMax} watches`],
    ...protocols.map((protocol) => [protocol, prefixesOf(protocol).join('  ')] as const),
    ...(tenant.redisDatabase === undefined
      ? []
      : [
          ['redis', `all of database ${tenant.redisDatabase}, which its clients see as 0`] as const,
        ]),
    ['secrets', secrets.map(({ id, addedAt }) => `id ${id} (added ${day(addedAt)})`).join(', ')],
    ['certificates', certificates.join(', ')],
  ];
  return rows.map(([label, text]) => `${label.padEnd(14)}${text || 'none'}`);
}

export function printClients({ clients, missing }: ClientGroups): void {
  if (clients.length > 0) {
    const hasSecrets = clients.some(({ secretId }) => secretId !== undefined);
    printTable(
      [
        'member',
        'protocol',
        'address',
        'connections',
        'watches',
        ...(hasSecrets ? ['secret'] : []),
      ],
      clients.map((one) => [
        ...[one.member, one.protocol, one.address, one.connections, one.watches].map(String),
        ...(hasSecrets ? [String(one.secretId ?? '-')] : []),
      ]),
    );
  }
  for (const { member, reason } of missing) {
    console.error(printable(`warning: ${member} ${reason}, so its clients are not listed`));
  }
}

function secretLines({ secretUse = [], secrets, missing }: TenantDetail): string[] {
  const time = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19)}Z`;
  const unknown = missing.length > 0 ? `; unknown at ${missing.map((one) => one.member)}` : '';
  return secretUse.map(({ id, connections, lastUsedAt, knownSince }, at) => {
    const line = (use: string): string => `secret ${id}`.padEnd(14) + use + unknown;
    if (connections > 0) return line(`in use by ${connections} of the connections`);
    if (lastUsedAt !== null && lastUsedAt >= knownSince)
      return line(`last used ${time(lastUsedAt)}`);
    if (secrets[at]!.addedAt >= knownSince) return line('never used');
    return line(`not used since a member started at ${time(knownSince)}`);
  });
}

function subscriptionLines({ subscriptions = [] }: TenantDetail): string[] {
  return subscriptions.map(({ member, usedBytes, limitBytes }) => {
    const of = limitBytes === null ? '' : ` of ${formatBytes(limitBytes)}`;
    return `subscriptions ${formatBytes(usedBytes)}${of} at ${member}`;
  });
}

export async function printTenant(name: string, { admin, json }: TenantFlags): Promise<void> {
  const tenant = await askAny<TenantDetail>(admin, pathWith('/api/tenant', { name }));
  if (json) return printJson(tenant);
  const connections = tenant.clients.reduce((sum, one) => sum + one.connections, 0);
  printLines([
    ...tenantLines(tenant),
    ...subscriptionLines(tenant),
    `${'connections'.padEnd(14)}${connections}`,
    ...secretLines(tenant),
  ]);
  printClients(tenant);
}
