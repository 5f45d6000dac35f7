import {
  EntryKind,
  type Index,
  InvariantError,
  invariant,
  LeaseKind,
  type LogEntry,
  probe,
  type Run,
  type Term,
} from '@lockstep/model';
import { EntryTail } from '../checkpoint/entry-tail.ts';
import type { ApplySink, CommandOutcome, VoidReason } from '../contract.ts';
import { liftAfterElection, renewGroups } from '../lease/renewal.ts';
import { wakeQueue } from '../lock/note-writes.ts';
import { LockNoteRow } from '../records/lock-note.ts';
import { Slot } from '../records/slot.ts';
import { LeaseRow } from '../store/lease-table.ts';
import type { Store } from '../store/store.ts';
import type { PartJoiner } from '../system/command-parts.ts';
import { HELLO } from '../system/hello.ts';
import { endIncarnation } from '../system/incarnation.ts';
import { compactEarly } from '../tenancy/history-pressure.ts';
import type { Ledger } from '../tenancy/ledger.ts';
import { Overtaking } from '../transaction/late/overtaking.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { removeDeadline, type Steps } from './steps.ts';

import type { TransactionRunner } from './transaction-runner.ts';
import { voided } from './transaction-runner.ts';

/** Limit on the expiries at the start of one entry. The rest wait for the next entry. */
const EXPIRY_PER_ENTRY_MAX = 1000;

/** Applies one entry after another: renewals, then expiries, then the commands of each run. */
export class EntryApplier {
  readonly #store: Store;
  readonly #tx: MachineTransaction;
  readonly #runner: TransactionRunner;
  readonly #parts: PartJoiner;
  readonly #steps: Steps;
  readonly #ledger: Ledger | undefined;
  readonly #tail: EntryTail;
  commandBytes = 0;
  #entry: LogEntry | undefined;
  #sink: ApplySink | undefined;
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

  constructor(
    tx: MachineTransaction,
    runner: TransactionRunner,
    parts: PartJoiner,
    steps: Steps,
    ledger: Ledger | undefined,
  ) {
    this.#store = tx.store;
    this.#tx = tx;
    this.#runner = runner;
    this.#parts = parts;
    this.#steps = steps;
    this.#ledger = ledger;
    this.#tail = new EntryTail(tx.store);
  }

  begin(index: Index, term: Term, entry: LogEntry, sink: ApplySink): void {
    const { meta } = this.#store;
    if (this.#entry !== undefined)
      throw new InvariantError(`entry ${index} begins inside of ${this.#tx.entryIndex}`);
    if (index <= meta.appliedIndex)
      throw new InvariantError(`entry ${index} is applied after ${meta.appliedIndex}`);
    if (entry.time < meta.time)
      throw new InvariantError(
        `cluster time steps back from ${meta.time} to ${entry.time} at ${index}`,
      );
    this.#entry = entry;
    this.#sink = sink;
    this.#tx.entryIndex = index;
    this.#tx.entryTerm = term;
    this.#tx.unreachable = entry.unreachable;
    meta.time = entry.time;
    meta.wall = entry.wall;
    this.#expired = 0;
    this.#run = 0;
    this.#command = -1;
    const { withGrace } = this.#tx.registry.leaseKinds;
    if (entry.kind === EntryKind.Elected) liftAfterElection(this.#store, withGrace);
    renewGroups(this.#store, entry.renewals, sink);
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
    const { meta } = this.#store;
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
    this.noteDueExpiry();
    if (this.expiryPending) probe('expiry left over for the next entry');
    this.#ledger?.finishEntry(this.#tx.entryIndex);
    compactEarly(this.#store);
    this.#runner.versions.finishEntry();
    this.#tail.finish(this.#tx.entryIndex, this.#tx.entryTerm);
    this.#entry = undefined;
    this.#sink = undefined;
    this.#overtaking = undefined;
    return false;
  }

  /** Updates `expiryPending`. */
  noteDueExpiry(): void {
    this.expiryPending = this.#dueSubject() !== undefined;
  }

  /** The first subject that is due at the entry's time. Skips records of cleared generations. */
  #dueSubject() {
    const { deadlines, meta } = this.#store;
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
    this.#runner.beginOwn();
    const tx = this.#tx;
    if (!this.#steps.begin(subject, this.#expired)) removeDeadline(tx, subject);
    else if (subject instanceof Slot) this.#expireRecord(subject);
    else if (subject instanceof LeaseRow) {
      tx.endLease(subject, 'expired');
      if (subject.kind === LeaseKind.Member) endIncarnation(tx, Number(subject.id));
    } else if (subject instanceof LockNoteRow) wakeQueue(tx, subject);
    else tx.waiterWrites.expire(subject);
    tx.finish(false);
    this.#runner.commitOwn(this.#sink!);
    return true;
  }

  #expireRecord(slot: Slot): void {
    const { definition } = slot.generation.table;
    const record = slot.record!;
    if (definition.expired === undefined) this.#tx.delete(definition, slot.key);
    else definition.expired(this.#tx, slot.key, record);
    if (slot.record === record)
      throw new InvariantError(`expiry left a record of ${definition.name} as it was`);
  }

  /** Checks a run against the duplicate table, once. */
  #admit(run: Run): void {
    this.#command = 0;
    this.#skip = 0;
    this.#refusal = undefined;
    this.#opening = false;
    if (run.first === 0 || run.commands.length === 0) return;
    const { duplicates } = this.#store;
    const known = duplicates.rows.get(run.origin)?.incarnation ?? 0;
    this.#opening = run.incarnation > known && run.first === 1 && isHello(run.commands[0]!);
    if (!this.#opening) this.#judge(run);
  }

  #judge({ origin, incarnation, first, commands }: Run): void {
    const { duplicates } = this.#store;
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
    this.#overtaking?.moveTo(this.#run, at);
    if (reason !== undefined) outcome = voided(reason);
    else if (this.#overtaking?.followsHole(origin)) outcome = voided('overtaken');
    else {
      const whole = this.#parts.whole(origin, command);
      this.commandBytes = whole?.length ?? 0;
      if (whole === undefined) outcome = voided('malformed');
      else if (whole.length > 0 && this.#steps.begin(whole, at, this.#run))
        outcome = this.#runner.execute(run, sequence, whole, sink, this.#overtaking);
      else outcome = voided('empty');
    }
    this.#overtaking?.ended(origin, outcome);
    sink.result(origin, incarnation, sequence, outcome);
    if (!this.#opening) return;
    // The hello has been applied, so the duplicate table can now check its run.
    this.#opening = false;
    this.#judge(run);
  }
}

function isHello(command: Uint8Array): boolean {
  return command.length >= 2 && command[0]! + command[1]! * 256 === HELLO;
}
