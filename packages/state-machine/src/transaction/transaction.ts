import {
  type ByteString,
  type ClusterTimeMs,
  type CommandSession,
  copyBytes,
  countWork,
  type Incarnation,
  type Index,
  invariant,
  type LeaseHandle,
  type LeaseKind,
  type MemberId,
  noteProgress,
  type Principal,
  probe,
  type Revision,
  type Sequence,
  type Term,
  type Token,
  WORK,
} from '@lockstep/model';
import {
  type AnyKeyspace,
  BudgetExceeded,
  type ClusterOption,
  type KeyspaceDefinition,
  type Lease,
  type LiveRecord,
  type LockNote,
  type PutOptions,
  type StateEvent,
  type TenantRights,
  type Transaction,
  type Waiter,
} from '../contract.ts';
import type { SystemRow } from '../records/checkpoint-rows.ts';
import type { KeyspaceTable } from '../records/keyspace.ts';
import { ScratchList } from '../records/scratch-list.ts';
import type { LeaseRow } from '../store/lease-table.ts';
import { OptionRow } from '../store/option-table.ts';
import type { MachineRegistry } from '../store/registry.ts';
import { StoreReader } from '../store/state-reader.ts';
import type { Store } from '../store/store.ts';
import type { BridgePart, JointPart, LeasePart, TransactionParts, WaiterPart } from './parts.ts';
import { commitChange, RecordChange } from './record-change.ts';
import { RecordWrites } from './record-writes.ts';

/** The origin and limits of a transaction. One object is reused for all transactions. */
export interface TransactionHead {
  origin: MemberId;
  incarnation: Incarnation;
  sequence: Sequence;
  principal: Principal;
  session: CommandSession | undefined;
  wanted: boolean;
  /** If true, any write is a programming error. */
  readOnly: boolean;
  /** Steps it may spend. */
  budget: number;
}

/**
 * The single transaction object, reused for each command and expiry. Writes go straight to the
 * store, so reads see them. `undo` reverts them, and `commit` notes them for the checkpoint.
 */
export class MachineTransaction extends StoreReader implements Transaction {
  origin: MemberId = 0;
  incarnation: Incarnation = 0;
  sequence: Sequence = 0;
  principal: Principal = 0;
  session: CommandSession | undefined = undefined;
  wanted = false;
  readOnly = false;
  entryIndex: Index = 0;
  entryTerm: Term = 0;
  /** See `LogEntry.unreachable`. */
  unreachable: readonly MemberId[] | undefined = undefined;
  late: Transaction['late'] = undefined;
  readonly registry: MachineRegistry;
  readonly parts: TransactionParts;
  readonly records: RecordWrites;
  readonly leaseWrites: LeasePart;
  readonly waiterWrites: WaiterPart;
  readonly bridge: BridgePart;
  readonly joint: JointPart;
  /** Revision carried by the next write; 0 until the first. */
  taken: Revision = 0;
  /** Position of the next change within that revision. */
  sub = 0;
  /** Kinds whose leases were opened or closed. */
  readonly kinds: LeaseKind[] = [];
  /** Set while a tenant's procedure runs. */
  tenant: TenantRights | undefined = undefined;
  hasCompacted = false;
  /** For a tenant's procedure: the ranges of events that the end of a lease caused. */
  #leaseEnds: (readonly [from: number, to: number])[] | undefined = undefined;
  #startRevision: Revision = 0;
  #budget = 0;
  #spent = 0;
  #events: StateEvent[] | undefined = undefined;
  readonly #rows = new ScratchList<SystemRow>();
  #atCommit: (() => void)[] = [];
  /** Record changes and undo functions, in order. */
  readonly #steps = new ScratchList<RecordChange | (() => void)>();

  constructor(store: Store, registry: MachineRegistry, parts: TransactionParts) {
    super(store);
    this.registry = registry;
    this.parts = parts;
    this.records = new RecordWrites(this);
    this.leaseWrites = parts.leases(this);
    this.waiterWrites = parts.waiters(this);
    this.bridge = parts.bridge(this);
    this.joint = parts.joint(this);
  }

  begin(head: TransactionHead): void {
    this.origin = head.origin;
    this.incarnation = head.incarnation;
    this.sequence = head.sequence;
    this.principal = head.principal;
    this.session = head.session;
    this.wanted = head.wanted;
    this.readOnly = head.readOnly;
    this.#budget = head.budget;
    this.#spent = 0;
    this.#startRevision = this.store.meta.revision;
    this.taken = 0;
    this.sub = 0;
    this.#events = undefined;
    this.tenant = undefined;
    this.late = undefined;
    this.hasCompacted = false;
    this.#leaseEnds = undefined;
    this.records.begin();
    this.bridge.begin();
    this.joint.begin();
  }

  /** Serves the waiters after the procedure or expiry has run. Throws BridgeRefusal. */
  finish(mayRefuse: boolean): void {
    do {
      if (this.joint.isBehind) this.joint.settle();
      if (this.bridge.isActive) this.bridge.finish(mayRefuse);
      else this.waiterWrites.serve();
    } while (this.joint.isBehind);
  }

  /** Call this before any write that takes no revision. */
  writing(): void {
    invariant(!this.readOnly, 'a read-only procedure writes');
  }

  get nextRevision(): Revision {
    return this.taken === 0 ? this.store.meta.revision + 1 : this.taken;
  }

  compactAutomatically(keyspace: AnyKeyspace, revision: Revision): void {
    const before = this.compactedRevision(keyspace);
    this.compact(keyspace, revision);
    this.store.table(keyspace).history!.markAutomatic(before);
  }

  takeRevision(): Revision {
    if (this.taken === 0) {
      this.writing();
      this.anotherRevision();
    }
    return this.taken;
  }

  /** The revision that a change of that keyspace carries. */
  revisionFor(keyspace: AnyKeyspace): Revision {
    if (keyspace.unnumbered !== true) return this.takeRevision();
    this.writing();
    return this.store.meta.revision;
  }

  /** Takes another revision, for a key that gets a second token in this transaction. */
  anotherRevision(): Revision {
    this.taken = ++this.store.meta.revision;
    this.sub = 0;
    return this.taken;
  }

  /** Continues at an imported record's revision, which must not be below the current one. */
  atRevision(revision: Revision, sub: number): void {
    const { meta } = this.store;
    invariant(revision >= meta.revision, () => `revision ${revision} after ${meta.revision}`);
    meta.revision = revision;
    this.taken = revision;
    this.sub = sub;
  }

  /** Jumps to a higher revision. It becomes the last revision of every keyspace and lease kind. */
  jumpRevision(to: Revision): void {
    const { meta, tables } = this.store;
    this.writing();
    invariant(to > meta.revision, () => `jump from revision ${meta.revision} to ${to}`);
    meta.revision = to;
    this.taken = to;
    this.sub = 0;
    this.bridge.revisionJumped();
    this.atCommit(() => {
      // Older members know no row for a newer keyspace.
      const known = tables.filter(({ definition }) => (definition.since ?? 0) <= meta.featureLevel);
      for (const table of known) this.store.use(table).lastRevision = to;
      meta.sessionRevisions.fill(to);
    });
  }

  changed(change: RecordChange): void {
    noteProgress();
    this.tell(change);
    this.#steps.push(change);
  }

  tell(event: StateEvent): void {
    // A lock's transaction has up to three events, and the first `push` allocates room for 17.
    const events = this.#events;
    if (events === undefined) this.#events = [event];
    else if (events.length === 1) this.#events = [events[0]!, event];
    else if (events.length === 2) this.#events = [events[0]!, events[1]!, event];
    else events.push(event);
  }

  /** Events so far; the caller owns the list once the transaction is committed. */
  get events(): readonly StateEvent[] {
    return this.#events ?? [];
  }

  /** The rows that it has changed so far. */
  get rows(): readonly SystemRow[] {
    return this.#rows.copy();
  }

  followsLeaseEnd(event: number): boolean {
    return this.#leaseEnds?.some(([from, to]) => from <= event && event < to) === true;
  }

  /** Marks a row to be written at commit. */
  touchRow(row: SystemRow): void {
    if (row.dirty) return;
    row.dirty = true;
    this.#rows.push(row);
  }

  /** Registers a function that reverts the write just made. */
  undoWith(step: () => void): void {
    this.#steps.push(step);
  }

  /** Registers work that runs only if the transaction commits. */
  atCommit(step: () => void): void {
    this.#atCommit.push(step);
  }

  changes(): RecordChange[] {
    return this.#steps.copy().filter((step) => step instanceof RecordChange);
  }

  /** Notes the changed rows, and writes history. Returns the last revision taken, 0 when none. */
  commit(): Revision {
    const { store } = this;
    for (let i = 0; i < this.#steps.length; i++) {
      const step = this.#steps.at(i);
      if (typeof step !== 'function') commitChange(store, step);
    }
    for (let i = 0; i < this.#rows.length; i++) store.unwritten.noteRow(this.#rows.at(i));
    for (const step of this.#atCommit) step();
    if (this.taken !== 0) {
      for (const kind of this.kinds) store.meta.sessionRevisions[kind] = this.taken;
    }
    this.#clear();
    store.unwritten.endTransaction();
    return this.taken;
  }

  /** Puts the store back to what it was at `begin`. */
  undo(): void {
    probe('transaction over its budget undone');
    for (let i = this.#steps.length - 1; i >= 0; i--) {
      const step = this.#steps.at(i);
      countWork(WORK.visit);
      if (step instanceof RecordChange) this.records.undo(step);
      else step();
    }
    for (const row of this.rows) row.dirty = false;
    this.store.meta.revision = this.#startRevision;
    this.taken = 0;
    this.#events = undefined;
    this.waiterWrites.forget();
    this.#clear();
  }

  #clear(): void {
    this.#steps.clear();
    this.#rows.clear();
    if (this.#atCommit.length > 0) this.#atCommit = [];
    if (this.kinds.length > 0) this.kinds.length = 0;
  }

  put<V>(
    keyspace: KeyspaceDefinition<V>,
    key: ByteString,
    value: V,
    options?: PutOptions,
  ): LiveRecord<V> {
    return this.records.put(keyspace, key, value, options) as LiveRecord<V>;
  }

  delete<V>(keyspace: KeyspaceDefinition<V>, key: ByteString): LiveRecord<V> | undefined {
    return this.records.delete(keyspace, key) as LiveRecord<V> | undefined;
  }

  deleteRange(
    keyspace: AnyKeyspace,
    from: ByteString,
    to: ByteString | undefined,
    deleted?: (key: ByteString, record: LiveRecord) => void,
  ): number {
    return this.records.deleteRange(keyspace, from, to, deleted);
  }

  clear(keyspace: AnyKeyspace): void {
    this.records.clear(keyspace);
  }

  compact(keyspace: AnyKeyspace, revision: Revision): void {
    this.writing();
    const { history } = this.store.table(keyspace);
    invariant(history !== undefined, () => `keyspace ${keyspace.name} keeps no history`);
    invariant(
      revision <= this.store.meta.revision,
      () => `compaction at ${revision}, current is ${this.store.meta.revision}`,
    );
    const { compacted, scanned } = history;
    history.compact(revision);
    this.hasCompacted = true;
    this.undoWith(() => history.uncompact(compacted, scanned));
  }

  grantLease(kind: LeaseKind, id: bigint, ttlMs: number, payload: Uint8Array): Lease {
    return this.leaseWrites.grant(kind, id, ttlMs, copyBytes(payload));
  }

  revokeLease(handle: LeaseHandle): void {
    const lease = this.store.leases.get(handle);
    invariant(lease !== undefined, () => `revoke of unknown lease ${handle}`);
    this.endLease(lease, 'revoked');
  }

  endLease(lease: LeaseRow, cause: 'expired' | 'revoked'): void {
    const from = this.#events?.length ?? 0;
    this.leaseWrites.end(lease, cause);
    if (this.tenant === undefined) return;
    this.#leaseEnds ??= [];
    this.#leaseEnds.push([from, this.events.length]);
  }

  renewLease(handle: LeaseHandle): void {
    this.leaseWrites.renew(handle);
  }

  attachLease(handle: LeaseHandle, ttlMs?: number): Lease {
    return this.leaseWrites.attach(handle, ttlMs);
  }

  enqueueWaiter(
    kind: string,
    keyspace: AnyKeyspace,
    keys: readonly ByteString[],
    deadline: ClusterTimeMs,
    args: Uint8Array,
  ): Waiter {
    return this.waiterWrites.enqueue(kind, keyspace, keys, deadline, copyBytes(args));
  }

  replaceWaiter(id: number, deadline: ClusterTimeMs, args: Uint8Array): Waiter {
    return this.waiterWrites.replace(id, deadline, copyBytes(args));
  }

  removeWaiter(id: number): boolean {
    const waiter = this.store.queues.byId.get(id);
    if (waiter === undefined) return false;
    this.waiterWrites.remove(waiter, 'cancelled', undefined);
    return true;
  }

  /** Schedules the key's queue to be served. */
  touchKey(table: KeyspaceTable, key: ByteString): void {
    this.waiterWrites.touch(table, key);
  }

  setLockNote(keyspace: AnyKeyspace, key: ByteString, note: LockNote | undefined): void {
    this.parts.setLockNote(this, keyspace, key, note);
  }

  raiseFence(resource: ByteString, token: Token): void {
    this.parts.raiseFence(this, resource, token);
  }

  removeFence(resource: ByteString): boolean {
    return this.parts.removeFence(this, resource);
  }

  setOption(option: ClusterOption, value: number | string | boolean): void {
    this.writing();
    const { options } = this.store;
    const present = options.get(option.name);
    const row = present ?? new OptionRow(option.name, value);
    const before = row.value;
    row.value = value;
    options.set(option.name, row);
    this.touchRow(row);
    this.undoWith(() => {
      row.value = before;
      if (present === undefined) options.delete(option.name);
    });
  }

  emit(protocol: string, payload: unknown, isOptional?: true): void {
    // A spread would take longer than the rest of this call, and each Redis write has an event.
    if (isOptional) this.tell({ kind: 'adapter', protocol, payload, isOptional });
    else this.tell({ kind: 'adapter', protocol, payload });
  }

  get stepsLeft(): number {
    return this.#budget - this.#spent;
  }

  extendBudget(steps: number, budgetMax: number): void {
    this.#budget = Math.min(budgetMax, this.#budget + steps);
  }

  spend(steps: number): void {
    // The budget's prices are for the worst case, and changes are counted apart.
    countWork(Math.min(steps, Math.max(0, this.stepsLeft)) / 2);
    this.#spent += steps;
    if (this.#spent > this.#budget) {
      throw new BudgetExceeded(`transaction spent ${this.#spent} of ${this.#budget} steps`);
    }
  }
}
