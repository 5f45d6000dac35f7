// The rules for adding and changing a tenant. Apply runs them, so a change needs a feature level.

import { type ByteString, formatBytes, fromByteString, printable, utf8Text } from '@lockstep/model';
import {
  bindingsOf,
  boundsShares,
  locationsOf,
  type NameSpace,
  type StateReader,
} from '@lockstep/state-machine';
import { tenantsOf, usageOf } from './directory.ts';
import type { Limits, NewCredential, Prefix, TenantRecord } from './record.ts';
import { Tenant } from './tenant.ts';

export interface TenantChange {
  readonly name: string;
  /** True adds the tenant, and false changes an existing one. */
  readonly isNew: boolean;
  readonly limits?: Partial<Limits>;
  /** Removals come first. A removed prefix matches whether or not it is read-only. */
  readonly removePrefixes?: readonly Prefix[];
  readonly addPrefixes?: readonly Prefix[];
  /** By their numbers. */
  readonly removeCredentials?: readonly number[];
  readonly addCredentials?: readonly NewCredential[];
  /** For a new tenant: the Redis database to own. With `adoptsKeys`, it need not be empty. */
  readonly database?: { readonly number: number; readonly adoptsKeys: boolean } | undefined;
}

/** Why nothing was changed. `busy`: another tenant is being counted; try again shortly. */
export class Refusal {
  readonly kind: 'invalid' | 'unknown' | 'conflict' | 'busy';
  readonly message: string;
  readonly hint: string | undefined;

  constructor(kind: Refusal['kind'], message: string, hint?: string) {
    this.kind = kind;
    this.message = message;
    this.hint = hint;
  }
}

export const TENANT_LIMITS = {
  tenants: 10_000,
  prefixes: 64,
  credentials: 64,
  /** Of a prefix, and of a certificate's name. */
  textBytes: 256,
} as const;

export const DEFAULT_LIMITS: Limits = {
  quotaBytes: 0,
  leasesMax: 10_000,
  connectionsMax: 2000,
  watchesMax: 100_000,
};

const NAME = /^[a-z0-9][a-z0-9_-]{0,62}$/;
/** The protocols' own users. Names whose default prefixes are impossible are refused too. */
const RESERVED_NAMES: readonly string[] = ['admin', 'default', 'root', 'super'];

export const quoted = (text: ByteString): string =>
  `'${printable(utf8Text(fromByteString(text)))}'`;

export const unknownTenant = (name: string): Refusal =>
  new Refusal('unknown', `there is no tenant '${printable(name)}'`, 'see `lockstep tenant list`');

export const defaultPrefixes = (reader: StateReader, name: string, hasDatabase = false): Prefix[] =>
  reader
    .tenants!.spaces.filter((space) => !hasDatabase || space.lastDatabase === undefined)
    .flatMap((space) =>
      space
        .defaultPrefixes(name)
        .map((prefix) => ({ space: space.name, prefix, isReadOnly: false })),
    );

/** The tenant as it would be after a change. It changes nothing. */
export function planChange(reader: StateReader, change: TenantChange): Tenant | Refusal {
  const former = tenantsOf(reader).named(change.name);
  if (!change.isNew && former === undefined) return unknownTenant(change.name);
  const refusal =
    (change.isNew ? refuseName(reader, change.name) : undefined) ?? refuseRemovals(change, former);
  if (refusal !== undefined) return refusal;
  const record = changedRecord(reader, change, former?.record);
  const tenant = new Tenant(change.name, record, tenantsOf(reader));
  return (
    refuseDatabase(reader, tenant, change) ??
    refusePrefixes(reader, tenant, change.addPrefixes ?? []) ??
    refuseCredentials(reader, tenant) ??
    (tenant.prefixVersion === former?.prefixVersion ? undefined : refuseBridges(reader, tenant)) ??
    refuseQuota(reader, tenant, former) ??
    tenant
  );
}

const describePrefix = ({ space, prefix }: Prefix): string =>
  `${printable(space)} prefix ${quoted(prefix)}`;

const isSame = (a: Prefix, b: Prefix): boolean => a.space === b.space && a.prefix === b.prefix;

function changedRecord(
  reader: StateReader,
  change: TenantChange,
  former?: TenantRecord,
): TenantRecord {
  const { lastTenant, lastCredential } = tenantsOf(reader).settings;
  const { removePrefixes = [], addPrefixes = [], removeCredentials = [] } = change;
  const had = former?.prefixes ?? [];
  const removed = had.filter((one) => removePrefixes.some((other) => isSame(one, other)));
  const ownsOthers = [...removed, ...addPrefixes].some(({ isReadOnly }) => !isReadOnly);
  const added = (change.addCredentials ?? []).map((credential, at) => {
    return { ...credential, number: lastCredential + 1 + at, addedAt: reader.wall };
  });
  const kept = former?.credentials.filter(({ number }) => !removeCredentials.includes(number));
  return {
    ...DEFAULT_LIMITS,
    ...former,
    ...change.limits,
    ...(change.database && { database: change.database.number }),
    kind: 'tenant',
    id: former?.id ?? lastTenant + 1,
    prefixVersion: (former?.prefixVersion ?? 0) + Number(ownsOthers),
    prefixes: [...had.filter((one) => !removed.includes(one)), ...addPrefixes],
    credentials: [...(kept ?? []), ...added],
  };
}

function refuseName(reader: StateReader, name: string): Refusal | undefined {
  const tenants = tenantsOf(reader);
  const shown = `'${printable(name)}'`;
  if (!NAME.test(name)) {
    const hint =
      'use up to 63 lower-case letters, digits, - and _, and begin with a letter or digit';
    return new Refusal('invalid', `${shown} is not a valid tenant name`, hint);
  }
  const hasFault = (space: NameSpace): boolean =>
    space.defaultPrefixes(name).some((prefix) => space.faultOf?.(prefix) !== undefined);
  if (RESERVED_NAMES.includes(name) || reader.tenants!.spaces.some(hasFault)) {
    const why = `the name ${shown} is reserved: a protocol or a lock library uses it`;
    return new Refusal('invalid', why, 'choose another name');
  }
  if (tenants.named(name) !== undefined) {
    const hint = `change it with \`lockstep tenant set ${name}\``;
    return new Refusal('conflict', `the tenant ${shown} already exists`, hint);
  }
  if (tenants.size < TENANT_LIMITS.tenants) return undefined;
  return new Refusal('conflict', `the cluster has ${tenants.size} tenants, which is the limit`);
}

function refuseRemovals(change: TenantChange, former: Tenant | undefined): Refusal | undefined {
  const { prefixes = [], credentials = [] } = former?.record ?? {};
  const hint = `see \`lockstep tenant show ${change.name}\``;
  const prefix = change.removePrefixes?.find((one) => !prefixes.some((had) => isSame(one, had)));
  if (prefix !== undefined) {
    return new Refusal('unknown', `tenant ${change.name} has no ${describePrefix(prefix)}`, hint);
  }
  const number = change.removeCredentials?.find((n) => !credentials.some((c) => c.number === n));
  if (number === undefined) return undefined;
  return new Refusal('unknown', `tenant ${change.name} has no secret ${number}`, hint);
}

function refuseDatabase(
  reader: StateReader,
  { name, database, record }: Tenant,
  change: TenantChange,
): Refusal | undefined {
  if (database === undefined) return undefined;
  const space = reader.tenants!.spaces.find((one) => one.lastDatabase !== undefined);
  const last = space?.lastDatabase ?? 0;
  if (database < 1 || database > last) {
    return new Refusal('invalid', `a tenant can own one of the Redis databases 1 to ${last}`);
  }
  // Its clients could not reach those keys, so a bridge on one would not exclude them.
  if (record.prefixes.some((one) => one.space === space!.name)) {
    const why = `tenant ${name} uses only Redis database ${database}, so it takes no Redis prefix`;
    return new Refusal('invalid', why, 'it owns every name in that database');
  }
  if (change.database === undefined) return undefined;
  // Its clients would no longer see the locks that they hold.
  if (!change.isNew) return new Refusal('invalid', 'only a new tenant can get a Redis database');
  return refuseTaken(reader, database, change.database.adoptsKeys);
}

function refuseTaken(reader: StateReader, database: number, adopts: boolean): Refusal | undefined {
  const tenants = tenantsOf(reader);
  const taken = (why: string, hint = 'choose another database'): Refusal =>
    new Refusal('conflict', `Redis database ${database} ${why}`, hint);
  const owner = tenants.byId(tenants.ownerOfDatabase(database) ?? 0);
  if (owner !== undefined) return taken(`belongs to tenant ${owner.name}`);
  if (!adopts && isInUse(reader, database)) {
    const hint = "choose another database, or add --adopt-keys if its data is this tenant's";
    return taken('has keys, waiters, high-water marks or bridges', hint);
  }
  const owners = new Set(reader.tenants!.ownersIn(database));
  const other = tenants.all().find(({ id }) => owners.has(id));
  return other && taken(`has data of tenant ${other.name}`);
}

export function isInUse(reader: StateReader, database: number): boolean {
  const [anyOwner] = reader.tenants!.ownersIn(database);
  if (anyOwner !== undefined) return true;
  return bindingsOf(reader)
    .flatMap((binding) => locationsOf(reader, binding))
    .some(({ keyspace: { tenants: rule } }) => rule !== 'shared' && rule?.database === database);
}

function refusePrefixes(
  reader: StateReader,
  tenant: Tenant,
  added: readonly Prefix[],
): Refusal | undefined {
  const { prefixes } = tenant.record;
  if (prefixes.length > TENANT_LIMITS.prefixes) {
    return new Refusal('invalid', `a tenant can have at most ${TENANT_LIMITS.prefixes} prefixes`);
  }
  const tenants = tenantsOf(reader);
  for (const one of added) {
    const fault = faultOf(reader.tenants!.spaces, one);
    if (fault === undefined) continue;
    return new Refusal('invalid', `the ${describePrefix(one)} is not possible: ${fault}`);
  }
  for (const one of added) {
    const what = `the ${describePrefix(one)}`;
    const own = prefixes.find((other) => other !== one && collide(one, other));
    if (own !== undefined) {
      const why = `${what} overlaps the tenant's own prefix ${quoted(own.prefix)}`;
      return new Refusal('conflict', why, 'to replace that one, add --remove-prefix');
    }
    const other = tenants.prefixesOf(one.space).overlap(one.prefix, tenant.id);
    if (other === undefined || one.isReadOnly) continue;
    const owner = tenants.byId(other.owner)!.name;
    const why = `${what} overlaps ${quoted(other.prefix)} of tenant ${owner}`;
    const hint =
      other.prefix === `${owner}-channel` && !one.prefix.startsWith(`${other.prefix}:`)
        ? `narrow that prefix with \`lockstep tenant set ${owner} --remove-prefix ` +
          `${one.space}=${other.prefix} --add-prefix ${one.space}=${other.prefix}:\``
        : 'only read-only prefixes may overlap';
    return new Refusal('conflict', why, hint);
  }
  return undefined;
}

function collide(a: Prefix, b: Prefix): boolean {
  if (a.space !== b.space || a.isReadOnly || b.isReadOnly) return isSame(a, b);
  return a.prefix.startsWith(b.prefix) || b.prefix.startsWith(a.prefix);
}

function faultOf(
  spaces: readonly NameSpace[],
  { space: name, prefix }: Prefix,
): string | undefined {
  const space = spaces.find((one) => one.name === name);
  if (space === undefined) return `the protocols are ${spaces.map((one) => one.name).join(', ')}`;
  if (prefix === '') return 'it would cover every name';
  if (prefix.length > TENANT_LIMITS.textBytes)
    return `it has over ${TENANT_LIMITS.textBytes} bytes`;
  if (space.isTree && !prefix.endsWith('/')) return 'it must end with a slash';
  return space.faultOf?.(prefix);
}

function refuseCredentials(reader: StateReader, { id, record }: Tenant): Refusal | undefined {
  const tenants = tenantsOf(reader);
  const { credentials } = record;
  if (credentials.length > TENANT_LIMITS.credentials) {
    const why = `a tenant can have ${TENANT_LIMITS.credentials} secrets and certificate names`;
    return new Refusal('invalid', why, 'revoke one first');
  }
  for (const one of credentials) {
    const { kind, value } = one;
    if (value === '' || value.length > TENANT_LIMITS.textBytes) {
      return new Refusal('invalid', `a ${kind} name needs 1 to ${TENANT_LIMITS.textBytes} bytes`);
    }
    const what = kind === 'secret' ? 'this secret' : `the certificate name ${quoted(value)}`;
    if (
      credentials.some((other) => other !== one && other.kind === kind && other.value === value)
    ) {
      return new Refusal('conflict', `the tenant already has ${what}`);
    }
    const holder = tenants.holderOf(tenants.principalOf(one) ?? 0);
    if (holder === undefined || holder.id === id) continue;
    return new Refusal('conflict', `${what} belongs to tenant ${holder.name}`);
  }
  return undefined;
}

function refuseBridges(reader: StateReader, tenant: Tenant): Refusal | undefined {
  const split = bindingsOf(reader).find((one) => tenant.ownsPartOf(locationsOf(reader, one)));
  if (split === undefined) return undefined;
  return new Refusal(
    'conflict',
    `tenant ${tenant.name} would own only a part of the bridge ${quoted(split.name)}`,
    'give it prefixes for all places of the bridge, or remove the bridge',
  );
}

function refuseQuota(reader: StateReader, tenant: Tenant, former?: Tenant): Refusal | undefined {
  const { quotaBytes } = tenant;
  if (quotaBytes === 0 || quotaBytes === former?.quotaBytes) return undefined;
  const usage =
    former?.prefixVersion === tenant.prefixVersion ? usageOf(reader, former) : undefined;
  if (usage?.isCounting === false && usage.bytes > quotaBytes) return belowUse(tenant, usage.bytes);
  if (quotaBytes < (former?.quotaBytes ?? 0)) return undefined;
  const { capacityBytes } = reader.tenants!;
  const others = tenantsOf(reader).reservedBytes - (former?.quotaBytes ?? 0);
  if (others + quotaBytes <= capacityBytes)
    return refuseCrowding(reader, tenant, capacityBytes - others);
  return new Refusal(
    'conflict',
    `the quotas would add up to ${formatBytes(others + quotaBytes)}, but the cluster holds ` +
      `${formatBytes(capacityBytes)} for tenants: 80 % of its quota or memory limit`,
    `give at most ${formatBytes(Math.max(0, capacityBytes - others))}, lower another quota, or ` +
      "raise quota-backend-bytes and the members' memory",
  );
}

/** A new quota must leave each tenant without one a quarter more than it uses, and 64 KiB. */
const neededBytes = (usedBytes: number): number => Math.ceil(1.25 * usedBytes) + 64 * 1024;

function refuseCrowding(
  reader: StateReader,
  tenant: Tenant,
  freeBytes: number,
): Refusal | undefined {
  if (!boundsShares(reader)) return undefined;
  const sharers = tenantsOf(reader)
    .all()
    .filter(({ id, quotaBytes }) => quotaBytes === 0 && id !== tenant.id)
    .map((one) => ({ name: one.name, ...usageOf(reader, one)! }));
  if (sharers.some(({ isCounting }) => isCounting)) return BEING_COUNTED;
  const needed = sharers.reduce((sum, { bytes }) => sum + neededBytes(bytes), 0);
  if (tenant.quotaBytes + needed <= freeBytes) return undefined;
  const largest = sharers.reduce((a, b) => (b.bytes > a.bytes ? b : a));
  return new Refusal(
    'conflict',
    `the quota would leave ${formatBytes(freeBytes - tenant.quotaBytes)} for the tenants without ` +
      `a quota, which need ${formatBytes(needed)}: ` +
      `${largest.name} uses ${formatBytes(largest.bytes)}`,
    `give less than ${formatBytes(Math.max(0, freeBytes - needed))}, lower another quota, or ` +
      "raise quota-backend-bytes and the members' memory",
  );
}

export const BEING_COUNTED: Refusal = new Refusal(
  'busy',
  "another tenant's data is being counted",
  'try again',
);

export const belowUse = ({ name, quotaBytes }: Tenant, usedBytes: number): Refusal =>
  new Refusal(
    'conflict',
    `the quota of ${formatBytes(quotaBytes)} is below the ${formatBytes(usedBytes)} that the ` +
      `names and leases of tenant ${name} already use`,
    'give a larger quota, or delete some of its data first',
  );
