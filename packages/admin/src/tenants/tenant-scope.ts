// What a tenant may see at the admin port. Without a tenant, each function lets everything pass.
import type { ByteString, Principal } from '@lockstep/model';
import type { KeyStore } from '@lockstep/replica';
import type { NameSpace, StateReader, Use } from '@lockstep/state-machine';
import { TENANTS, type Tenant, tenantsOf } from '@lockstep/tenants';
import type { Identified } from '../clients/identify.ts';

/** A caller that has proved to be a tenant. */
export interface TenantCaller {
  /** Without it, the caller can only read. */
  readonly principal?: Principal;
  /** Its rights at this moment. Once its credential is revoked, they allow nothing. */
  rights(): Tenant;
  mayWatch(): boolean;
}

export function spaceOf({ keyspace: { tenants } }: KeyStore): NameSpace | undefined {
  return tenants === 'shared' ? undefined : tenants?.space;
}

export function mayUseKey(tenant: Tenant, use: Use, store: KeyStore, key: ByteString): boolean {
  const rule = store.keyspace.tenants;
  return typeof rule === 'object' && tenant.may(use, rule.space, key, rule.database);
}

/** The id of the tenant that owns the key now, or 0. */
export function ownerOfKey(state: StateReader, store: KeyStore, key: ByteString): number {
  const rule = store.keyspace.tenants;
  return typeof rule === 'object' ? tenantsOf(state).ownerOf(rule.space, key, rule.database) : 0;
}

export function mayReadKey(
  tenant: TenantCaller | undefined,
  store: KeyStore,
  key: ByteString,
): boolean {
  return tenant === undefined || mayUseKey(tenant.rights(), 'read', store, key);
}

/** The path that a tenant's clients name as their chroot: `/NAME`, or else its only tree. */
export function chrootOf(tenant: Tenant, space: NameSpace | undefined): ByteString | undefined {
  if (!space?.isTree) return undefined;
  const own = tenant.prefixes('write', space);
  const [usual] = space.defaultPrefixes(tenant.name);
  return own.find((prefix) => own.length === 1 || prefix === usual)?.slice(0, -1);
}

/** Lock events up to this revision are hidden: others may have used the tenant's database. */
export function historyStart(state: StateReader, tenant: TenantCaller | undefined): number {
  const rights = tenant?.rights();
  return rights?.database === undefined ? 0 : state.get(TENANTS, rights.name)!.createRevision;
}

/** A stream's events have values, so it cannot resume from before the tenant's present rights. */
export const rightsStart = (state: StateReader, tenant: TenantCaller | undefined): number =>
  tenant === undefined ? 0 : (state.get(TENANTS, tenant.rights().name)?.modRevision ?? Infinity);

/** A lock under a shared prefix may be held by a client that is not the tenant's. */
export function ownClients(tenant: TenantCaller | undefined, found: Identified): Identified {
  if (tenant === undefined) return found;
  const { name } = tenant.rights();
  return {
    ...found,
    clients: found.clients.map((one) => (one?.tenant === name ? one : undefined)),
  };
}
