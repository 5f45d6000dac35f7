import type {
  ByteString,
  ClusterTimeMs,
  LeaseHandle,
  LeaseKind,
  MemberId,
  Revision,
  Token,
  WallTimeMs,
} from '@lockstep/model';
import { countWork, InvariantError, SINCE, WORK } from '@lockstep/model';
import type {
  AnyKeyspace,
  BridgeHead,
  ClusterOption,
  CompactedChanges,
  CompactedWatch,
  HistoryReference,
  Keyspace,
  KeyspaceDefinition,
  KeyspaceIndex,
  Lease,
  LiveRecord,
  LockNote,
  MemberRecord,
  PlaceKind,
  RemovedMember,
  StateReader,
  TenantState,
  Waiter,
} from '../contract.ts';
import type { HistoryTable } from '../records/history.ts';
import { oldPerFree } from './history-room.ts';
import type { Store } from './store.ts';

/** Reads of the store, shared by transactions and views. */
export class StoreReader implements StateReader {
  /** For system procedures. Adapters see only the `StateReader` interface. */
  readonly store: Store;

  constructor(store: Store) {
    this.store = store;
  }

  get revision(): Revision {
    return this.store.meta.revision;
  }

  get time(): ClusterTimeMs {
    return this.store.meta.time;
  }

  get wall(): WallTimeMs {
    return this.store.meta.wall;
  }

  get liveBytes(): number {
    return this.store.liveBytes;
  }

  get memoryBytes(): number {
    return this.store.memoryBytes;
  }

  get quotaBytes(): number {
    return this.store.quotaBytes;
  }

  get memoryLimitBytes(): number {
    return this.store.memoryLimitBytes;
  }

  get outOfSpace(): boolean {
    return this.store.outOfSpace;
  }

  get tenants(): TenantState | undefined {
    return this.store.tenants;
  }

  get featureLevel(): number {
    return this.store.meta.featureLevel;
  }

  keyspace<V>(definition: KeyspaceDefinition<V>): Keyspace<V> {
    return this.store.table(definition) as unknown as Keyspace<V>;
  }

  index<I extends KeyspaceIndex>(definition: AnyKeyspace): I {
    const { index } = this.store.table(definition);
    if (index === undefined) throw new InvariantError(`keyspace ${definition.name} has no index`);
    return index as I;
  }

  get<V>(keyspace: KeyspaceDefinition<V>, key: ByteString): LiveRecord<V> | undefined {
    const slot = this.store.table(keyspace).generation.slots.get(key);
    return slot?.record as LiveRecord<V> | undefined;
  }

  size(keyspace: AnyKeyspace): number {
    return this.store.table(keyspace).generation.slots.size;
  }

  range<V>(
    keyspace: KeyspaceDefinition<V>,
    from: ByteString,
    to: ByteString | undefined,
    visit: (key: ByteString, record: LiveRecord<V>) => boolean | undefined,
  ): void {
    const { ordered } = this.store.table(keyspace).generation;
    if (ordered === undefined) throw new InvariantError(`keyspace ${keyspace.name} is not ordered`);
    ordered.scan(from, to, (key, slot) => visit(key, slot.record as LiveRecord<V>));
  }

  scan<V>(
    keyspace: KeyspaceDefinition<V>,
    visit: (key: ByteString, record: LiveRecord<V>) => boolean | undefined,
  ): void {
    for (const slot of this.store.table(keyspace).generation.slots.values()) {
      countWork(WORK.visit);
      if (visit(slot.key, slot.record as LiveRecord<V>) === false) return;
    }
  }

  /** A jump sets the revision of every lease kind, and no lease has the kind 0. */
  get lastJump(): Revision {
    return this.store.meta.sessionRevisions[0]!;
  }

  get localUndone(): string | undefined {
    return this.store.localUndone;
  }

  lastRevision(keyspace: AnyKeyspace, sessions?: LeaseKind): Revision {
    return this.store.lastRevision(keyspace, sessions);
  }

  lease(handle: LeaseHandle): Lease | undefined {
    return this.store.leases.get(handle);
  }

  leaseById(kind: LeaseKind, id: bigint): Lease | undefined {
    return this.store.leases.byId(kind, id);
  }

  leases(kind: LeaseKind): readonly Lease[] {
    return this.store.leases.ofKind(kind);
  }

  leaseKeys(handle: LeaseHandle): readonly { keyspace: AnyKeyspace; key: ByteString }[] {
    const slots = this.store.leases.get(handle)?.sortedSlots() ?? [];
    return slots.map(({ generation, key }) => ({ keyspace: generation.table.definition, key }));
  }

  *eachRecord<V>(keyspace: KeyspaceDefinition<V>): Iterable<readonly [ByteString, LiveRecord<V>]> {
    for (const { key, record } of this.store.table(keyspace).generation.slots.values()) {
      yield [key, record as LiveRecord<V>];
    }
  }

  eachLease(kind: LeaseKind): Iterable<Lease> {
    return this.store.leases.each(kind);
  }

  *eachLeaseKey(handle: LeaseHandle): Iterable<{ keyspace: AnyKeyspace; key: ByteString }> {
    for (const { generation, key } of this.store.leases.get(handle)?.slots ?? []) {
      yield { keyspace: generation.table.definition, key };
    }
  }

  leaseCount(kind: LeaseKind): number {
    return this.store.leases.count(kind);
  }

  leasedCount(keyspace: AnyKeyspace): number {
    return this.store.table(keyspace).generation.leasedCount;
  }

  *contendedKeys(keyspace: AnyKeyspace): Iterable<ByteString> {
    const { queues } = this.store.table(keyspace);
    for (const key of queues.keys()) if (queues.get(key)?.claimants) yield key;
  }

  waiterCount(keyspace: AnyKeyspace, key: ByteString): number {
    const queue = this.store.table(keyspace).queues.get(key);
    if (queue === undefined) return 0;
    return this.featureLevel >= SINCE.lockLifetimes ? queue.size - queue.repeats : queue.size;
  }

  waiters(keyspace: AnyKeyspace, key: ByteString): readonly Waiter[] {
    const queue = this.store.table(keyspace).queues.get(key);
    return queue === undefined ? [] : [...queue.values()];
  }

  lockWaiter(
    keyspace: AnyKeyspace,
    key: ByteString,
    claimant: string,
    after?: number,
  ): Waiter | undefined {
    return this.store.table(keyspace).queues.get(key)?.oldestOf(claimant, after);
  }

  fence(resource: ByteString): Token {
    return this.store.fences.get(resource)?.token ?? 0;
  }

  fences(
    visit: (resource: ByteString, token: Token) => boolean | undefined,
    from?: ByteString,
  ): void {
    this.store.fences.visit(visit, from);
  }

  lockNote(keyspace: AnyKeyspace, key: ByteString): LockNote | undefined {
    return this.store.table(keyspace).notes.get(key)?.note;
  }

  bridgeHead(keyspace: AnyKeyspace, key: ByteString): BridgeHead | undefined {
    return this.store.bridge.headAtKey(this, keyspace, key);
  }

  get placeKinds(): readonly PlaceKind[] {
    return this.store.placeKinds;
  }

  lockCounts(keyspace: AnyKeyspace): { notes: number; waiters: number } {
    const { notes, queues } = this.store.table(keyspace);
    let waiters = 0;
    for (const queue of queues.values()) waiters += queue.claimants;
    return { notes: notes.size, waiters };
  }

  option<T extends number | string | boolean>(option: ClusterOption<T>): T {
    return (this.store.options.get(option.name)?.value as T | undefined) ?? option.default;
  }

  members(): readonly MemberRecord[] {
    const rows = [...this.store.members.values()].sort((x, y) => x.id - y.id);
    return rows.map((row) => row.record);
  }

  get lastMember(): MemberId {
    return this.store.meta.lastMember;
  }

  removedMembers(): readonly RemovedMember[] {
    const rows = [...this.store.removed.values()].sort((x, y) => x.id - y.id);
    return rows.map((row) => row.record);
  }

  compactedRevision(keyspace: AnyKeyspace): Revision {
    return this.#history(keyspace).compacted;
  }

  compactedChanges(keyspace: AnyKeyspace, watch: CompactedWatch): CompactedChanges | undefined {
    return this.store.table(keyspace).history!.compactedChanges(watch);
  }

  oldBytesPerFreeByte(keyspace: AnyKeyspace): number {
    return oldPerFree(this.store, this.store.table(keyspace).history!);
  }

  compacting(keyspace: AnyKeyspace): boolean {
    return !this.#history(keyspace).scanned;
  }

  rangeAt(
    keyspace: AnyKeyspace,
    from: ByteString,
    to: ByteString | undefined,
    revision: Revision,
    visit: (reference: HistoryReference) => boolean | undefined,
  ): void {
    this.#history(keyspace).rangeAt(from, to, revision, visit);
  }

  historyRevision(keyspace: AnyKeyspace, keep: number): Revision {
    return this.#history(keyspace).newest(keep);
  }

  changesBetween(
    keyspace: AnyKeyspace,
    first: Revision,
    last: Revision,
    visit: (reference: HistoryReference) => boolean | undefined,
  ): void {
    this.#history(keyspace).changesBetween(first, last, visit);
  }

  versionBefore(
    keyspace: AnyKeyspace,
    key: ByteString,
    revision: Revision,
  ): HistoryReference | undefined {
    return this.#history(keyspace).versionBefore(key, revision);
  }

  versionsBefore(
    keyspace: AnyKeyspace,
    key: ByteString,
    revision: Revision,
    limit: number,
  ): HistoryReference[] {
    return this.#history(keyspace).versionsBefore(key, revision, limit);
  }

  historyBytes(
    keyspace: AnyKeyspace,
    from: ByteString,
    visit: (key: ByteString, bytes: number) => boolean,
  ): void {
    this.#history(keyspace).keyBytes(from, visit);
  }

  #history(keyspace: AnyKeyspace): HistoryTable {
    const { history } = this.store.table(keyspace);
    if (history === undefined)
      throw new InvariantError(`keyspace ${keyspace.name} keeps no history`);
    return history;
  }
}
