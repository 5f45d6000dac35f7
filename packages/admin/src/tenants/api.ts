// The types of `/api/tenants` and `/api/auth`.

export interface TenantPrefix {
  /** `etcd`, `zookeeper`, `redis` or `consul`. */
  readonly protocol: string;
  /** With `\xNN` for bytes that are not UTF-8. */
  readonly prefix: string;
  readonly readOnly?: boolean;
}

export interface TenantLimits {
  /** 0: the tenant shares the space that no quota reserves. */
  readonly quotaBytes: number;
  readonly leasesMax: number;
  /** These two apply at each member. */
  readonly connectionsMax: number;
  readonly watchesMax: number;
}

export interface TenantView extends TenantLimits {
  readonly name: string;
  readonly prefixes: readonly TenantPrefix[];
  /** It owns every key of this database, and has no Redis prefixes. */
  readonly redisDatabase?: number;
  /** `addedAt` is in milliseconds since 1970. */
  readonly secrets: readonly { readonly id: number; readonly addedAt: number }[];
  readonly certificates: readonly string[];
  readonly usedBytes: number;
  /** Its quota, or what it could use of the shared space. Null without any limit. */
  readonly limitBytes: number | null;
  readonly leases: number;
  /** Its data is being counted, so `usedBytes` and `leases` are too low. */
  readonly counting?: true;
}

/** `GET /api/tenants`. */
export interface TenantList {
  readonly tenants: readonly TenantView[];
  readonly authEnabled: boolean;
  /** The sum of the quotas, and the most that it may be. Null without any limit. */
  readonly reservedBytes: number;
  readonly capacityBytes: number | null;
}

/** The connections of one protocol from one address to one member. */
export interface ClientGroup {
  readonly member: string;
  readonly protocol: string;
  readonly address: string;
  /** The secret that they use. Absent for a certificate. */
  readonly secretId?: number;
  readonly connections: number;
  readonly watches: number;
}

export interface ClientGroups {
  readonly clients: readonly ClientGroup[];
  /** The members whose clients are not listed. */
  readonly missing: readonly { readonly member: string; readonly reason: string }[];
}

/** Times are in milliseconds since 1970. */
interface SecretUse {
  readonly id: number;
  readonly connections: number;
  /** Null if no member that answered has seen it. */
  readonly lastUsedAt: number | null;
  /** Members forget when they restart, so an earlier use may be unknown. */
  readonly knownSince: number;
}

/** What a tenant's Redis subscriptions take at one member. */
interface SubscriptionUse {
  readonly member: string;
  readonly usedBytes: number;
  /** Null without any limit. */
  readonly limitBytes: number | null;
}

/** `GET /api/tenant?name=`. */
export interface TenantDetail extends TenantView, ClientGroups {
  readonly secretUse?: readonly SecretUse[];
  readonly subscriptions?: readonly SubscriptionUse[];
}

/** `POST /api/tenants`. `add` also gives the default prefixes and a first secret. */
export interface TenantRequest extends Partial<TenantLimits> {
  readonly action: 'add' | 'set' | 'remove' | 'add-secret' | 'revoke-secret';
  readonly name: string;
  readonly addPrefixes?: readonly TenantPrefix[];
  readonly removePrefixes?: readonly TenantPrefix[];
  readonly addCertificates?: readonly string[];
  readonly removeCertificates?: readonly string[];
  /** For `add`. The database must be empty, unless `adoptKeys` is true. */
  readonly redisDatabase?: number;
  readonly adoptKeys?: boolean;
  /** For `revoke-secret`. */
  readonly secretId?: number;
  readonly reason?: string;
}

export interface TenantReply extends TenantView {
  /** For `add` and `add-secret`. The cluster keeps only its hash. */
  readonly secret?: string;
  readonly secretId?: number;
  readonly authEnabled: boolean;
  /** For `add`: a member's client addresses, by the names of its ports. */
  readonly addresses?: Readonly<Record<string, string>>;
  /** For `add`: the TLS ports ask for a client certificate. */
  readonly asksCertificate?: boolean;
}

/** `POST /api/auth`. */
export interface AuthRequest {
  readonly action: 'enable' | 'disable';
  readonly reason?: string;
}

/** `GET /api/auth`, and the answer to a POST. `clients` were anonymous before the change. */
export interface AuthStatus extends ClientGroups {
  readonly enabled: boolean;
  readonly tenants: number;
  /** No administrators are named, so root and the member's user administer, by the local secret. */
  readonly trustsLoopback: boolean;
  readonly changed?: boolean;
}
