import {
  BinaryWriter,
  type ByteString,
  type ClusterTimeMs,
  FEATURE_LEVEL,
  InvariantError,
  invariant,
  type LeaseHandle,
  type LeaseKind,
  type MemberId,
  type Revision,
  UnknownFormatError,
} from '@lockstep/model';
import type {
  AnyKeyspace,
  BridgeHead,
  PlaceKind,
  SettingReader,
  StateMachineOptions,
  StateReader,
  TenantState,
} from '../contract.ts';
import { RowWriter, Table } from '../records/checkpoint-rows.ts';
import { DeadlineEntry, DeadlineIndex } from '../records/deadline-index.ts';
import { type Generation, KeyspaceTable } from '../records/keyspace.ts';
import type { LockNoteRow } from '../records/lock-note.ts';
import { MEMORY_COST } from '../records/memory-cost.ts';
import type { Slot } from '../records/slot.ts';
import { HashSum } from '../records/state-hash.ts';
import { type WaiterRow, WaitQueues } from '../records/wait-queue.ts';
import { DuplicateTable } from './duplicate-table.ts';
import { FenceTable } from './fence-table.ts';
import { type LeaseRow, LeaseTable } from './lease-table.ts';
import { initialMember, MemberRow } from './member-table.ts';
import { MetaRow } from './meta-row.ts';
import { ELECTION_TIMEOUT_OPTION, OptionRow, QUOTA_OPTION } from './option-table.ts';
import type { RemovedRow } from './removed-table.ts';
import { UnwrittenRows } from './unwritten-rows.ts';

type Deadline = Slot | DeadlineEntry<LeaseRow | WaiterRow | LockNoteRow>;

/** The bridge's keyspaces, and the one read of them that lower layers need. */
export interface BridgeState {
  readonly keyspaces: readonly AnyKeyspace[];
  headAtKey(reader: StateReader, keyspace: AnyKeyspace, key: ByteString): BridgeHead | undefined;
}

/**
 * The replicated state in memory, and its checkpoint writer. Only transactions and the steps of
 * applying an entry may change it.
 */
export class Store {
  readonly checkpoint: RowWriter;
  readonly unwritten: UnwrittenRows;
  readonly bridge: BridgeState;
  readonly featureLevelMax: number;
  meta = new MetaRow();
  readonly tables: readonly KeyspaceTable[];
  /** Those with history, or that were ever changed. Work for each entry skips the others. */
  usedTables: readonly KeyspaceTable[] = [];
  /** The used tables that count against the limits. */
  #countedTables: readonly KeyspaceTable[] = [];
  readonly settingReaders: ReadonlyMap<AnyKeyspace, SettingReader>;
  readonly placeKinds: readonly PlaceKind[];
  leases = new LeaseTable();
  deadlines = new DeadlineIndex<Deadline>();
  queues = new WaitQueues();
  fences = new FenceTable();
  options = new Map<string, OptionRow>();
  localUndone: string | undefined;
  members = new Map<MemberId, MemberRow>();
  removed = new Map<MemberId, RemovedRow>();
  duplicates = new DuplicateTable();
  noteBytes = 0;
  tenants: TenantState | undefined = undefined;
  /** Whether the quota or the memory limit was used up at the last `measure`. */
  outOfSpace = false;
  /** Estimated memory of what was written since the last `measure`. */
  uncheckedBytes = 0;
  changesInEntry = 0;
  /** Cleared generations. Each entry frees some of their rows. */
  readonly garbage: Garbage[] = [];
  readonly #byId: (KeyspaceTable | undefined)[] = [];

  constructor(options: StateMachineOptions, bridge: BridgeState) {
    this.checkpoint = new RowWriter(options.image);
    this.unwritten = new UnwrittenRows(this, this.checkpoint, options.image);
    this.bridge = bridge;
    this.localUndone = options.localUndone;
    this.featureLevelMax = options.featureLevelMax ?? FEATURE_LEVEL;
    this.settingReaders = new Map(options.extensions.flatMap((one) => [...(one.settings ?? [])]));
    this.placeKinds = options.extensions.flatMap((one) => one.places ?? []);
    const tables: KeyspaceTable[] = [];
    for (const extension of [bridge, ...options.extensions]) {
      for (const definition of extension.keyspaces) {
        const { id, name } = definition;
        const isInRange = Number.isInteger(id) && id >= Table.FirstKeyspace && id <= 65_535;
        invariant(
          isInRange || bridge.keyspaces.includes(definition),
          `keyspace ${name}: number ${id} is out of range`,
        );
        invariant(this.#byId[id] === undefined, `keyspace number ${id} is used twice`);
        invariant(
          !definition.history || definition.ordered,
          `keyspace ${name}: history needs an ordered keyspace`,
        );
        const table = new KeyspaceTable(definition);
        // Avoid holes, or V8 would turn the array into a hash table.
        while (this.#byId.length <= id) this.#byId.push(undefined);
        this.#byId[id] = table;
        tables.push(table);
      }
    }
    this.tables = tables.sort((x, y) => x.definition.id - y.definition.id);
    for (const table of this.tables) {
      table.open();
      if (table.history !== undefined) this.use(table);
    }
    this.#bootstrap(options);
    const encoded = new BinaryWriter();
    this.meta.encode(encoded);
    this.meta.seal(this.checkpoint, encoded.view());
  }

  #bootstrap({ bootstrap }: StateMachineOptions): void {
    this.meta.clusterId = bootstrap.clusterId;
    for (const member of bootstrap.members) {
      this.members.set(member.id, new MemberRow(initialMember(member)));
      this.meta.lastMember = Math.max(this.meta.lastMember, member.id);
    }
    const seeds = new Map(Object.entries(bootstrap.options));
    const { electionTimeoutMs } = bootstrap;
    if (electionTimeoutMs !== undefined) seeds.set(ELECTION_TIMEOUT_OPTION.name, electionTimeoutMs);
    for (const [name, value] of seeds) this.options.set(name, new OptionRow(name, value));
  }

  /** Throws UnknownFormatError when the cluster has gone beyond what this process knows. */
  checkFeatureLevel(level: number): void {
    const { featureLevelMax } = this;
    if (level <= featureLevelMax) return;
    throw new UnknownFormatError(
      `the cluster is at feature level ${level}, this software knows levels up to ` +
        `${featureLevelMax}: upgrade it`,
    );
  }

  /** Discards the bootstrap state before a checkpoint is loaded. */
  forgetBootstrap(): void {
    this.meta = new MetaRow();
    this.options = new Map();
    this.members = new Map();
  }

  /** Writes the bootstrap state to a fresh store's checkpoint. */
  writeBootstrap(): void {
    for (const row of this.options.values()) this.unwritten.noteRow(row);
    for (const row of this.members.values()) this.unwritten.noteRow(row);
  }

  table(definition: AnyKeyspace): KeyspaceTable {
    const table = this.#byId[definition.id];
    if (table?.definition === definition) return table;
    throw new InvariantError(
      `keyspace ${definition.name} (${definition.id}) is not part of this machine`,
    );
  }

  /** Call it before a table is first changed. */
  use(table: KeyspaceTable): KeyspaceTable {
    if (table.isUsed) return table;
    table.isUsed = true;
    this.usedTables = this.tables.filter(({ isUsed }) => isUsed);
    this.#countedTables = this.usedTables.filter(({ definition }) => !definition.isUncounted);
    return table;
  }

  tableById(id: number): KeyspaceTable | undefined {
    return this.#byId[id];
  }

  /** Sum over all rows but meta, and but those that wait in `unwritten`. */
  sums(): HashSum {
    const all = new HashSum();
    all.add(this.checkpoint.systemSum);
    for (const { generation } of this.usedTables) all.add(generation.sum);
    return all;
  }

  get liveBytes(): number {
    let bytes = this.fences.liveBytes + this.queues.liveBytes + this.noteBytes;
    for (const { generation } of this.#countedTables) bytes += generation.liveBytes;
    return bytes;
  }

  get memoryBytes(): number {
    const { leases, queues, fences } = this;
    let bytes = fences.liveBytes + queues.liveBytes + this.noteBytes;
    bytes += leases.size * MEMORY_COST.lease + fences.size * MEMORY_COST.fence;
    bytes += queues.byId.size * MEMORY_COST.waiter + queues.entries * MEMORY_COST.waitedKey;
    for (const { generation, history, notes } of this.#countedTables) {
      bytes += generation.memoryBytes + (history?.memoryBytes ?? 0);
      bytes += notes.size * MEMORY_COST.lockNote;
    }
    return bytes;
  }

  /** Lowest limit among the voters; 0 when none has one. A small learner must not stop writes. */
  get memoryLimitBytes(): number {
    let lowest = 0;
    for (const { record } of this.members.values()) {
      const limit = record.learner ? 0 : (record.memoryLimitBytes ?? 0);
      if (limit > 0 && (lowest === 0 || limit < lowest)) lowest = limit;
    }
    return lowest;
  }

  /** Infinity if no quota applies. */
  get quotaBytes(): number {
    const quota = Number(this.options.get(QUOTA_OPTION.name)?.value ?? 0) || QUOTA_OPTION.default;
    const applies = quota > 0 && this.meta.featureLevel >= (QUOTA_OPTION.since ?? 0);
    return applies ? quota : Number.POSITIVE_INFINITY;
  }

  /** Updates `outOfSpace`. It runs after each entry and within large ones, so that small
   * transactions do not pay for the check. */
  measure(): void {
    const limit = this.memoryLimitBytes;
    this.outOfSpace = this.liveBytes >= this.quotaBytes || (limit > 0 && this.memoryBytes >= limit);
    this.uncheckedBytes = 0;
  }

  /** Call it when a slot has got a record with another deadline. */
  moveDeadline(slot: Slot, from: ClusterTimeMs): void {
    this.deadlines.remove(slot, from);
    this.deadlines.add(slot);
  }

  setLeaseDeadline(lease: LeaseRow, deadline: ClusterTimeMs): void {
    this.deadlines.set(lease.timer, deadline);
  }

  /** Takes an ended lease out of the index; it keeps its deadline for the event. */
  removeLeaseDeadline(lease: LeaseRow): void {
    this.deadlines.remove(lease.timer);
  }

  setWaiterDeadline(waiter: WaiterRow, deadline: ClusterTimeMs): void {
    this.deadlines.set(waiter.timer, deadline);
  }

  setNoteDeadline(row: LockNoteRow, deadline: ClusterTimeMs = 0): void {
    if (deadline === (row.timer?.deadline ?? 0)) return;
    row.timer ??= new DeadlineEntry(row, Table.LockNotes, row.checkpointKey());
    this.deadlines.set(row.timer, deadline);
  }

  /** Moves a record from one lease to another; 0 is none. */
  moveLease(slot: Slot, from: LeaseHandle, to: LeaseHandle): void {
    if (from === to) return;
    if (from !== 0) {
      this.leases.get(from)?.detach(slot);
      slot.generation.detach(slot);
    }
    if (to !== 0) {
      const lease = this.leases.get(to);
      if (lease === undefined) throw new InvariantError(`record attached to unknown lease ${to}`);
      lease.attach(slot);
      slot.generation.attach(slot);
    }
  }

  lastRevision(definition: AnyKeyspace, sessions: LeaseKind | undefined): Revision {
    const { lastRevision } = this.table(definition);
    if (sessions === undefined) return lastRevision;
    return Math.max(lastRevision, this.meta.sessionRevisions[sessions] ?? 0);
  }
}

/** A cleared generation's rows that are still on disk. `generation` is undefined after a load. */
export interface Garbage {
  readonly keys: IterableIterator<ByteString>;
  readonly prefix: ByteString;
  readonly generation: Generation | undefined;
}
