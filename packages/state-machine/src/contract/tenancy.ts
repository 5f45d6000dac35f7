// What the state machine knows of tenants. See docs/decisions/0018-tenants.md.
import type { ByteString, Index, LeaseHandle, Principal, Sliced } from '@lockstep/model';
import type { ChangeEvent } from './event.ts';
import type { StateReader } from './reading.ts';
import type { AnyKeyspace, LiveRecord } from './record.ts';
import type { Transaction } from './writing.ts';

/** From a replicated counter, and never reused. 0 means none. */
export type TenantId = number;

/** What tenants can have of the cluster's space. The rest is for their reserves and for history. */
export const TENANTS_SHARE = 0.8;

/** Each credential of a tenant has one principal from here up. Lower ones belong to adapters. */
export const FIRST_TENANT_PRINCIPAL: Principal = 2 ** 30;

export const isTenantPrincipal = (principal: Principal): boolean =>
  principal >= FIRST_TENANT_PRINCIPAL;

/** The `cause` of a `no-space` outcome if the tenant is at a limit, and not the cluster. */
export const TENANT_FULL = 'the tenant has reached its quota or its limit on leases';

export type Use = 'read' | 'write';

/** The names of one protocol, as its clients write them. Tenants own prefixes of these names. */
export interface NameSpace {
  /** Stored with each prefix, and typed by operators. */
  readonly name: string;
  /** What a new tenant owns. */
  defaultPrefixes(tenant: string): readonly ByteString[];
  /** Names are paths. Each prefix ends with a slash, and also covers the path without it. */
  readonly isTree?: true;
  /** For a name that a library derived from another: that other name. Both have the same owner. */
  stemOf?(name: ByteString): ByteString;
  /** Why no tenant can have a prefix. Apply calls it, so a change needs a feature level. */
  faultOf?(prefix: ByteString): string | undefined;
  /** Whether a prefix has a name in common with those on which the server itself publishes. */
  isReserved?(prefix: ByteString): boolean;
  /** The name whose owner also owns a high-water mark. At most one protocol has this. */
  nameOfFence?(resource: ByteString): ByteString;
  /** A tenant can own one of the databases from 1 to this. At most one protocol has them. */
  readonly lastDatabase?: number;
  databaseOfFence?(resource: ByteString): number | undefined;
}

/**
 * What tenants may do with a keyspace. `shared`: its adapter keeps it for all clients, and bounds
 * it. Any tenant's command may change it, and no quota counts it.
 */
export type TenantRule<V = unknown> = 'shared' | NamedRecords<V>;

/** Each record belongs to the owner of its name. */
export interface NamedRecords<V = unknown> {
  readonly space: NameSpace;
  /** If a tenant owns this database, the records are that tenant's whatever their names. */
  readonly database?: number;
  /** Default: the key. */
  nameOf?(key: ByteString): ByteString;
  /** A name that the lock at a location covers. Default: the location. */
  nameAt?(location: ByteString): ByteString;
  /** Memory of the record's parts in a shared keyspace. The record must be put when they change. */
  extraBytes?(reader: StateReader, record: LiveRecord<V>): number;
  /** From level 5: what releasing this lock will add. It is charged while the lock is held. */
  depositBytes?(key: ByteString, record: LiveRecord<V>): number;
  /** True for a change that only follows from another one, such as a parent's count of children. */
  isBookkeeping?(change: ChangeEvent): boolean;
}

/** A tenant, as apply checks it. */
export interface TenantRights {
  readonly id: TenantId;
  readonly name?: string;
  /** 0: it shares the space that is not reserved for other tenants. */
  readonly quotaBytes: number;
  readonly leasesMax: number;
  /** Increases with each change of its own prefixes. Its usage is then counted again. */
  readonly prefixVersion: number;
  readonly database?: number | undefined;
  may(use: Use, space: NameSpace, name: ByteString, database?: number): boolean;
  mayRecord(use: Use, keyspace: AnyKeyspace, key: ByteString): boolean;
}

/** A lock's location, or with `isPattern` the beginning of many. */
export interface Location {
  readonly keyspace: AnyKeyspace;
  readonly location: ByteString;
  readonly isPattern: boolean;
}

/** The index of the keyspace that stores the tenants. */
export interface Tenancy {
  readonly size: number;
  /** The sum of all quotas. */
  readonly reservedBytes: number;
  /** Changes whenever a tenant does. It differs between members. */
  readonly version: number;
  /** The tenant whose usage is being counted, and the entry that ends the count. */
  readonly count: { readonly tenant: TenantId; readonly endsAt: Index };
  all(): readonly TenantRights[];
  byId(id: TenantId): TenantRights | undefined;
  /** Undefined if the credential was revoked. */
  holderOf(principal: Principal): TenantRights | undefined;
  /** 0 if the name has no owner. */
  ownerOf(space: NameSpace, name: ByteString, database?: number): TenantId;
  /** The name of a tenant that owns only a part of these locations. */
  partOwnerOf(locations: readonly Location[]): string | undefined;
}

export interface Usage {
  readonly bytes: number;
  readonly leases: number;
}

export interface TenantUsage extends Usage {
  /** Its quota, or its present share of the unreserved space. Infinity without any limit. */
  readonly limitBytes: number;
  /** While true, the numbers are too low and differ between members, and no limit applies. */
  readonly isCounting: boolean;
}

/** The tenants of a state, and what they use. */
export interface TenantState {
  readonly directory: Tenancy;
  /** Sorted by name. */
  readonly spaces: readonly NameSpace[];
  /** The most that all quotas may add up to. Infinity without any limit. */
  readonly capacityBytes: number;
  readonly isCounting: boolean;
  keyspaceOf(id: number): AnyKeyspace | undefined;
  /** How many further entries a count takes that starts now. 0: it ends with the transaction. */
  readonly countEntries: number;
  /** Calls the extensions' `prefixAdded`. */
  prefixAdded(tx: Transaction, space: string, prefix: ByteString): void;
  /** Makes a lease without an owner the tenant's. */
  giveLease(tx: Transaction, lease: LeaseHandle, tenant: TenantId): void;
  /** The owner, or 0, of each record, waiter and high-water mark. Members differ in the order. */
  ownersIn(database: number): Iterable<TenantId>;
  usageOf(tenant: TenantId): TenantUsage | undefined;
  /** Counts from scratch what a tenant with these rights would use. Not for procedures. */
  measure(tenant: TenantRights): Sliced<Usage>;
}
