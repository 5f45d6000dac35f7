import {
  type Arrival,
  countLate,
  type Incarnation,
  invariant,
  LIMITS,
  LockstepError,
  type MemberId,
  NO_MEMBER,
  NONE,
  probe,
  RUN_SPAN_MS,
  type Run,
  type Sequence,
  type Term,
  withItem,
} from '@lockstep/model';
import type { CommandOutcome } from '@lockstep/state-machine';
import { leavesHole } from '@lockstep/state-machine';
import type { CommandWaiter } from '../contract.ts';
import { CallerReports, wouldLeaveHole } from './caller-reports.ts';
import { type PendingCommand, PendingCommands } from './pending-commands.ts';
import { Timeouts } from './timeouts.ts';

/** The leader to which this member's commands are sent. */
interface Target {
  readonly leader: MemberId;
  /** Number of the connection to the leader, or 0 if this member leads. */
  readonly link: number;
  readonly term: Term;
}

const NOBODY: Target = { leader: NO_MEMBER, link: 0, term: 0 };

const CLEAN_UP: CommandWaiter = { applied: () => {}, failed: () => {} };

const isStillWanted = ({ waiter, caller }: PendingCommand): boolean =>
  waiter !== undefined && caller?.outlivesIncarnation === true && !caller.isGone;

const areApart = (a: Arrival, b: Arrival): boolean =>
  Math.abs(a.earliestMs - b.earliestMs) > RUN_SPAN_MS ||
  Math.abs(a.latestMs - b.latestMs) > RUN_SPAN_MS;

/**
 * Sends this member's commands to the leader, in order and over one connection. Resends from the
 * lowest unapplied sequence when the leader, term or connection changes, after a refusal or a
 * voided gap, and to another member after an election timeout without progress.
 */
export class Forwarder {
  readonly pending = new PendingCommands();
  readonly reports = new CallerReports(this.pending);
  readonly #timeouts = new Timeouts(this.pending);
  readonly #member: MemberId;
  readonly #bytesMax: number;
  #incarnation: Incarnation;
  #target: Target = NOBODY;
  /** Next sequence to send. */
  #next: Sequence = 1;
  /** Sequences from here on are deferred: they are sent only with other commands. */
  #firstDeferred: Sequence = 1;
  #bytesSent = 0;
  #progressMs = 0;
  /** Since this tick, commands have been pending and none was applied. Otherwise Infinity. */
  stalledSinceMs: number = Number.POSITIVE_INFINITY;
  /** The target said that it does not lead. Wait for a new leader or the progress timeout. */
  #refused = false;
  /** This member stops or was removed, so it numbers no commands and ignores their results. */
  #over = false;

  constructor(member: MemberId, incarnation: Incarnation, bytesMax: number) {
    this.#member = member;
    this.#incarnation = incarnation;
    this.#bytesMax = bytesMax;
  }

  get incarnation(): Incarnation {
    return this.#incarnation;
  }

  /** When the next command times out, as of the last tick. */
  get firstDeadlineMs(): number {
    return this.#timeouts.firstDeadlineMs;
  }

  /** Why a command is not taken; undefined when there is room. */
  refusal(): LockstepError | undefined {
    const { count, bytes } = this.pending;
    if (count < LIMITS.memberCommandsPendingMax && bytes < LIMITS.memberBytesPendingMax) {
      return undefined;
    }
    return new LockstepError('OVERLOADED', count);
  }

  submit(
    command: Uint8Array,
    waiter: CommandWaiter | undefined,
    deadlineMs: number,
    deferred = false,
    arrival?: Arrival,
  ): Sequence {
    const sequence = this.pending.push(command, waiter, deadlineMs, arrival);
    if (!deferred) this.flush();
    this.reports.submitted(waiter?.caller, arrival);
    return sequence;
  }

  cleanUp(command: Uint8Array): void {
    if (!this.#over) this.submit(command, CLEAN_UP, Number.POSITIVE_INFINITY);
  }

  /** True while deferred commands wait for another command. */
  get hasDeferred(): boolean {
    return this.#firstDeferred < this.pending.next;
  }

  flush(): void {
    this.#firstDeferred = this.pending.next;
  }

  /** Resends if the target changed. `link` is 0 if another leader is not connected. */
  retarget(leader: MemberId, link: number, term: Term, nowMs: number): void {
    const reachable = leader === this.#member || (leader !== NO_MEMBER && link !== 0);
    const { leader: wasLeader, link: wasLink, term: wasTerm } = this.#target;
    if (!reachable) {
      this.#target = NOBODY;
      return;
    }
    if (leader === wasLeader && link === wasLink && term === wasTerm) return;
    this.#target = { leader, link, term };
    this.resend(nowMs);
  }

  /** Restarts from the first unapplied sequence. */
  resend(nowMs: number): void {
    this.#next = this.pending.first;
    this.#bytesSent = 0;
    this.#refused = false;
    this.reports.forgetReport();
    this.reports.checkAtOnce();
    this.#progressMs = nowMs;
  }

  /** The target expects another sequence next. 0 means that it does not lead. */
  refused(expected: Sequence, nowMs: number): void {
    if (expected === 0) {
      this.#refused = true;
      return;
    }
    this.resend(nowMs);
    probe('leader wants another number');
    if (expected > this.#next && expected <= this.pending.next) this.#next = expected;
  }

  /** The next commands for `leader`, if any. They count as sent only after `markSent`. */
  peek(
    leader: MemberId,
    bytesMax: number,
    countMax: number,
    lateBeforeMs = 0,
    isStrict = true,
  ): Run | undefined {
    const first = this.#next;
    const { pending } = this;
    if (first >= pending.next || this.#target.leader !== leader || this.#refused) return undefined;
    if (this.#bytesSent >= this.#bytesMax || first >= this.#firstDeferred) return undefined;
    this.flush();
    let commands: readonly Uint8Array[] = NONE;
    const end = Math.min(pending.next, first + countMax);
    const { arrival } = pending.get(first)!;
    let bytes = 0;
    for (let sequence = first; sequence < end; sequence++) {
      const next = pending.get(sequence)!;
      if (next.arrival !== arrival && areApart(next.arrival, arrival)) break;
      if (next.caller?.isGone) this.#withdrawIfLate(next, lateBeforeMs, isStrict);
      const { command } = next;
      bytes += command.length + 8;
      if (bytes > bytesMax && commands.length > 0) break;
      commands = withItem(commands, command);
    }
    return { origin: this.#member, incarnation: this.#incarnation, first, commands };
  }

  /** Unless the rule is `strict`, a departed caller's late command is sent, and apply judges it. */
  #withdrawIfLate(command: PendingCommand, lateBeforeMs: number, isStrict: boolean): void {
    const caller = command.caller!;
    const followsHole = this.reports.followsHole(caller);
    const isSpared = !isStrict || caller.isReading || wouldLeaveHole(caller);
    const isWithdrawn = !isSpared && command.arrival.earliestMs <= lateBeforeMs;
    // A command that has timed out leaves a hole too.
    if (!isWithdrawn && !followsHole && command.command.length > 0) return;
    probe('command of a departed caller withdrawn');
    this.reports.lost(caller);
    this.pending.empty(command);
  }

  arrivalOf(run: Run): Arrival {
    return this.pending.get(run.first)!.arrival;
  }

  /** True while there are commands to send to the current target. */
  get hasMore(): boolean {
    return this.#next < this.#firstDeferred && this.#bytesSent < this.#bytesMax;
  }

  /** Marks a run from `peek` as sent, so a timeout means an unknown outcome. Returns its bytes. */
  markSent(run: Run, nowMs: number): number {
    const bytesBefore = this.#bytesSent;
    invariant(run.first === this.#next, 'commands are sent out of order');
    if (this.#next === this.pending.first) this.#progressMs = nowMs;
    for (let i = 0; i < run.commands.length; i++) {
      const pending = this.pending.get(run.first + i)!;
      // An emptied command is sent without its body, so it cannot take effect.
      if (pending.command.length > 0) pending.isSent = true;
      this.#bytesSent += pending.command.length;
    }
    this.#next = run.first + run.commands.length;
    return this.#bytesSent - bytesBefore;
  }

  /** Bytes are still reaching that member, so commands sent to it are not lost. */
  advanced(member: MemberId, nowMs: number): void {
    if (member === this.#target.leader) this.#progressMs = nowMs;
  }

  /** Takes the outcomes of this incarnation's commands, in log order. */
  result(sequence: Sequence, outcome: CommandOutcome, nowMs: number): void {
    if (this.#over) return;
    if (outcome.kind === 'void') {
      if (outcome.reason === 'duplicate') return;
      if (outcome.reason === 'gap') {
        probe('own run was void for a gap');
        this.resend(nowMs);
        return;
      }
    }
    const { pending } = this;
    invariant(
      sequence === pending.first && sequence < pending.next,
      () => `command ${sequence} applied, ${pending.first} was next of ${pending.next}`,
    );
    const { waiter, caller, command } = pending.shift(true);
    this.#progressMs = nowMs;
    this.stalledSinceMs = Number.POSITIVE_INFINITY;
    this.#bytesSent = Math.max(0, this.#bytesSent - command.length);
    if (this.#next < pending.first) this.#next = pending.first;
    const reason = outcome.kind === 'void' ? outcome.reason : undefined;
    this.reports.ended(sequence);
    if (leavesHole(outcome)) this.reports.lost(caller);
    if (reason === 'overtaken' && !leavesHole(outcome)) this.reports.replaced(caller);
    if (reason === 'overtaken') countLate(caller?.isGone || !waiter ? 'departed' : 'refused');
    else if (reason === 'empty' && waiter !== undefined) countLate('withdrawn');
    if (waiter === undefined) caller?.appliedLate?.(outcome);
    else if (caller !== undefined && (reason === 'overtaken' || reason === 'empty'))
      waiter.failed(new LockstepError('HELD_UP'));
    else waiter.applied(outcome);
  }

  /** A snapshot covers everything up to `sequence`, so those outcomes are unknown here. */
  skipTo(sequence: Sequence, nowMs: number): void {
    const { pending } = this;
    const error = new LockstepError('UNKNOWN_OUTCOME');
    if (pending.first <= sequence && pending.count > 0) probe('outcomes hidden by a snapshot');
    while (pending.first <= sequence && pending.count > 0) {
      const { waiter, caller } = pending.shift();
      this.reports.lost(caller);
      waiter?.failed(error);
      caller?.skipped?.();
    }
    this.resend(nowMs);
  }

  /** Fails the commands that have timed out, and resends after `stuckMs` without progress. */
  tick(nowMs: number, stuckMs: number, timeoutMs: number): void {
    const { pending } = this;
    this.stalledSinceMs =
      pending.count === 0 ? Number.POSITIVE_INFINITY : Math.min(this.stalledSinceMs, nowMs);
    for (const command of this.#timeouts.take(nowMs, timeoutMs)) {
      // Subtract the dropped body, or it would shrink the window permanently.
      if (command.sequence < this.#next) {
        this.#bytesSent = Math.max(0, this.#bytesSent - command.command.length);
      }
      const { waiter, isSent } = command;
      pending.empty(command);
      command.waiter = undefined;
      const error = new LockstepError(isSent ? 'UNKNOWN_OUTCOME' : 'NO_LEADER');
      if (waiter?.timedOut === undefined) waiter?.failed(error);
      else command.ended = waiter.timedOut(error);
    }
    if (this.#target.leader === this.#member) return;
    const waits = this.#next > pending.first || this.#refused;
    if (!waits || pending.count === 0 || nowMs - this.#progressMs <= stuckMs) return;
    probe('commands sent again for want of progress');
    this.resend(nowMs);
  }

  /**
   * Begins a new incarnation, whose sequences restart at 1. `begin` gets the old clean-ups, and
   * runs before the waiters, which may submit more.
   *
   * If the pending commands `areVoid` for certain, those whose callers still wait are submitted
   * again, with their first arrival and deadline. All others fail.
   */
  restart(
    incarnation: Incarnation,
    begin?: (cleanUps: Uint8Array[]) => void,
    areVoid = false,
  ): void {
    invariant(incarnation > this.#incarnation, `incarnation ${incarnation} is not newer`);
    this.#incarnation = incarnation;
    const former = this.#reset();
    begin?.(former.filter(({ waiter }) => waiter === CLEAN_UP).map(({ command }) => command));
    const failed: PendingCommand[] = [];
    for (const command of former) {
      if (areVoid && isStillWanted(command)) this.#resubmit(command);
      else failed.push(command);
    }
    this.#fail(failed, 'NOT_READY');
  }

  #resubmit({ command, waiter, deadlineMs, arrival }: PendingCommand): void {
    probe('command outlives its incarnation');
    const sequence = this.submit(command, waiter, deadlineMs, false, arrival);
    waiter!.renumbered?.(sequence);
  }

  /** Called when this member has been removed: none of its commands will apply. */
  end(): void {
    this.#over = true;
    this.abandon('NOT_READY');
  }

  /** Fails all commands: with UNKNOWN_OUTCOME if a leader may have them, otherwise with `code`. */
  abandon(code: 'NOT_READY' | 'STOPPING'): void {
    this.#over ||= code === 'STOPPING';
    this.#fail(this.#reset(), code);
  }

  #reset(): PendingCommand[] {
    this.#next = 1;
    this.#firstDeferred = 1;
    this.#timeouts.restart();
    this.#bytesSent = 0;
    this.reports.forgetReport();
    return this.pending.reset();
  }

  #fail(abandoned: readonly PendingCommand[], code: 'NOT_READY' | 'STOPPING'): void {
    for (const { caller } of abandoned) this.reports.lost(caller);
    for (const { waiter, isSent } of abandoned) {
      waiter?.failed(new LockstepError(isSent ? 'UNKNOWN_OUTCOME' : code));
    }
  }
}
