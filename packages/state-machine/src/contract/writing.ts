import type {
  ByteString,
  ClusterTimeMs,
  CommandSession,
  Incarnation,
  Index,
  LeaseHandle,
  LeaseKind,
  MemberId,
  Principal,
  Revision,
  Sequence,
  Term,
  Token,
} from '@lockstep/model';
import type { Lease, LockNote, Waiter } from './coordination.ts';
import type { ClusterOption } from './extension.ts';
import type { BridgeRequests, JointRequests } from './place.ts';
import type { StateReader } from './reading.ts';
import type { AnyKeyspace, KeyspaceDefinition, LiveRecord } from './record.ts';

export interface PutOptions {
  /** The lease to attach the record to. Default: keep the current one. `NO_LEASE` detaches it. */
  readonly lease?: LeaseHandle;
  /** Default: keep the current deadline. 0 removes it. */
  readonly deadline?: ClusterTimeMs;
  /** Overrides `changesOwner`: `new` takes a new token (RENAME), and `keep` keeps the old one. */
  readonly token?: 'new' | 'keep';
  /** False keeps modRevision and version, for a change of only the lease or deadline. A revision is
   * still taken. Default: true. */
  readonly touch?: boolean;
  /** For a new record that takes a deleted record's position in a queue: that record's revision. */
  readonly createRevision?: Revision;
}

/**
 * A procedure's view of the state. Reads see its own writes. The first write takes the next
 * revision. Giving one key a second token takes another revision.
 */
export interface Transaction extends StateReader {
  readonly origin: MemberId;
  readonly incarnation: Incarnation;
  readonly sequence: Sequence;
  readonly principal: Principal;
  readonly session: CommandSession | undefined;
  /** True only on the member whose client waits. Other members need not build the result. */
  readonly wanted: boolean;
  /** Its procedure must not write. */
  readonly readOnly: boolean;
  /** The entry's index and term, usable as seeds for deterministic randomness (SPOP). */
  readonly entryIndex: Index;
  readonly entryTerm: Term;
  /** The revision that writes of this transaction carry (taken on the first of them). */
  readonly nextRevision: Revision;

  readonly bridge: BridgeRequests;
  readonly joint: JointRequests;

  put<V>(
    keyspace: KeyspaceDefinition<V>,
    key: ByteString,
    value: V,
    options?: PutOptions,
  ): LiveRecord<V>;
  delete<V>(keyspace: KeyspaceDefinition<V>, key: ByteString): LiveRecord<V> | undefined;
  /** Deletes from ≤ key < to, ascending. Returns how many. */
  deleteRange(
    keyspace: AnyKeyspace,
    from: ByteString,
    to: ByteString | undefined,
    deleted?: (key: ByteString, record: LiveRecord) => void,
  ): number;
  /** Empties a keyspace by starting a new generation. The old one is freed in the background. */
  clear(keyspace: AnyKeyspace): void;
  /** Drops history below `revision` of a keyspace with history. */
  compact(keyspace: AnyKeyspace, revision: Revision): void;
  /** Like `compact`, but quiet watchers go on. The transaction must not be undone afterwards. */
  compactAutomatically(keyspace: AnyKeyspace, revision: Revision): void;
  /** Takes the next revision although no record changes (ZooKeeper session open and close). */
  takeRevision(): Revision;

  /** The caller must have checked that (kind, id) is free. */
  grantLease(kind: LeaseKind, id: bigint, ttlMs: number, payload: Uint8Array): Lease;
  /** Ends a lease and deletes its records, in this transaction. */
  revokeLease(handle: LeaseHandle): void;
  /** Sets the deadline to now + ttl, as a renewal in the entry's head does. */
  renewLease(handle: LeaseHandle): void;
  /** Attaches a session to a new connection: increments its epoch and renews it. */
  attachLease(handle: LeaseHandle, ttlMs?: number): Lease;

  /** Queues a waiter for this command. A WaiterEvent later reports the outcome. */
  enqueueWaiter(
    kind: string,
    keyspace: AnyKeyspace,
    keys: readonly ByteString[],
    deadline: ClusterTimeMs,
    args: Uint8Array,
  ): Waiter;
  /** Gives a waiter's position to this command of the same claimant. Its outcome is `replaced`. */
  replaceWaiter(id: number, deadline: ClusterTimeMs, args: Uint8Array): Waiter;
  /** Removes a waiter, with the outcome `cancelled`. Returns false if there is none. */
  removeWaiter(id: number): boolean;
  /** Sets or removes the lock note of an existing record. The note must have the record's token. */
  setLockNote(keyspace: AnyKeyspace, key: ByteString, note: LockNote | undefined): void;
  /** Raises a resource's high-water mark to `token`, if that is higher. */
  raiseFence(resource: ByteString, token: Token): void;
  removeFence(resource: ByteString): boolean;
  setOption(option: ClusterOption, value: number | string | boolean): void;

  /** Set if the command is late, and is judged by the rules of feature level 7. */
  readonly late: LateCommand | undefined;
  emit(protocol: string, payload: unknown, isOptional?: true): void;
  /** Counts work against the transaction's budget. Throws BudgetExceeded. */
  spend(steps: number): void;
  readonly stepsLeft: number;
  /** Adds `steps` to the budget, or takes them back if negative. It never exceeds `budgetMax`. */
  extendBudget(steps: number, budgetMax: number): void;
}

/** What a late command's changes mean, where the records do not show it. */
export interface LateCommand {
  /** The command has compared this key's holder with its own caller. */
  checked(key: ByteString): void;
  hasChecked(key: ByteString): boolean;
  /** The last change builds on the former value, as a counter or push does. */
  merged(): void;
  /** The command takes a job or permit, which is lost if its caller has gone. */
  takes(): void;
}
