import {
  BinaryFormatError,
  BinaryReader,
  type CommandSession,
  costlyInvariants,
  HAS_ANNOTATION,
  hasSession,
  type MemberId,
  ProcedureFamily,
  probe,
  type Run,
  readAnnotation,
  type Sequence,
  SINCE,
  withoutCounting,
} from '@lockstep/model';
import { bridgedLock } from '../bridge/bindings.ts';
import { unbind } from '../bridge/procedures.ts';
import { BridgeRefusal, type RefusalLog } from '../bridge/refusals.ts';
import {
  type Annotation,
  CHANGED_MEANWHILE,
  decodeAnnotation,
  holds,
} from '../changes/annotation.ts';
import { VersionRecorder } from '../changes/recorder.ts';
import {
  type AnyProcedure,
  type AppliedTransaction,
  type ApplySink,
  BudgetExceeded,
  type CommandOutcome,
  isTenantPrincipal,
  type VoidReason,
} from '../contract.ts';
import { TRANSACTION_STEPS_OPTION } from '../store/option-table.ts';
import { StoreReader } from '../store/state-reader.ts';
import type { Ledger } from '../tenancy/ledger.ts';
import { enterAs, refusalAfter } from '../tenancy/tenant-command.ts';
import { fitsWhenFull, OutOfSpace } from '../transaction/growth.ts';
import type { Overtaking } from '../transaction/late/overtaking.ts';
import { markSkipped } from '../transaction/late/overwrites.ts';
import type { MachineTransaction, TransactionHead } from '../transaction/transaction.ts';
import { checkChangedLocks } from './invariants.ts';

/** Short commands can write much: space is checked within an entry after so many bytes. */
const UNCHECKED_BYTES_MAX = 64 * 1024;
/** Rough memory per byte of a command for what it adds beside records: leases, waiters. */
const COMMAND_COST_FACTOR = 16;

const NO_BYTES = Buffer.alloc(0);
const UNWANTED: CommandOutcome = { kind: 'done', result: undefined, revision: 0 };
const OUTDATED: CommandOutcome = { kind: 'void', reason: 'denied', cause: CHANGED_MEANWHILE };

export function voided(reason: VoidReason): CommandOutcome {
  return { kind: 'void', reason };
}

/** Runs one command as a transaction: decodes it, runs its procedure, and commits or undoes it. */
export class TransactionRunner {
  readonly versions: VersionRecorder;
  readonly #tx: MachineTransaction;
  readonly #ledger: Ledger | undefined;
  readonly #refusals: RefusalLog;
  readonly #reader = new BinaryReader(NO_BYTES);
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

  constructor(tx: MachineTransaction, ledger: Ledger | undefined, refusals: RefusalLog) {
    this.#tx = tx;
    this.#ledger = ledger;
    this.#refusals = refusals;
    this.versions = new VersionRecorder(tx, () => this.beginOwn());
  }

  /** Begins a transaction that no command has asked for, such as an expiry. */
  beginOwn(): void {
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

  commitOwn(sink: ApplySink): void {
    this.#report(sink, this.#commit(0, 0));
  }

  execute(
    run: Run,
    sequence: Sequence,
    command: Uint8Array,
    sink: ApplySink,
    overtaking: Overtaking | undefined,
  ): CommandOutcome {
    const tx = this.#tx;
    const reader = this.#reader.restart(command);
    const head = this.#head;
    let procedure: AnyProcedure;
    let argument: unknown;
    let annotation: Annotation | undefined;
    try {
      procedure = tx.registry.procedure(reader.u16(), reader.u8());
      const flags = reader.u8();
      const sessioned = hasSession(flags & ~HAS_ANNOTATION);
      const annotationBytes = readAnnotation(reader, flags);
      annotation = annotationBytes && decodeAnnotation(annotationBytes);
      head.principal = reader.varint();
      head.session = sessioned ? { lease: reader.varint(), epoch: reader.varint() } : undefined;
      const refusal = head.session === undefined ? undefined : this.#sessionRefusal(head.session);
      if (refusal !== undefined) return voided(refusal);
      head.wanted = sink.wanted(run.origin, run.incarnation, sequence);
      if (procedure.readOnly && !head.wanted) return UNWANTED;
      argument = procedure.decode(reader);
    } catch (error) {
      // The same bytes fail to decode on every member, and nothing was written yet.
      if (!(error instanceof BinaryFormatError)) throw error;
      probe('malformed command');
      return voided('malformed');
    } finally {
      // A large command must not stay in memory.
      reader.restart(NO_BYTES);
    }
    if (annotation?.condition && !holds(tx, annotation.condition)) return OUTDATED;
    head.origin = run.origin;
    head.incarnation = run.incarnation;
    head.sequence = sequence;
    head.readOnly = procedure.readOnly;
    head.budget = tx.option(TRANSACTION_STEPS_OPTION);
    const memoryBefore = this.#mustNotGrow(procedure, command) ? tx.store.memoryBytes : undefined;
    tx.begin(head);
    tx.late = overtaking?.begin(tx);
    const isTenant = isTenantPrincipal(head.principal);
    if (isTenant && !enterAs(tx, procedure, this.#ledger)) return voided('denied');
    let result: unknown;
    try {
      result = procedure.run(tx, argument);
      const refusal = isTenant ? refusalAfter(tx, this.#ledger!) : undefined;
      if (refusal !== undefined) {
        tx.undo();
        return refusal;
      }
      if (overtaking?.forbids(tx.events)) return this.#undoOvertaken(sink, overtaking);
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
    const applied = this.#commit(sequence === 0 ? 0 : run.origin, sequence, argument);
    if (applied !== undefined && !tx.readOnly) overtaking?.committed(tx, applied);
    this.#report(sink, applied, annotation);
    if (procedure.id === unbind.id) this.#forgetUnbound();
    return { kind: 'done', result, revision: applied?.revision ?? 0 };
  }

  #forgetUnbound(): void {
    this.#refusals.keepOnly((lock) => !!bridgedLock(this.#tx, lock));
  }

  #undoForSpace(): CommandOutcome {
    this.#tx.undo();
    return voided('no-space');
  }

  /** A session's commands apply without gaps, so a new epoch voids those that follow this one. */
  #undoOvertaken(sink: ApplySink, overtaking: Overtaking): CommandOutcome {
    const tx = this.#tx;
    probe('overtaken command undone');
    const replaced = overtaking.replaced;
    tx.undo();
    if (replaced !== undefined) {
      tx.begin(this.#head);
      markSkipped(tx, tx.origin, replaced);
      this.#commitSkip(sink, overtaking);
      return { kind: 'void', reason: 'overtaken', isReplaced: true };
    }
    if (tx.session !== undefined) {
      tx.begin(this.#head);
      tx.attachLease(tx.session.lease);
      this.#commitSkip(sink, overtaking);
    }
    return voided('overtaken');
  }

  #commitSkip(sink: ApplySink, overtaking: Overtaking): void {
    const applied = this.#commit(0, 0);
    if (applied !== undefined && !this.#tx.readOnly) overtaking.committed(this.#tx, applied);
    this.#report(sink, applied);
  }

  /** True when the store is full and the command is a client's. */
  #mustNotGrow(procedure: AnyProcedure, command: Uint8Array): boolean {
    const { store } = this.#tx;
    if (store.meta.featureLevel < SINCE.memoryLimit || procedure.readOnly) return false;
    if (store.uncheckedBytes >= UNCHECKED_BYTES_MAX) store.measure();
    store.uncheckedBytes += COMMAND_COST_FACTOR * command.length;
    return store.outOfSpace && procedure.id >= ProcedureFamily.Lock;
  }

  #sessionRefusal({ lease: handle, epoch }: CommandSession): VoidReason | undefined {
    const lease = this.#tx.store.leases.get(handle);
    if (lease === undefined) return 'session-expired';
    return lease.epoch === epoch ? undefined : 'session-moved';
  }

  /** Undefined if there is nothing to report. */
  #commit(origin: MemberId, sequence: Sequence, args?: unknown): AppliedTransaction | undefined {
    const tx = this.#tx;
    if (this.#ledger?.isActive) this.#ledger.record(tx);
    const revision = tx.commit();
    const { events, session } = tx;
    if (costlyInvariants.areOn) this.#checkLocks();
    if (revision === 0 && events.length === 0) return undefined;
    const { time, wall } = tx.store.meta;
    return { revision, time, wall, origin, sequence, events, args, session };
  }

  #report(sink: ApplySink, applied: AppliedTransaction | undefined, annotation?: Annotation): void {
    if (applied === undefined) return;
    sink.transaction(applied);
    if (applied.revision !== 0) this.versions.committed(applied, annotation?.author);
  }

  #checkLocks(): void {
    // A reader of its own, because the simulator charges time for reads of the machine.
    const state = new StoreReader(this.#tx.store);
    withoutCounting(() => checkChangedLocks(state, this.#tx.registry, this.#tx.events));
  }
}
