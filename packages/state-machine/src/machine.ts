import {
  BinaryFormatError,
  BinaryReader,
  type ByteString,
  type ClusterTimeMs,
  type CommandSession,
  costlyInvariants,
  EntryKind,
  HAS_ANNOTATION,
  hasSession,
  type Incarnation,
  type Index,
  invariant,
  LeaseKind,
  type LogEntry,
  type MemberId,
  ProcedureFamily,
  probe,
  type Run,
  readAnnotation,
  type Sequence,
  SINCE,
  type Sliced,
  type Term,
  withoutCounting,
} from '@lockstep/model';
import { bridgedLock } from './bridge/bindings.ts';
import { BridgeWrites } from './bridge/bridge-writes.ts';
import { BRIDGE_EXTENSION, BRIDGE_STATE, unbind } from './bridge/procedures.ts';
import { BridgeRefusal, RefusalLog } from './bridge/refusals.ts';
import {
  type Annotation,
  CHANGED_MEANWHILE,
  decodeAnnotation,
  holds,
} from './changes/annotation.ts';
import { CHANGES_EXTENSION, VersionRecorder } from './changes/recorder.ts';
import { CheckpointLoader, checkRow } from './checkpoint/checkpoint-loader.ts';
import { EntryTail } from './checkpoint/entry-tail.ts';
import {
  type AnyProcedure,
  type ApplySink,
  BudgetExceeded,
  type CommandOutcome,
  type Extension,
  type HistoryReference,
  isTenantPrincipal,
  type LiveRecord,
  type OptionSetting,
  type RefusedClaims,
  type StateMachine,
  type StateMachineOptions,
  type UnservedClaim,
  type VoidReason,
} from './contract.ts';
import { raiseFence, removeFence } from './fences/fence-writes.ts';
import { checkChangedLocks } from './invariants.ts';
import { LeaseWrites } from './lease/lease-writes.ts';
import { liftAfterElection, renewGroups } from './lease/renewal.ts';
import { LOCK_WAITER } from './lock/lock-waiter.ts';
import { dropStaleNote, setLockNote, wakeQueue } from './lock/note-writes.ts';
import { CHECK_BYTES } from './records/checkpoint-rows.ts';
import { LockNoteRow } from './records/lock-note.ts';
import { decodeRecord } from './records/record.ts';
import { Slot } from './records/slot.ts';
import { hashText } from './records/state-hash.ts';
import { removeDeadline, Steps } from './steps.ts';
import { LeaseRow } from './store/lease-table.ts';
import { TRANSACTION_STEPS_OPTION } from './store/option-table.ts';
import { MachineRegistry } from './store/registry.ts';
import { StoreReader } from './store/state-reader.ts';
import { Store } from './store/store.ts';
import { PARTS_EXTENSION, PartJoiner } from './system/command-parts.ts';
import { HashRing } from './system/hash-ring.ts';
import { HELLO } from './system/hello.ts';
import { endIncarnation } from './system/incarnation.ts';
import { systemProcedures } from './system/procedures.ts';
import { compactEarly, isOvergrown } from './tenancy/history-pressure.ts';
import { Ledger } from './tenancy/ledger.ts';
import { enterAs, refusalAfter } from './tenancy/tenant-command.ts';
import { fitsWhenFull, OutOfSpace } from './transaction/growth.ts';
import { Overtaking } from './transaction/late/overtaking.ts';
import { markSkipped } from './transaction/late/overwrites.ts';
import { MachineTransaction, type TransactionHead } from './transaction/transaction.ts';
import { WaiterWrites } from './waiters/waiter-writes.ts';

/** Limit on the expiries at the start of one entry. The rest wait for the next entry. */
const EXPIRY_PER_ENTRY_MAX = 1000;

/** Short commands can write much: space is checked within an entry after so many bytes. */
const UNCHECKED_BYTES_MAX = 64 * 1024;
/** Rough memory per byte of a command for what it adds beside records: leases, waiters. */
const COMMAND_COST_FACTOR = 16;

/** Creates a state machine in its bootstrap state. `load` replaces that with a checkpoint. */
export function createStateMachine(options: StateMachineOptions): StateMachine {
  return new Machine({
    ...options,
    extensions: [
      CHANGES_EXTENSION,
      PARTS_EXTENSION,
      ...new Set(options.extensions.flatMap(withUsed)),
    ],
  });
}

const withUsed = (one: Extension): Extension[] => [one, ...(one.uses ?? []).flatMap(withUsed)];

class Machine extends StoreReader implements StateMachine {
  readonly #registry: MachineRegistry;
  readonly #tx: MachineTransaction;
  readonly #steps: Steps;
  readonly #ring: HashRing;
  readonly #tail: EntryTail;
  readonly #ledger: Ledger | undefined;
  readonly #versions: VersionRecorder;
  readonly #parts: PartJoiner;
  readonly #refusals = new RefusalLog();
  readonly #tolerated = new RefusalLog();
  readonly #head: TransactionHead = {
    origin: 0,
    incarnation: 0,
    sequence: 0,
    principal: 0,
    session: undefined,
    wanted: false,
    readOnly: false,
    budget: 0,
  };
  commandBytes = 0;
  #loader: CheckpointLoader | undefined;
  /** False until the bootstrap state is written to the checkpoint, or a checkpoint is loaded. */
  #hasState = false;
  #entry: LogEntry | undefined;
  #sink: ApplySink | undefined;
  #index: Index = 0;
  #term: Term = 0;
  #expired = 0;
  #run = 0;
  #command = 0;
  /** Commands of the current run below this index are duplicates. */
  #skip = 0;
  /** True while a run's duplicate check is deferred until its leading hello has been applied. */
  #opening = false;
  /** Why all commands of the current run are void. */
  #refusal: VoidReason | undefined;
  #overtaking: Overtaking | undefined;
  expiryPending = false;

  constructor(options: StateMachineOptions) {
    const lock = { name: 'lock', keyspaces: [], procedures: [], waiters: [LOCK_WAITER] };
    const ring = new HashRing();
    const system = { name: 'system', keyspaces: [], procedures: systemProcedures(ring) };
    const registry = new MachineRegistry([system, lock, BRIDGE_EXTENSION, ...options.extensions]);
    super(new Store(options, BRIDGE_STATE));
    this.#registry = registry;
    this.#ring = ring;
    this.#tx = new MachineTransaction(this.store, registry, {
      leases: (tx) => new LeaseWrites(tx),
      waiters: (tx) => new WaiterWrites(tx),
      bridge: (tx) => new BridgeWrites(tx, this.#tolerated),
      raiseFence,
      removeFence,
      setLockNote,
      dropStaleNote,
    });
    this.#steps = new Steps(this.#tx, options.skips);
    this.#versions = new VersionRecorder(this.#tx, () => this.#beginOwn());
    this.#parts = new PartJoiner(this.#tx, this, () => this.#beginOwn());
    const tenancy = options.extensions.find((one) => one.tenancy !== undefined)?.tenancy;
    this.#ledger = tenancy && new Ledger(this, this.store.table(tenancy), options.extensions);
    this.store.tenants = this.#ledger;
    this.#tail = new EntryTail(this.store);
    this.#tail.sealMeta();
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

  foreseenClaims(): readonly RefusedClaims[] {
    return this.#tolerated.list();
  }

  noteRefusal(claim: UnservedClaim): void {
    (this.#tx.bridge.isStrict ? this.#refusals : this.#tolerated).add(claim, this.time);
  }

  get memoryBytes(): number {
    return this.store.memoryBytes;
  }

  get memoryLimitBytes(): number {
    return this.store.memoryLimitBytes;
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
    const { meta } = this.store;
    // Within an entry the applied index is still that of the entry before.
    const { a, b } = this.#entry === undefined ? this.store.sums() : { a: meta.sumA, b: meta.sumB };
    return hashText((a + meta.a) | 0, (b + meta.b) | 0);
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
    const { meta } = this.store;
    invariant(this.#entry === undefined, () => `entry ${index} begins inside of ${this.#index}`);
    invariant(this.#loader === undefined, 'an entry is applied before the checkpoint is loaded');
    invariant(
      index > meta.appliedIndex,
      () => `entry ${index} is applied after ${meta.appliedIndex}`,
    );
    invariant(
      entry.time >= meta.time,
      () => `cluster time steps back from ${meta.time} to ${entry.time} at ${index}`,
    );
    if (!this.#hasState) {
      this.store.writeBootstrap();
      this.#hasState = true;
    }
    this.#entry = entry;
    this.#sink = sink;
    this.#index = index;
    this.#term = term;
    this.#tx.entryIndex = index;
    this.#tx.entryTerm = term;
    this.#tx.unreachable = entry.unreachable;
    meta.time = entry.time;
    meta.wall = entry.wall;
    this.#expired = 0;
    this.#run = 0;
    this.#command = -1;
    const { withGrace } = this.#registry.leaseKinds;
    if (entry.kind === EntryKind.Elected) liftAfterElection(this.store, withGrace);
    renewGroups(this.store, entry.renewals, sink);
  }

  next(): boolean {
    try {
      return this.#next();
    } catch (error) {
      this.#steps.failed(error);
      throw error;
    } finally {
      this.#steps.end();
    }
  }

  #next(): boolean {
    const entry = this.#entry;
    const { meta } = this.store;
    invariant(entry !== undefined, 'next without an entry');
    this.commandBytes = 0;
    if (this.#expireNext()) return true;
    if (entry.newer !== undefined)
      this.#overtaking ??= new Overtaking(entry.newer, meta.revision, entry.runs);
    while (this.#run < entry.runs.length) {
      const run = entry.runs[this.#run]!;
      if (this.#command === -1) this.#admit(run);
      if (this.#command < run.commands.length) {
        this.#applyCommand(run, this.#command++);
        return true;
      }
      this.#run++;
      this.#command = -1;
    }
    this.expiryPending = this.#dueSubject() !== undefined;
    if (this.expiryPending) probe('expiry left over for the next entry');
    this.#ledger?.finishEntry(this.#index);
    compactEarly(this.store);
    this.#versions.finishEntry();
    this.#tail.finish(this.#index, this.#term);
    this.#ring.add(this.#index, (meta.sumA + meta.a) | 0, (meta.sumB + meta.b) | 0);
    this.#entry = undefined;
    this.#sink = undefined;
    this.#overtaking = undefined;
    return false;
  }

  /** The first subject that is due at the entry's time. Skips records of cleared generations. */
  #dueSubject() {
    const { deadlines, meta } = this.store;
    for (;;) {
      const due = deadlines.due(meta.time);
      if (!(due instanceof Slot)) return due?.subject;
      if (due.generation === due.generation.table.generation) return due;
      deadlines.remove(due);
    }
  }

  #expireNext(): boolean {
    if (this.#expired >= EXPIRY_PER_ENTRY_MAX) return false;
    const subject = this.#dueSubject();
    if (subject === undefined) {
      // Deadlines that this entry's commands make due are left to the next entry.
      this.#expired = EXPIRY_PER_ENTRY_MAX;
      return false;
    }
    this.#expired++;
    this.#beginOwn();
    const tx = this.#tx;
    if (!this.#steps.begin(subject, this.#expired)) removeDeadline(tx, subject);
    else if (subject instanceof Slot) this.#expireRecord(subject);
    else if (subject instanceof LeaseRow) {
      tx.endLease(subject, 'expired');
      if (subject.kind === LeaseKind.Member) endIncarnation(tx, Number(subject.id));
    } else if (subject instanceof LockNoteRow) wakeQueue(tx, subject);
    else tx.waiterWrites.expire(subject);
    tx.finish(false);
    this.#commit(0, 0);
    return true;
  }

  /** Begins a transaction that no command has asked for, such as an expiry. */
  #beginOwn(): void {
    const head = this.#head;
    head.origin = 0;
    head.incarnation = 0;
    head.sequence = 0;
    head.principal = 0;
    head.session = undefined;
    head.wanted = false;
    head.readOnly = false;
    // It must never be undone, so it has no budget.
    head.budget = Number.POSITIVE_INFINITY;
    this.#tx.begin(head);
  }

  #expireRecord(slot: Slot): void {
    const { definition } = slot.generation.table;
    const record = slot.record!;
    if (definition.expired === undefined) this.#tx.delete(definition, slot.key);
    else definition.expired(this.#tx, slot.key, record);
    invariant(slot.record !== record, () => `expiry left a record of ${definition.name} as it was`);
  }

  /** Checks a run against the duplicate table, once. */
  #admit(run: Run): void {
    this.#command = 0;
    this.#skip = 0;
    this.#refusal = undefined;
    this.#opening = false;
    if (run.first === 0 || run.commands.length === 0) return;
    const { duplicates } = this.store;
    const known = duplicates.rows.get(run.origin)?.incarnation ?? 0;
    this.#opening = run.incarnation > known && run.first === 1 && isHello(run.commands[0]!);
    if (!this.#opening) this.#judge(run);
  }

  #judge({ origin, incarnation, first, commands }: Run): void {
    const { duplicates } = this.store;
    const verdict = duplicates.admit(origin, incarnation, first, commands.length);
    this.#skip = verdict.skip;
    this.#refusal = verdict.reason;
    const row = duplicates.rows.get(origin);
    if (row !== undefined) this.#tail.touch(row);
  }

  #applyCommand(run: Run, at: number): void {
    const command = run.commands[at]!;
    const sequence = run.first === 0 ? 0 : run.first + at;
    const reason = this.#refusal ?? (at < this.#skip ? 'duplicate' : undefined);
    const sink = this.#sink!;
    const { origin, incarnation } = run;
    let outcome: CommandOutcome;
    if (reason !== undefined) outcome = voided(reason);
    else if (this.#overtaking?.followsHole(this.#run, origin)) outcome = voided('overtaken');
    else {
      const whole = this.#parts.whole(origin, command);
      this.commandBytes = whole?.length ?? 0;
      if (whole === undefined) outcome = voided('malformed');
      else if (whole.length > 0 && this.#steps.begin(whole, at, this.#run))
        outcome = this.#execute(run, sequence, whole);
      else outcome = voided('empty');
    }
    this.#overtaking?.ended(this.#run, origin, outcome);
    sink.result(origin, incarnation, sequence, outcome);
    if (!this.#opening) return;
    // The hello has been applied, so the duplicate table can now check its run.
    this.#opening = false;
    this.#judge(run);
  }

  knows(command: Uint8Array): boolean {
    return this.#registry.knows(command);
  }

  levelWanted(command: Uint8Array): number {
    const since = this.#registry.since(command);
    return since > this.store.meta.featureLevel ? since : 0;
  }

  #execute(run: Run, sequence: Sequence, command: Uint8Array): CommandOutcome {
    const reader = new BinaryReader(command);
    const head = this.#head;
    let procedure: AnyProcedure;
    let argument: unknown;
    let annotation: Annotation | undefined;
    try {
      procedure = this.#registry.procedure(reader.u16(), reader.u8());
      const flags = reader.u8();
      const sessioned = hasSession(flags & ~HAS_ANNOTATION);
      const annotationBytes = readAnnotation(reader, flags);
      annotation = annotationBytes && decodeAnnotation(annotationBytes);
      head.principal = reader.varint();
      head.session = sessioned ? { lease: reader.varint(), epoch: reader.varint() } : undefined;
      const refusal = head.session === undefined ? undefined : this.#sessionRefusal(head.session);
      if (refusal !== undefined) return voided(refusal);
      head.wanted = this.#sink!.wanted(run.origin, run.incarnation, sequence);
      if (procedure.readOnly && !head.wanted) return UNWANTED;
      argument = procedure.decode(reader);
    } catch (error) {
      // The same bytes fail to decode on every member, and nothing was written yet.
      if (!(error instanceof BinaryFormatError)) throw error;
      probe('malformed command');
      return voided('malformed');
    }
    if (annotation?.condition && !holds(this.#tx, annotation.condition)) return OUTDATED;
    head.origin = run.origin;
    head.incarnation = run.incarnation;
    head.sequence = sequence;
    head.readOnly = procedure.readOnly;
    head.budget = this.option(TRANSACTION_STEPS_OPTION);
    const memoryBefore = this.#mustNotGrow(procedure, command) ? this.memoryBytes : undefined;
    const tx = this.#tx;
    tx.begin(head);
    tx.late = this.#overtaking?.begin(this.#run, tx);
    const isTenant = isTenantPrincipal(head.principal) && this.featureLevel >= SINCE.tenants;
    if (isTenant && !enterAs(tx, procedure, this.#ledger)) return voided('denied');
    let result: unknown;
    try {
      result = procedure.run(tx, argument);
      const refusal = isTenant ? refusalAfter(tx, this.#ledger!) : undefined;
      if (refusal !== undefined) {
        tx.undo();
        return refusal;
      }
      if (this.#overtaking?.forbids(this.#run, tx.events)) return this.#undoOvertaken();
      if (!procedure.readOnly) tx.finish(procedure.id >= ProcedureFamily.Lock);
    } catch (error) {
      if (error instanceof OutOfSpace) return this.#undoForSpace();
      if (!(error instanceof BudgetExceeded || error instanceof BridgeRefusal)) throw error;
      tx.undo();
      if (error instanceof BudgetExceeded) return voided('budget');
      if (error.claim === undefined) return voided('bridged');
      this.#refusals.add(error.claim, tx.time);
      return { kind: 'void', reason: 'bridged', cause: error.claim.cause };
    }
    if (memoryBefore !== undefined && !fitsWhenFull(tx, memoryBefore)) return this.#undoForSpace();
    const revision = this.#commit(sequence === 0 ? 0 : run.origin, sequence, argument, annotation);
    if (procedure.id === unbind.id) this.#refusals.keepOnly((lock) => !!bridgedLock(this, lock));
    return { kind: 'done', result, revision };
  }

  #undoForSpace(): CommandOutcome {
    this.#tx.undo();
    return voided('no-space');
  }

  /** A session's commands apply without gaps, so a new epoch voids those that follow this one. */
  #undoOvertaken(): CommandOutcome {
    const tx = this.#tx;
    probe('overtaken command undone');
    const replaced = this.#overtaking?.replaced;
    tx.undo();
    if (replaced !== undefined) {
      tx.begin(this.#head);
      markSkipped(tx, tx.origin, replaced);
      this.#commit(0, 0);
      return { kind: 'void', reason: 'overtaken', isReplaced: true };
    }
    if (tx.session !== undefined) {
      tx.begin(this.#head);
      tx.attachLease(tx.session.lease);
      this.#commit(0, 0);
    }
    return voided('overtaken');
  }

  /** True when the store is full and the command is a client's. */
  #mustNotGrow(procedure: AnyProcedure, command: Uint8Array): boolean {
    const { store } = this;
    if (store.meta.featureLevel < SINCE.memoryLimit || procedure.readOnly) return false;
    if (store.uncheckedBytes >= UNCHECKED_BYTES_MAX) store.measure();
    store.uncheckedBytes += COMMAND_COST_FACTOR * command.length;
    return store.outOfSpace && procedure.id >= ProcedureFamily.Lock;
  }

  #sessionRefusal({ lease: handle, epoch }: CommandSession): VoidReason | undefined {
    const lease = this.store.leases.get(handle);
    if (lease === undefined) return 'session-expired';
    return lease.epoch === epoch ? undefined : 'session-moved';
  }

  #commit(origin: MemberId, sequence: Sequence, args?: unknown, annotation?: Annotation): number {
    const tx = this.#tx;
    if (this.#ledger?.isActive) this.#ledger.record(tx);
    const revision = tx.commit();
    const { events, session } = tx;
    if (costlyInvariants.areOn) this.#checkLocks();
    if (revision !== 0 || events.length > 0) {
      const { time, wall } = this.store.meta;
      const applied = { revision, time, wall, origin, sequence, events, args, session };
      if (!tx.readOnly) this.#overtaking?.committed(this.#run, this.#command - 1, tx, applied);
      this.#sink!.transaction(applied);
      if (revision !== 0) this.#versions.committed(applied, annotation?.author);
    }
    return revision;
  }

  #checkLocks(): void {
    // A reader of its own, because the simulator charges time for reads of the machine.
    const state = new StoreReader(this.store);
    withoutCounting(() => checkChangedLocks(state, this.#registry, this.#tx.events));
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
    this.expiryPending = this.#dueSubject() !== undefined;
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

const UNWANTED: CommandOutcome = { kind: 'done', result: undefined, revision: 0 };
const OUTDATED: CommandOutcome = { kind: 'void', reason: 'denied', cause: CHANGED_MEANWHILE };

function voided(reason: VoidReason): CommandOutcome {
  return { kind: 'void', reason };
}

function isHello(command: Uint8Array): boolean {
  return command.length >= 2 && command[0]! + command[1]! * 256 === HELLO;
}
