import type {
  ByteString,
  ClusterTimeMs,
  Incarnation,
  Index,
  LeaseHandle,
  LeaseKind,
  MemberId,
  Revision,
  Term,
  Token,
  WallTimeMs,
} from '@lockstep/model';
import type { Lease, LockNote, Waiter } from './coordination.ts';
import type { ClusterOption } from './extension.ts';
import type { BridgeHead, PlaceKind, RefusedClaims, UnservedClaim } from './place.ts';
import type {
  AnyKeyspace,
  Keyspace,
  KeyspaceDefinition,
  KeyspaceIndex,
  LiveRecord,
} from './record.ts';
import type { TenantState } from './tenancy.ts';

/** A version of a key in a keyspace with history. Its value is read from disk, outside apply. */
export interface HistoryReference {
  readonly keyspace: AnyKeyspace;
  readonly key: ByteString;
  readonly revision: Revision;
  readonly sub: number;
  /** False for a tombstone, which has no value to fetch. */
  readonly live: boolean;
}

/** A watcher of the keys in [from, to), whose next revision `first` is compacted. */
export interface CompactedWatch {
  readonly from: ByteString;
  readonly to: ByteString | undefined;
  readonly first: Revision;
  readonly wantsPuts: boolean;
}

export interface CompactedChanges {
  /** The puts at exactly `first`. They replaced nothing that the watcher needs. */
  readonly puts: HistoryReference[];
  /** The key at which to continue, if the range is too large for one call. */
  rest?: ByteString;
}

/** Reads common to views and transactions. All results are live records, never copies. */
export interface StateReader {
  /** The revision of the last transaction that took one. */
  readonly revision: Revision;
  /** Cluster time and wall time of the entry being applied, or else of the last one. */
  readonly time: ClusterTimeMs;
  readonly wall: WallTimeMs;

  keyspace<V>(definition: KeyspaceDefinition<V>): Keyspace<V>;
  index<I extends KeyspaceIndex>(definition: AnyKeyspace): I;
  get<V>(keyspace: KeyspaceDefinition<V>, key: ByteString): LiveRecord<V> | undefined;
  /** The number of live keys. */
  size(keyspace: AnyKeyspace): number;
  /**
   * Ascending over from ≤ key < to (`to` undefined: to the end) until `visit` returns false.
   * Ordered keyspaces only. The keyspace must not be changed inside `visit`.
   */
  range<V>(
    keyspace: KeyspaceDefinition<V>,
    from: ByteString,
    to: ByteString | undefined,
    visit: (key: ByteString, record: LiveRecord<V>) => boolean | undefined,
  ): void;
  /** Every live key, in no promised order; for listings outside of procedures only. */
  scan<V>(
    keyspace: KeyspaceDefinition<V>,
    visit: (key: ByteString, record: LiveRecord<V>) => boolean | undefined,
  ): void;
  /** Last revision that changed this keyspace (or, given a kind, opened or closed its sessions). */
  lastRevision(keyspace: AnyKeyspace, sessions?: LeaseKind): Revision;
  /** The revision to which a restore, recovery or import last jumped; 0 if none did. */
  readonly lastJump: Revision;
  /** What a restore below level 5 undid. Not replicated, so procedures must not read it. */
  readonly localUndone: string | undefined;

  lease(handle: LeaseHandle): Lease | undefined;
  leaseById(kind: LeaseKind, id: bigint): Lease | undefined;
  /** Sorted by deadline, then id. */
  leases(kind: LeaseKind): readonly Lease[];
  leaseCount(kind: LeaseKind): number;
  /** Records of that keyspace that are attached to a lease. */
  leasedCount(keyspace: AnyKeyspace): number;
  /**
   * These three are for listings outside procedures that span several iterations. They are
   * unordered, and the state may change meanwhile. An item that stays is visited once. One that is
   * deleted and created again may be visited twice.
   */
  eachRecord<V>(keyspace: KeyspaceDefinition<V>): Iterable<readonly [ByteString, LiveRecord<V>]>;
  eachLease(kind: LeaseKind): Iterable<Lease>;
  eachLeaseKey(handle: LeaseHandle): Iterable<{ keyspace: AnyKeyspace; key: ByteString }>;
  /** The records attached to a lease, in (keyspace, key) order. */
  leaseKeys(
    handle: LeaseHandle,
  ): readonly { readonly keyspace: AnyKeyspace; readonly key: ByteString }[];

  /** The length of a key's queue. From feature level 3, one claimant's requests count once. */
  waiterCount(keyspace: AnyKeyspace, key: ByteString): number;
  /** The keys for which lock waiters queue, in no order; for listings only. */
  contendedKeys(keyspace: AnyKeyspace): Iterable<ByteString>;
  /** Queue of a key, oldest first. */
  waiters(keyspace: AnyKeyspace, key: ByteString): readonly Waiter[];
  /** The oldest lock waiter of a key with that `claimantOf`, and an id above `after`. */
  lockWaiter(
    keyspace: AnyKeyspace,
    key: ByteString,
    claimant: string,
    after?: number,
  ): Waiter | undefined;
  /** High-water mark of a fenced resource; 0 when there is none. */
  fence(resource: ByteString): Token;
  /** Every fenced resource in byte order, starting at `from`, until `visit` returns false. */
  fences(
    visit: (resource: ByteString, token: Token) => boolean | undefined,
    from?: ByteString,
  ): void;
  /** A record's lock note; undefined if the record was not taken through the lock table. */
  lockNote(keyspace: AnyKeyspace, key: ByteString): LockNote | undefined;
  /** Undefined unless the key is a place of a bridged lock. */
  bridgeHead(keyspace: AnyKeyspace, key: ByteString): BridgeHead | undefined;
  /** Those of all extensions. */
  readonly placeKinds: readonly PlaceKind[];
  /** The number of records with a lock note, and of claimants in lock queues. */
  lockCounts(keyspace: AnyKeyspace): { readonly notes: number; readonly waiters: number };
  /** Bytes counted against the quota: records, history, queues, notes and fences. A transaction's
   * record changes count only after its commit. */
  readonly liveBytes: number;
  /** Estimate of what the state takes in memory; the same on every member. */
  readonly memoryBytes: number;
  /** The limit for `liveBytes`. */
  readonly quotaBytes: number;
  /** Lowest memory limit among the voters; 0 when none has one. */
  readonly memoryLimitBytes: number;
  /** Whether the quota or the memory limit was reached at the last check. Writes that add to the
   * state are then refused, but deletes succeed. */
  readonly outOfSpace: boolean;
  readonly featureLevel: number;
  /** Undefined without the tenants' extension. */
  readonly tenants: TenantState | undefined;
  option<T extends number | string | boolean>(option: ClusterOption<T>): T;
  members(): readonly MemberRecord[];
  /** The newest thousand removed members, in ascending order of id. */
  removedMembers(): readonly RemovedMember[];
  /** Highest id given to a member so far; ids only grow. */
  readonly lastMember: MemberId;

  /** Oldest revision that can be read of a keyspace with history; 0 before any compaction. */
  compactedRevision(keyspace: AnyKeyspace): Revision;
  /** The watcher's events up to the compacted revision. Undefined if some may be lost. */
  compactedChanges(keyspace: AnyKeyspace, watch: CompactedWatch): CompactedChanges | undefined;
  /** The bytes of old versions for each free byte, at the tighter limit. */
  oldBytesPerFreeByte(keyspace: AnyKeyspace): number;
  /** Whether compacted versions are still being deleted from disk (etcd's `physical`). */
  compacting(keyspace: AnyKeyspace): boolean;
  /**
   * The version of each key in [from, to) at `revision`, ascending, tombstones left out.
   * Caller has checked compacted ≤ revision ≤ current.
   */
  rangeAt(
    keyspace: AnyKeyspace,
    from: ByteString,
    to: ByteString | undefined,
    revision: Revision,
    visit: (reference: HistoryReference) => boolean | undefined,
  ): void;
  /**
   * The `keep`-th newest revision that changed this keyspace, or 0 if fewer are kept. Compacting at
   * it keeps the last `keep` readable. Revisions that a running compaction has not yet removed
   * still count.
   */
  historyRevision(keyspace: AnyKeyspace, keep: number): Revision;
  /** Changes with first ≤ revision ≤ last, in (revision, sub) order, for watchers to catch up. */
  changesBetween(
    keyspace: AnyKeyspace,
    first: Revision,
    last: Revision,
    visit: (reference: HistoryReference) => boolean | undefined,
  ): void;
  /** The newest version of `key` strictly before `revision`, for prev_kv. */
  versionBefore(
    keyspace: AnyKeyspace,
    key: ByteString,
    revision: Revision,
  ): HistoryReference | undefined;
}

/** A member as the replicated state knows it. */
export interface MemberRecord {
  readonly id: MemberId;
  readonly name: string;
  /** The 64-bit member id in the etcd protocol. */
  readonly etcdId: bigint;
  /** '' in a member of an ensemble until another member has given a hint. */
  readonly peerAddress: string;
  /** `peerAddress` is only a hint: an address that a member was configured with overrides it. */
  readonly peerAddressIsHint?: boolean;
  /** Client addresses from `hello`, by protocol, such as `etcd` or `admin`. */
  readonly addresses: Readonly<Record<string, string>>;
  readonly learner: boolean;
  /** A learner that is meant to stay one, so the limit on learners does not count it. */
  readonly observer?: boolean;
  /** The `server.N=…` line that ZooKeeper's `reconfig` last gave for this member. */
  readonly zookeeperServer?: string;
  /** Software version and highest feature level, from `hello`; '' and 0 before the first. */
  readonly version: string;
  readonly featureLevel: number;
  /** No leader raises the cluster above this level by itself. From `hello`. */
  readonly heldLevel?: number | undefined;
  readonly incarnation: Incarnation;
  readonly dataDirectory: string;
  /** The highest `memoryBytes` that the member can hold. 0 or omitted: no limit. */
  readonly memoryLimitBytes?: number;
}

/** The tombstone of a member. Neither its id nor its data directory may join again. */
export type RemovedMember = Pick<
  MemberRecord,
  'id' | 'name' | 'etcdId' | 'peerAddress' | 'dataDirectory'
>;

/** A cluster option and what the cluster has set it to. */
export interface OptionSetting {
  readonly option: ClusterOption;
  readonly value: number | string | boolean;
  /** False while the option has never been set. */
  readonly isSet: boolean;
}

/** Read-only state of this member: everything applied here. */
export interface StateView extends StateReader {
  readonly appliedIndex: Index;
  readonly appliedTerm: Term;
  /** State hash over all live records as of `appliedIndex`, as 16 hex digits. */
  stateHash(): string;
  readonly clusterId: bigint;
  /** The kept versions of `key` strictly before `revision`, newest first, tombstones included. */
  versionsBefore(
    keyspace: AnyKeyspace,
    key: ByteString,
    revision: Revision,
    limit: number,
  ): HistoryReference[];
  /** What each key's kept versions count against the quota, ascending, while `visit` is true. */
  historyBytes(
    keyspace: AnyKeyspace,
    from: ByteString,
    visit: (key: ByteString, bytes: number) => boolean,
  ): void;
  /** The latest claims that bridges refused. Not replicated: a restart forgets them. */
  refusedClaims(): readonly RefusedClaims[];
  /** Adds a claim that this member refuses before the log. */
  noteRefusal(claim: UnservedClaim): void;
  /** Every cluster option there is, by name. */
  options(): readonly OptionSetting[];
}
