import type {
  BinaryReader,
  BinaryWriter,
  ByteString,
  ClusterTimeMs,
  LeaseHandle,
  Revision,
  Token,
} from '@lockstep/model';
import type { TenantRule } from './tenancy.ts';
import type { Transaction } from './writing.ts';

/**
 * A live record. It is immutable, so readers may keep it. Fields may be getters: copy it with
 * `withValue`, because a spread would lose them.
 */
export interface LiveRecord<V = unknown> {
  readonly value: V;
  /** The revision at which the key was last created (etcd create revision, ZooKeeper czxid). */
  readonly createRevision: Revision;
  /** Revision of the last put (etcd mod revision). */
  readonly modRevision: Revision;
  /** The number of puts since the creation, starting at 1 (etcd version). */
  readonly version: number;
  /** Fencing token: revision at which the present owner got the record. */
  readonly token: Token;
  /** The lease that the record is attached to and ends with, or 0. */
  readonly lease: LeaseHandle;
  /** Cluster time at which the record expires; 0 never. */
  readonly deadline: ClusterTimeMs;
}

/** Encodes a record's value for the checkpoint. The state hash covers the same bytes. */
export interface ValueCodec<V> {
  encode(writer: BinaryWriter, value: V): void;
  /** Must copy bytes it keeps. */
  decode(reader: BinaryReader): V;
  /** Bytes that count against the quota, key and fixed fields excluded. */
  sizeBytes(value: V): number;
  /** Upper estimate of what the value takes in memory, where that is more than `sizeBytes`. It
   * must be the same for a decoded copy. */
  memoryBytes?(value: V): number;
  /** An optimization for values that are just a string. The record stores only the string, and
   * builds the value on each read. */
  readonly plain?: {
    /** Undefined if the value is more than a string. */
    textOf(value: V): ByteString | undefined;
    valueOf(text: ByteString): V;
    /** Another `valueOf`, for a value that the default one would not rebuild from its string. */
    variantOf?(value: V): { valueOf(text: ByteString): V } | undefined;
    /** If true, records that were rewritten or have a lease also store only the string. */
    readonly always?: boolean;
    /** A shortcut for `textOf(decode(reader))`. If it returns undefined, it must read nothing. */
    decode?(reader: BinaryReader): ByteString | undefined;
    /** A shortcut for `memoryBytes(valueOf(text))`. */
    memoryBytes?(text: ByteString): number;
  };
}

export interface KeyspaceDefinition<V = unknown> {
  /** Checkpoint table number, 16 to 65535, never reused. Lower ones belong to the state machine. */
  readonly id: number;
  /** `etcd`, `zookeeper`, `redis/0` … */
  readonly name: string;
  /** Keeps every version until compaction (etcd). */
  readonly history: boolean;
  /** Whether old versions may be dropped to make room, given the options that are set. */
  readonly historyGivesWay?: (options: ReadonlyMap<string, { readonly value: unknown }>) => boolean;
  readonly codec: ValueCodec<V>;
  /** If true, changes take no revision (as for scripts). Records carry the current revision, and
   * their tokens cannot be used for fencing. */
  readonly unnumbered?: boolean;
  /** True for an unnumbered keyspace that holds parts of users' values. A full store refuses them
   * like keys, whereas other unnumbered records may use a reserve. */
  readonly holdsElements?: boolean;
  /**
   * False for a change that is only bookkeeping, and so never conflicts with a late command.
   * Default: true, unless the keyspace is unnumbered.
   */
  readonly conflicts?: (before: V | undefined, after: V | undefined) => boolean;
  /** If true, it counts against neither the quota nor the memory limit, and must bound itself. */
  readonly isUncounted?: boolean;
  /** The feature level that it needs. Default: 1. */
  readonly since?: number;
  /** If true, a restore from backup drops its records, as for authentication tokens. */
  readonly leftByRestore?: boolean;
  /** If omitted, no tenant's command may change it. */
  readonly tenants?: TenantRule<V>;
  /** Only ordered keyspaces support `range`. */
  readonly ordered: boolean;
  /**
   * Whether replacing `before` by `after` changes the owner, and so takes a new token. If omitted,
   * the token stays the create revision.
   */
  readonly changesOwner?: (before: V, after: V) => boolean;
  /**
   * Converts between a value and a lock's owner. `ownerOf` is undefined for a type of value that
   * cannot be a lock. If omitted, the lock table cannot use this keyspace.
   */
  readonly lock?: {
    ownerOf(value: V): ByteString | undefined;
    valueOf(owner: ByteString): V;
    /** True if a client has taken it as a lock without the lock table. */
    isClaimed?(value: V): boolean;
    /** The names in a collection, each of which can be a hold. */
    membersOf?(value: V): readonly ByteString[] | undefined;
  };
  /** Runs instead of a plain delete when a record's deadline passes; must delete the record. */
  readonly expired?: (tx: Transaction, key: ByteString, record: LiveRecord<V>) => void;
  /** Makes a derived, member-local index, which is notified of each change, also at load. */
  readonly index?: (keyspace: Keyspace<V>) => KeyspaceIndex<V>;
}

// biome-ignore lint/suspicious/noExplicitAny: values are invariant, tables of mixed ones need it.
export type AnyKeyspace = KeyspaceDefinition<any>;

export interface Keyspace<V = unknown> {
  readonly definition: KeyspaceDefinition<V>;
}

/** A keyspace's derived index. It is not checkpointed, but rebuilt at load and after a clear.
 * Procedures must not be able to see its insertion order, which can differ between members. */
export interface KeyspaceIndex<V = unknown> {
  changed(
    key: ByteString,
    before: LiveRecord<V> | undefined,
    after: LiveRecord<V> | undefined,
  ): void;
}
