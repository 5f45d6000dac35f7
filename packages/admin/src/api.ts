// The types of the routes under /api. The console is built from this file too, so it has no
// code. Names and holders come from clients: show them as text, never as markup.
import type { BackupView } from './backup/api.ts';

export type * from './backup/api.ts';
export type * from './changes/api.ts';
export type * from './history/api.ts';
export type * from './tenants/api.ts';
export type * from './work/api.ts';

/** The body of every answer with a status of 400 or above. */
export interface ApiFailure {
  readonly error: string;
  /** The next step. */
  readonly hint?: string;
  /** `unknown`: the change may still be applied. */
  readonly outcome?: string;
}

/** `POST /api/upgrade/finalize`. */
export interface FinalizeReply {
  /** The cluster's level now. */
  readonly featureLevel: number;
  /** False if it was at that level already. */
  readonly changed: boolean;
}

export interface LockId {
  readonly protocol: string;
  readonly name: string;
}

/** A lock that has only waiters has an empty `holder` and the token 0. */
export interface Lock extends LockId {
  readonly holder: string;
  readonly token: number;
  /** Absent if the lock has no lease. */
  readonly leaseMsLeft?: number;
  readonly waiters: number;
  /** The holder was lost, and no client can get the lock until `leaseMsLeft` has passed. */
  readonly closed?: true;
  /** A key that is no contender, and that the waiters' recipe waits for all the same. */
  readonly blockedBy?: string;
  /** These describe the first holder. `/api/locks` and the stream say when they add them. */
  readonly heldMs?: number;
  readonly identifier?: string;
  readonly client?: ClientIdentity;
}

/** The connection that renews a lease, or else the one that asked for a lock. */
export interface ClientIdentity {
  /** For `POST /api/clients/close`. Absent once the connection has closed. */
  readonly id?: string;
  /** The name of the member that serves it. */
  readonly member: string;
  readonly protocol: string;
  /** An IP address, or the path of a Unix socket. */
  readonly host: string;
  readonly port?: number;
  readonly tenant?: string;
  /** The tenant's secret that the open connection uses. */
  readonly secretId?: number;
  readonly user?: string;
  /** What the client calls itself. */
  readonly name?: string;
  /** Its library or user agent. */
  readonly library?: string;
}

/** A member that did not say which clients it serves. */
export interface MissingMember {
  readonly member: string;
  /** Continues a sentence about the member, such as `is not connected`. */
  readonly reason: string;
}

/** What a client did in the last minute. */
export interface ClientActivity {
  readonly requests: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  /** Time on its member's event loop. */
  readonly workMs: number;
  /** For how long the scheduler held it back. */
  readonly heldMs: number;
}

export interface ClientRow extends ClientIdentity, ClientActivity {
  /** In a row without `id`: how many closed connections of one host it adds up. */
  readonly closedConnections?: number;
  /** The locks that it holds. */
  readonly locks: number;
  readonly watches: number;
  /** From 0 to 1: its part of the work of all clients of all members. */
  readonly share: number;
}

/** `GET /api/clients?protocol=&search=&limit=`: the first `limit` of `total`, by their work. */
export interface ClientList {
  readonly total: number;
  readonly clients: readonly ClientRow[];
  readonly missing: readonly MissingMember[];
}

/** `POST /api/clients/close`. */
export interface CloseClientsRequest {
  /** A client's `id`, or `HOST:PORT`, or `HOST` for all its connections. */
  readonly client: string;
  readonly protocol?: string;
  readonly reason?: string;
}

export interface CloseClientsReply {
  readonly closed: number;
  /** Connections to these members may still be open. */
  readonly missing: readonly MissingMember[];
}

/**
 * `GET /api/locks?prefix=&all=1`, by name. `all` adds plain keys that merely have a TTL.
 * `clients=1` adds `heldMs`, `identifier` and `client` to the first 1,000 locks.
 * `client=TEXT` lists only the locks whose `identifier` or `client` contains the text, with them.
 */
export interface LockList {
  readonly revision: number;
  readonly locks: readonly Lock[];
  readonly missing?: readonly MissingMember[];
}

export interface HolderOrWaiter {
  readonly owner: string;
  /** Absent for a waiter that has no token yet. */
  readonly token?: number;
  /** How long it has held or waited, if known. */
  readonly ageMs?: number;
  /** `Lease.id` of the lease or session that it depends on. */
  readonly lease?: string;
  /** For the holder of a bridged lock: the `Lease.protocol` of `lease`. */
  readonly leaseProtocol?: string;
  readonly leaseMsLeft?: number;
  /** What `leaseMsLeft` is directly after a renewal, if known. */
  readonly leaseTtlMs?: number;
  /** For a holder: the time since its last renewal, if this member saw one during the hold. */
  readonly renewedMsAgo?: number;
  /** What the recipe stored to name its holder, such as the data of a ZooKeeper node. */
  readonly identifier?: string;
  readonly client?: ClientIdentity;
  /** The member cannot tell whether it holds, waits or only watches. */
  readonly uncertain?: true;
  /** For a holder: the locks for which the same worker has been waiting for some seconds. */
  readonly waitsFor?: readonly LockId[];
}

/** `GET /api/lock?protocol=&name=`. A free lock has only its history. */
export interface LockDetail extends LockId {
  readonly revision: number;
  readonly holders: readonly HolderOrWaiter[];
  /** The first waiters, in order; `waiters` counts all. */
  readonly queue: readonly HolderOrWaiter[];
  readonly waiters: number;
  /** Clients that wait outside the queue: they poll, subscribe or run a blocking query. */
  readonly unqueued?: readonly HolderOrWaiter[];
  /** As in `Lock`. */
  readonly blockedBy?: string;
  /** The recent events that this member remembers, newest first. */
  readonly history: readonly LockEvent[];
  /** Why `history` may lack events, as a sentence. */
  readonly historyGap?: string;
  readonly missing?: readonly MissingMember[];
}

/** `POST /api/unlock`. It needs `token` or `force`, and `protocol` where several hold the name. */
export interface UnlockRequest {
  readonly name: string;
  readonly protocol?: string;
  readonly token?: number;
  readonly force?: boolean;
  readonly reason?: string;
}

export interface UnlockReply {
  readonly released: Lock;
  readonly revision: number;
}

export interface LockEvent extends LockId {
  readonly kind: 'granted' | 'queued' | 'released' | 'expired' | 'forced';
  readonly revision: number;
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly owner: string;
  /** As in `Hold`. */
  readonly isDigest?: true;
  /** In `/api/lock`, if this member has them from the grant. */
  readonly identifier?: string;
  readonly client?: ClientIdentity;
  readonly token?: number;
  readonly waitedMs?: number;
  readonly heldMs?: number;
  /**
   * For `forced`: `unlock` (an administrator), or `delete`, `overwrite`, `rename` or `flush` by a
   * client that did not prove that it was the holder. For `expired`: `disconnect`.
   */
  readonly cause?: string;
  /** For `forced`: who did it and why, if known. */
  readonly by?: string;
  readonly reason?: string;
}

/** What a member logs about its cluster. */
export interface ClusterEvent {
  readonly kind: 'election' | 'leader' | 'quorum' | 'membership' | 'snapshot' | 'alarm' | 'audit';
  /** Rises with each event while the member runs. */
  readonly sequence: number;
  readonly at: number;
  readonly level: 'info' | 'warn' | 'error';
  readonly text: string;
}

/** A lease or a session. */
export interface Lease {
  readonly protocol: string;
  /** As that protocol's own tools print it. */
  readonly id: string;
  /** The protocol's word for it, such as `lease` or `session`. */
  readonly kind: string;
  readonly ttlMs: number;
  readonly msLeft: number;
  /** Keys, ephemeral nodes or locks that end with it. */
  readonly keys: number;
  /** Looked up for the first 10,000 leases. */
  readonly client?: ClientIdentity;
}

/** `GET /api/leases?protocol=&limit=`: at most `limit` of `total`, or all without a limit. */
export interface LeaseList {
  readonly revision: number;
  readonly total: number;
  readonly leases: readonly Lease[];
  readonly missing?: readonly MissingMember[];
}

/** `GET /api/usage`: what counts against the quota, as this member has applied it. */
export interface Usage {
  readonly bytes: number;
  /** The ten largest, largest first. They do not overlap, and include etcd's history. */
  readonly prefixes: readonly PrefixUsage[];
}

export interface PrefixUsage {
  readonly protocol: string;
  /** Empty for the keys that have no separator. It may be a whole key. */
  readonly prefix: string;
  readonly bytes: number;
}

/** Bytes in JSON: `text` if they are UTF-8, otherwise `base64`. */
export type Bytes = { readonly text: string } | { readonly base64: string };

/**
 * `GET /api/keys?protocol=&prefix=&after=&limit=`: one level of the key tree. With `flat=1`: all
 * keys with the prefix, with their values. In these routes a key is UTF-8 text in which `\xNN`
 * stands for a byte that is not, and `\x5c` for a backslash before an `x`.
 */
export interface KeyList {
  readonly revision: number;
  readonly entries: readonly KeyEntry[];
  /** Pass it as `after` for the next page. Absent on the last page. */
  readonly next?: string;
}

export interface KeyEntry {
  /** The whole key. A folder ends with its separator, and is the `prefix` of the next level. */
  readonly key: string;
  readonly folder: boolean;
  /** Only with `flat=1`, and only if no ACL hides the key's value. */
  readonly record?: KeyRecord;
}

/** `GET /api/key?protocol=&key=`, with `&revision=` where the protocol keeps history. */
export interface KeyRecord {
  readonly key: string;
  readonly value: Bytes;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly leaseMsLeft?: number;
  /** The protocol's own facts, such as type, version or ACL. */
  readonly facts: Readonly<Record<string, string>>;
}

/** `GET /api/key/history?protocol=&key=&before=&limit=`, newest first. */
export interface KeyHistory {
  readonly versions: readonly { readonly revision: number; readonly deleted: boolean }[];
  readonly more: boolean;
}

/** `POST /api/key`. With `ifRevision` it fails with 409 unless that is the key's `modRevision`. */
export type KeyChange = {
  readonly protocol: string;
  readonly key: string;
  readonly ifRevision?: number;
  readonly reason?: string;
} & (
  | { readonly action: 'put'; readonly value: Bytes }
  | { readonly action: 'delete' }
  | { readonly action: 'rollback'; readonly revision: number }
);

export interface KeyChangeReply {
  /** A tenant's reason is kept only for a tracked key. */
  readonly reasonDropped?: true;
  readonly revision: number;
  /** False when a delete found no such key. */
  readonly changed: boolean;
}

/**
 * One line of `GET /api/watch?protocol=&prefix=` (or `key=`), which streams JSON lines. `start`
 * comes first. Where the protocol keeps history, `&since=REVISION` first replays what came after.
 */
export type KeyEvent =
  | { readonly type: 'start'; readonly revision: number }
  | { readonly type: 'put'; readonly revision: number; readonly record: KeyRecord }
  | { readonly type: 'delete'; readonly revision: number; readonly key: string }
  | { readonly type: 'clear'; readonly revision: number }
  | ({ readonly type: 'error' } & ApiFailure);

/** `GET /api/protocols`. The first one is the default of the key routes. */
export interface ProtocolList {
  readonly protocols: readonly {
    readonly name: string;
    readonly history: boolean;
    /** For an additional keyspace, such as a numbered database: the protocol that it belongs to. */
    readonly partOf?: string;
  }[];
}

/** Where one protocol's clients contend for a bridged lock. */
export interface BridgePlace {
  readonly protocol: string;
  /** An etcd prefix without its slash, a ZooKeeper parent or a Redis key, written as keys are. */
  readonly location: string;
  /** In replies: what clients add to the location to name their key. */
  readonly suffix?: string;
}

/** With a final `*` in the name, each lock adds the rest of its name to each location. */
export interface Bridge {
  readonly name: string;
  readonly places: readonly BridgePlace[];
  /** The operator has allowed the places to differ in authentication. */
  readonly crossAuthentication?: true;
  /** The operator has confirmed that what looks like a wildcard or a typo is intended. */
  readonly literal?: true;
}

/** `GET /api/bridges`, by name. */
export interface BridgeList {
  readonly bridges: readonly Bridge[];
}

/** In `places`, leaves this protocol out of the bridge. */
export interface NoBridgePlace {
  readonly protocol: string;
  readonly location: null;
}

/** See `Bridge`. They last until the bridge is removed. */
export interface BridgeAllowances {
  readonly crossAuthentication?: boolean;
  readonly literal?: boolean;
}

/**
 * `POST /api/bridges`. A protocol that `places` does not name gets its default place. It fails with
 * 423 while a lock has contenders in several places: then it can be repeated.
 */
export type BridgeChange = { readonly name: string; readonly reason?: string } & (
  | ({
      readonly action: 'add';
      readonly places?: readonly (BridgePlace | NoBridgePlace)[];
    } & BridgeAllowances)
  | ({ readonly action: 'allow' } & BridgeAllowances)
  | { readonly action: 'remove' }
);

/** What the clients of one place pass to their library. A `*` stands for the rest of the name. */
export interface BridgeKey {
  readonly protocol: string;
  /** Such as `lock name` or `key in database 0`. */
  readonly what: string;
  readonly key: string;
}

export interface BridgeChangeReply {
  readonly bridge: Bridge;
  /** False if the same bridge or allowance already existed. */
  readonly changed: boolean;
  /** After `add`. */
  readonly keys?: readonly BridgeKey[];
  /** After `add`: the faults of a bridge that existed already, and what could not be checked. */
  readonly warnings?: readonly string[];
}

/**
 * `GET /api/bridges/findings`: the claims that this member saw refused in the last day. With
 * `search=1` it also examines every bridge and every lock.
 */
export interface BridgeFindings {
  readonly findings: readonly Alarm[];
  /** False if a limit truncated the search or the list. */
  readonly complete: boolean;
  /** Names that are held in several protocols, each with the command that bridges it. */
  readonly hints?: readonly { readonly text: string; readonly command: string }[];
}

/** `GET /api/tenants/findings`: the names that this member refused to tenants in the last day. */
export interface TenantFindings {
  readonly findings: readonly Alarm[];
}

/** `GET /api/cluster`: the cluster as this member sees it. It answers without a quorum too. */
export interface ClusterView {
  readonly at: number;
  readonly clusterId: string;
  /** This member's name. */
  readonly self: string;
  readonly leader: string | undefined;
  readonly quorum: boolean;
  readonly term: number;
  readonly revision: number;
  readonly members: readonly MemberView[];
  readonly alarms: readonly Alarm[];
  /** Cluster-wide traffic in the last second, by protocol. */
  readonly traffic: Readonly<Record<string, Traffic>>;
  /** Absent if this member has no `--backup-to`, and for tenants. */
  readonly backup?: BackupView | undefined;
}

/** `GET /api/backup`: the part of `/api/cluster` that concerns the backup. */
export type BackupReport = Pick<ClusterView, 'self' | 'backup' | 'alarms'>;

export interface MemberView {
  readonly id: number;
  readonly name: string;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner' | 'unknown';
  /** Whether this member has heard from it recently. */
  readonly reachable: boolean;
  /** Entries that it has yet to apply, if known. */
  readonly lag?: number;
  readonly version: string;
  readonly addresses: Readonly<Record<string, string>>;
}

export interface Alarm {
  /** Stable, such as `no-quorum`, `quota` or `peer-certificate`. */
  readonly id: string;
  readonly level: 'warning' | 'error';
  /** The affected member. Absent if the alarm concerns the cluster. */
  readonly member?: string;
  readonly reason: string;
  readonly remedy: string;
  /** The command to run next. */
  readonly command: string;
}

export interface Traffic {
  readonly requestsPerSecond: number;
  /** Absent if there were no requests. */
  readonly p50Ms?: number;
  readonly p99Ms?: number;
}

/**
 * `GET /api/session` needs no login. `POST /api/login` with `{"token": …}` sets a cookie, and
 * `POST /api/logout` ends it. Programs send `Authorization: Bearer TOKEN`.
 */
export interface AccessView {
  readonly mayRead: boolean;
  readonly mayChange: boolean;
  /** Whether this member has an admin token, or the cluster has tenants. */
  readonly canLogIn: boolean;
  /** The caller is this tenant. The console lets it change only its own jobs and drains. */
  readonly tenant?: string;
  readonly loggedIn: boolean;
  /** As the audit log names this caller. */
  readonly caller: string;
}

/**
 * From the WebSocket `/api/stream?prefix=&all=1&since=REVISION`. After `hello` come the table of
 * locks unless `resumed`, then `changes` in the order of revisions. Any member resumes a stream.
 */
export type StreamMessage =
  | {
      readonly type: 'hello';
      readonly revision: number;
      /** Every change after `since` follows. Otherwise the client discards its table. */
      readonly resumed: boolean;
    }
  | { readonly type: 'locks'; readonly locks: readonly Lock[]; readonly last: boolean }
  | {
      readonly type: 'changes';
      /** The `since` of the next connection. */
      readonly revision: number;
      readonly locks: readonly Lock[];
      readonly removed: readonly LockId[];
      readonly events: readonly LockEvent[];
    }
  /** Once a second, with or without a quorum. The first has the recent events. */
  | {
      readonly type: 'cluster';
      readonly cluster: ClusterView;
      readonly events: readonly ClusterEvent[];
    }
  /** Once a second for the locks of the last `visible`, because renewals create no revision. */
  | { readonly type: 'countdown'; readonly locks: readonly Lock[] }
  /** The same locks with `heldMs`, `identifier` and `client`, once the members have answered. */
  | { readonly type: 'holders'; readonly locks: readonly Lock[] };

/** To the WebSocket: the locks on screen, at most 200. */
export interface StreamRequest {
  readonly type: 'visible';
  readonly locks: readonly LockId[];
}

/** `POST /api/ticket`. `/api/login` at the same member accepts it once, in place of a token. */
export interface ConsoleTicket {
  readonly ticket: string;
  /** How long it stays valid. */
  readonly seconds: number;
}
