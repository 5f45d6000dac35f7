import {
  BinaryReader,
  type ByteString,
  type ClusterTimeMs,
  type Incarnation,
  type Index,
  invariant,
  type LogEntry,
  type MemberId,
  type Sequence,
  type Sliced,
  type Term,
} from '@lockstep/model';
import { EntryApplier } from './apply/entry-applier.ts';
import { Steps } from './apply/steps.ts';
import { TransactionRunner } from './apply/transaction-runner.ts';
import { BridgeWrites } from './bridge/bridge-writes.ts';
import { BRIDGE_EXTENSION, BRIDGE_STATE } from './bridge/procedures.ts';
import { RefusalLog } from './bridge/refusals.ts';
import { CHANGES_EXTENSION, type VersionRecorder } from './changes/recorder.ts';
import { CheckpointLoader, checkRow } from './checkpoint/checkpoint-loader.ts';
import type {
  ApplySink,
  Extension,
  HistoryReference,
  LiveRecord,
  OptionSetting,
  RefusedClaims,
  StateMachine,
  StateMachineOptions,
  UnservedClaim,
} from './contract.ts';
import { raiseFence, removeFence } from './fences/fence-writes.ts';
import { JointWrites } from './joint/joint-writes.ts';
import { JOINT_EXTENSION } from './joint/ties.ts';
import { LeaseWrites } from './lease/lease-writes.ts';
import { LOCK_WAITER } from './lock/lock-waiter.ts';
import { dropStaleNote, setLockNote } from './lock/note-writes.ts';
import { CHECK_BYTES } from './records/checkpoint-rows.ts';
import { decodeRecord } from './records/record.ts';
import { MachineRegistry } from './store/registry.ts';
import { StoreReader } from './store/state-reader.ts';
import { Store } from './store/store.ts';
import { PARTS_EXTENSION, PartJoiner } from './system/command-parts.ts';
import { SYSTEM_PROCEDURES } from './system/procedures.ts';
import { isOvergrown } from './tenancy/history-pressure.ts';
import { Ledger } from './tenancy/ledger.ts';
import { MachineTransaction } from './transaction/transaction.ts';
import { WaiterWrites } from './waiters/waiter-writes.ts';

/** Creates a state machine in its bootstrap state. `load` replaces that with a checkpoint. */
export function createStateMachine(options: StateMachineOptions): StateMachine {
  return new Machine({
    ...options,
    extensions: [
      CHANGES_EXTENSION,
      PARTS_EXTENSION,
      JOINT_EXTENSION,
      ...new Set(options.extensions.flatMap(withUsed)),
    ],
  });
}

const withUsed = (one: Extension): Extension[] => [one, ...(one.uses ?? []).flatMap(withUsed)];

/** Connects the parts, and answers what a member asks of its state. */
class Machine extends StoreReader implements StateMachine {
  readonly #registry: MachineRegistry;
  readonly #tx: MachineTransaction;
  readonly #entries: EntryApplier;
  readonly #ledger: Ledger | undefined;
  readonly #versions: VersionRecorder;
  readonly #refusals = new RefusalLog();
  #loader: CheckpointLoader | undefined;
  /** False until the bootstrap state is written to the checkpoint, or a checkpoint is loaded. */
  #hasState = false;
  constructor(options: StateMachineOptions) {
    const lock = { name: 'lock', keyspaces: [], procedures: [], waiters: [LOCK_WAITER] };
    const system = { name: 'system', keyspaces: [], procedures: SYSTEM_PROCEDURES };
    const registry = new MachineRegistry([system, lock, BRIDGE_EXTENSION, ...options.extensions]);
    super(new Store(options, BRIDGE_STATE));
    this.#registry = registry;
    this.#tx = new MachineTransaction(this.store, registry, {
      leases: (tx) => new LeaseWrites(tx),
      waiters: (tx) => new WaiterWrites(tx),
      bridge: (tx) => new BridgeWrites(tx),
      joint: (tx) => new JointWrites(tx),
      raiseFence,
      removeFence,
      setLockNote,
      dropStaleNote,
    });
    const tenancy = options.extensions.find((one) => one.tenancy !== undefined)?.tenancy;
    this.#ledger = tenancy && new Ledger(this, this.store.table(tenancy), options.extensions);
    this.store.tenants = this.#ledger;
    const runner = new TransactionRunner(this.#tx, this.#ledger, this.#refusals);
    this.#versions = runner.versions;
    const parts = new PartJoiner(this.#tx, this, () => runner.beginOwn());
    const steps = new Steps(this.#tx, options.skips);
    this.#entries = new EntryApplier(this.#tx, runner, parts, steps, this.#ledger);
  }

  get appliedIndex(): Index {
    return this.store.meta.appliedIndex;
  }

  get appliedTerm(): Term {
    return this.store.meta.appliedTerm;
  }

  get clusterId(): bigint {
    return this.store.meta.clusterId;
  }

  refusedClaims(): readonly RefusedClaims[] {
    return this.#refusals.list();
  }

  noteRefusal(claim: UnservedClaim): void {
    this.#refusals.add(claim, this.time);
  }

  options(): readonly OptionSetting[] {
    const { options } = this.store;
    return this.#registry.options().map((option) => {
      return { option, value: this.option(option), isSet: options.has(option.name) };
    });
  }

  get nextDeadline(): ClusterTimeMs {
    const { next } = this.store.deadlines;
    const aged = this.#versions.nextDeadline;
    return next === 0 || aged === 0 ? next + aged : Math.min(next, aged);
  }

  get backgroundPending(): boolean {
    const { garbage, usedTables } = this.store;
    if (this.#ledger?.isCounting || this.#versions.isOverfull) return true;
    if (usedTables.some((table) => isOvergrown(this.store, table))) return true;
    return garbage.length > 0 || usedTables.some(({ history }) => history?.scanned === false);
  }

  stateHash(): string {
    return this.store.unwritten.stateHash();
  }

  hasWaitersOf(member: MemberId): boolean {
    for (const { origin } of this.store.queues.byId.values()) if (origin === member) return true;
    return false;
  }

  lastSequence(member: MemberId, incarnation: Incarnation): Sequence {
    const row = this.store.duplicates.rows.get(member);
    return row?.incarnation === incarnation ? row.lastSequence : 0;
  }

  begin(index: Index, term: Term, entry: LogEntry, sink: ApplySink): void {
    invariant(this.#loader === undefined, 'an entry is applied before the checkpoint is loaded');
    if (!this.#hasState) {
      this.store.writeBootstrap();
      this.#hasState = true;
    }
    this.#entries.begin(index, term, entry, sink);
  }

  next(): boolean {
    return this.#entries.next();
  }

  get commandBytes(): number {
    return this.#entries.commandBytes;
  }

  get expiryPending(): boolean {
    return this.#entries.expiryPending;
  }

  knows(command: Uint8Array): boolean {
    return this.#registry.knows(command);
  }

  levelWanted(command: Uint8Array): number {
    const since = this.#registry.since(command);
    return since > this.store.meta.featureLevel ? since : 0;
  }

  load(key: Uint8Array, value: Uint8Array): void {
    invariant(!this.#hasState, 'a checkpoint is loaded into a machine that has applied entries');
    this.#loader ??= new CheckpointLoader(this.store);
    this.#loader.row(key, value);
  }

  *buildIndexes(): Sliced<void> {
    if (this.#loader !== undefined) yield* this.#loader.buildIndexes();
  }

  loaded(): void {
    if (this.#loader === undefined) return;
    this.#loader.finish();
    this.#loader = undefined;
    this.#hasState = true;
    this.store.measure();
    this.#ledger?.loaded();
    this.#versions.measure();
    this.#entries.noteDueExpiry();
  }

  checkRow(key: Uint8Array, value: Uint8Array): void {
    checkRow(this.store, key, value);
  }

  historyKey({ keyspace, revision, sub }: HistoryReference): ByteString {
    const { history } = this.store.table(keyspace);
    invariant(history !== undefined, () => `keyspace ${keyspace.name} keeps no history`);
    return history.checkpointKey(revision, sub);
  }

  decodeHistory(reference: HistoryReference, value: Uint8Array): LiveRecord {
    const { keyspace, key } = reference;
    this.store.checkpoint.open(keyspace.id, key, value);
    const reader = new BinaryReader(value, CHECK_BYTES);
    const stored = reader.byteString();
    invariant(stored === key && reader.u8() === 1, 'history row is of another key or a tombstone');
    reader.varint();
    return decodeRecord(reader, keyspace.codec);
  }
}
