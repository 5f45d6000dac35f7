import type { ByteString, Principal, Sliced } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import {
  FIRST_TENANT_PRINCIPAL,
  isTenantPrincipal,
  type KeyspaceDefinition,
  type KeyspaceIndex,
  type LiveRecord,
  type Location,
  type NameSpace,
  type StateReader,
  type Tenancy,
  type TenantId,
  type TenantUsage,
  type Usage,
} from '@lockstep/state-machine';
import { PrefixTable } from './prefix-table.ts';
import {
  INITIAL_SETTINGS,
  type NewCredential,
  SETTINGS_KEY,
  type Settings,
  type StoredValue,
  storedValueCodec,
} from './record.ts';
import { comparedName, NOBODY, Tenant } from './tenant.ts';

/** Finds tenants by name, id, credential and owned name. */
export class TenantDirectory implements KeyspaceIndex<StoredValue>, Tenancy {
  settings: Settings = INITIAL_SETTINGS;
  version = 0;
  /** The sum of all quotas. */
  reservedBytes = 0;
  readonly #byName = new Map<string, Tenant>();
  readonly #byId = new Map<TenantId, Tenant>();
  readonly #byPrincipal = new Map<Principal, Tenant>();
  readonly #principals = {
    secret: new Map<ByteString, Principal>(),
    certificate: new Map<ByteString, Principal>(),
  };
  readonly #prefixes = new Map<string, PrefixTable>();
  readonly #databases = new Map<number, TenantId>();

  changed(name: ByteString, _: unknown, after: LiveRecord<StoredValue> | undefined): void {
    const value = after?.value;
    this.version++;
    if (name === SETTINGS_KEY) {
      this.settings = value?.kind === 'settings' ? value : INITIAL_SETTINGS;
      return;
    }
    const former = this.#byName.get(name);
    if (former !== undefined) this.#remove(former);
    if (value?.kind === 'tenant') this.#add(new Tenant(name, value, this));
  }

  #add(tenant: Tenant): void {
    this.#byName.set(tenant.name, tenant);
    this.#byId.set(tenant.id, tenant);
    if (tenant.database !== undefined) this.#databases.set(tenant.database, tenant.id);
    this.reservedBytes += tenant.quotaBytes;
    for (const { kind, value, number } of tenant.record.credentials) {
      this.#principals[kind].set(value, FIRST_TENANT_PRINCIPAL + number);
      this.#byPrincipal.set(FIRST_TENANT_PRINCIPAL + number, tenant);
    }
    for (const { space, prefix, isReadOnly } of tenant.record.prefixes) {
      if (!isReadOnly) this.prefixesOf(space).add(prefix, tenant.id);
    }
  }

  #remove(tenant: Tenant): void {
    this.#byName.delete(tenant.name);
    this.#byId.delete(tenant.id);
    if (tenant.database !== undefined) this.#databases.delete(tenant.database);
    this.reservedBytes -= tenant.quotaBytes;
    for (const { kind, value, number } of tenant.record.credentials) {
      this.#principals[kind].delete(value);
      this.#byPrincipal.delete(FIRST_TENANT_PRINCIPAL + number);
    }
    for (const { space, prefix, isReadOnly } of tenant.record.prefixes) {
      if (!isReadOnly) this.prefixesOf(space).remove(prefix);
    }
  }

  prefixesOf(space: string): PrefixTable {
    let table = this.#prefixes.get(space);
    if (table === undefined) {
      table = new PrefixTable();
      this.#prefixes.set(space, table);
    }
    return table;
  }

  get size(): number {
    return this.#byId.size;
  }

  get count(): Settings['count'] {
    return this.settings.count;
  }

  /** True after `lockstep auth enable`. */
  get requiresLogin(): boolean {
    return this.settings.auth === 'enabled';
  }

  /** Sorted by name. */
  all(): Tenant[] {
    return [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  named(name: string): Tenant | undefined {
    return this.#byName.get(name);
  }

  byId(id: TenantId): Tenant | undefined {
    return this.#byId.get(id);
  }

  holderOf(principal: Principal): Tenant | undefined {
    return this.#byPrincipal.get(principal);
  }

  principalOf({ kind, value }: NewCredential): Principal | undefined {
    return this.#principals[kind].get(value);
  }

  /** 0 if its tenant was removed and left data. Undefined if prefixes decide in it. */
  ownerOfDatabase(database: number): TenantId | undefined {
    return this.settings.abandoned?.includes(database) ? 0 : this.#databases.get(database);
  }

  ownerOf(space: NameSpace, name: ByteString, database?: number): TenantId {
    const owner = database ? this.ownerOfDatabase(database) : undefined;
    if (owner !== undefined) return owner;
    return this.#prefixes.get(space.name)?.find(comparedName(space, name))?.owner ?? 0;
  }

  partOwnerOf(locations: readonly Location[]): string | undefined {
    return this.all().find((tenant) => tenant.ownsPartOf(locations))?.name;
  }
}

export const TENANTS: KeyspaceDefinition<StoredValue> = {
  id: 0x0600,
  name: 'tenants',
  since: SINCE.tenants,
  unnumbered: true,
  history: false,
  ordered: false,
  codec: storedValueCodec,
  index: () => new TenantDirectory(),
};

const EMPTY = new TenantDirectory();

/** It is empty for a state machine without the tenants' extension. Do not keep it. */
export const tenantsOf = (reader: StateReader): TenantDirectory =>
  (reader.tenants?.directory as TenantDirectory | undefined) ?? EMPTY;

/**
 * Undefined for a principal that is no tenant's. A revoked one gives a tenant with the id 0, which
 * may do nothing. Call it for each request.
 */
export function tenantOf(reader: StateReader, principal: Principal): Tenant | undefined {
  if (!isTenantPrincipal(principal)) return undefined;
  return tenantsOf(reader).holderOf(principal) ?? NOBODY;
}

/** Undefined for a tenant that does not exist. */
export const usageOf = (reader: StateReader, { id }: Tenant): TenantUsage | undefined =>
  reader.tenants?.usageOf(id);

/** Counts from scratch. The result is exact only if the state does not change meanwhile. */
export const recount = (reader: StateReader, tenant: Tenant): Sliced<Usage> =>
  reader.tenants!.measure(tenant);
