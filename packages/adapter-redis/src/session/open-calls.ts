import { countLate, LATE_MS, LockstepError } from '@lockstep/model';
import type { CommandOutcome } from '@lockstep/state-machine';
import { MEMBER } from '../acl/user-table.ts';
import type { SessionCommand } from '../local/client-session.ts';
import { encodeWords } from '../procedures/encoding.ts';
import { CommandExecution, performRead } from '../procedures/execution.ts';
import type { RequestParser } from '../wire/codec.ts';
import {
  bridgedBecause,
  NO_LEADER,
  OVER_BUDGET,
  outOfMemory,
  replyOf,
  TENANT_DENIED,
} from '../wire/errors.ts';
import { error, isQueued, type Reply } from '../wire/reply.ts';
import type { Authentication } from './authentication.ts';
import {
  Call,
  type CallBase,
  type CallOwner,
  LoggedCall,
  NO_COMMAND,
  type ReadBatch,
  type ReadCall,
} from './call.ts';
import { Estimates } from './estimates.ts';
import { completedReply } from './held-commands.ts';
import { Listening } from './listening.ts';
import { isLoss, Pipeline } from './pipeline.ts';
import type { Preconditions } from './preconditions.ts';
import type { ReadTimes } from './read-queue.ts';
import { ReadQueue, type ReadQueueOwner } from './read-queue.ts';
import type { ReadTracking } from './read-tracking.ts';
import { mayBeRefusal, noteRefusedAttempt } from './refused-attempts.ts';
import type { ReplyQueue } from './reply-queue.ts';
import type { RedisServer } from './server.ts';
import type { Session } from './session.ts';
import type { SessionLease } from './session-lease.ts';
import type { Wait, WaitOwner } from './wait.ts';

/** The parts of a session that its commands use. */
export interface Parts {
  readonly core: RedisServer;
  readonly parser: RequestParser;
  readonly replies: ReplyQueue;
  readonly auth: Authentication;
  readonly tracking: ReadTracking;
  readonly preconditions: Preconditions;
  readonly lease: SessionLease;
}

export const mayOpenLease = ({ spec, held }: LoggedCall): boolean =>
  spec.identified === true || held !== undefined;

/** The calls of one connection that have started. It turns their outcomes into replies. */
export class OpenCalls implements CallOwner, ReadQueueOwner, WaitOwner {
  /** The current command changed subscriptions or killed a subscriber on another member. */
  hasAnnounced = false;
  /** How many calls are in the log, wait for a read index, or are a WATCH. */
  logged = 0;
  reading = 0;
  watching = 0;
  /** No later request starts until this one is answered. */
  blocking: Call | undefined;
  /** The blocking command that has no reply yet. */
  wait: Wait | undefined;
  /** The waiting request has got its reply without starting, and the connection ends. */
  hasAnsweredWaiting = false;
  readonly pipeline: Pipeline;
  readonly listening: Listening;
  readonly estimates: Estimates;
  readonly #reads: ReadQueue;
  readonly #session: Session;
  readonly #core: RedisServer;
  readonly #replies: ReplyQueue;
  readonly #auth: Authentication;
  readonly #tracking: ReadTracking;
  readonly #lease: SessionLease;

  constructor(session: Session, parts: Parts) {
    this.#session = session;
    this.#core = parts.core;
    this.#replies = parts.replies;
    this.#auth = parts.auth;
    this.#tracking = parts.tracking;
    this.#lease = parts.lease;
    this.estimates = new Estimates(session);
    this.listening = new Listening(session, parts.replies, (call, reply) =>
      this.#complete(call, reply),
    );
    this.#reads = new ReadQueue(this, session.flow, this.estimates);
    this.pipeline = new Pipeline(session, parts.parser);
  }

  /** The blocking command, if it went through the log. */
  get queued(): LoggedCall | undefined {
    return this.blocking instanceof LoggedCall ? this.blocking : undefined;
  }

  /** A half-closed client may be gone, so it must not wait in a queue or in CLIENT PAUSE. */
  stopWaiting(): void {
    const session = this.#session;
    if (this.wait?.isInQueue || session.server.pause.waiting.has(session)) session.destroy();
  }

  get isGone(): boolean {
    return this.#session.closed || this.#session.hasSentAll;
  }

  get hasClientClosed(): boolean {
    return this.isGone && !this.#session.wasClosedByMember;
  }

  get outlivesIncarnation(): boolean {
    return this.#session.outlivesIncarnation;
  }

  /** Only a timeout redirects a Cluster client, so its later requests must not postpone that. */
  get lastSentMs(): number {
    return this.#session.mode === 'cluster' ? Number.NEGATIVE_INFINITY : this.#session.activeMs;
  }

  get isReading(): boolean {
    return !this.#session.closed && this.#replies.isRead;
  }

  answerWait(call: LoggedCall | undefined, reply: Reply): void {
    this.wait = undefined;
    if (reply === NO_LEADER) this.pipeline.refused(reply);
    if (call !== undefined) {
      this.settle(call, reply);
      return;
    }
    // The scheduler would hold the connection's next requests too.
    this.hasAnsweredWaiting = true;
    this.endWith(reply, 0);
    if (reply === NO_LEADER) this.#session.endAfterLoss(reply);
  }

  resubmit(call: LoggedCall): void {
    this.logged++;
    call.arrival = undefined;
    call.sequence = this.#session.flow.submit(call.command!, call);
  }

  /** False if the command got nothing that can be given back. */
  giveBack(call: LoggedCall, result: unknown, revision?: number): boolean {
    const words = call.spec.giveBack?.(call.argv ?? [], result, revision);
    if (words === undefined) return false;
    const origin = { principal: MEMBER, db: call.db, client: undefined };
    this.#session.flow.cleanUp(encodeWords(this.#core.encoder, origin, words));
    return true;
  }

  /** Ends the connection after this reply. */
  endWith(reply: Reply, size: number): void {
    this.answer(NO_COMMAND, reply, size);
    this.#session.end();
  }

  /** No later request starts until the returned call is settled. */
  block(spec: SessionCommand, size: number): Call {
    const call = new Call(this.base(spec, size));
    this.#replies.push(call);
    this.blocking = call;
    return call;
  }

  base(spec: SessionCommand, sizeBytes: number): CallBase {
    const session = this.#session;
    const exempt = spec.name === 'client|reply';
    const silent = !exempt && session.replyMode !== 'on';
    if (!exempt && session.replyMode === 'skip-next') session.replyMode = 'on';
    const tracked = this.#tracking.takeCaching(spec);
    return { spec, sizeBytes, silent, tracked, startedMs: session.activeMs };
  }

  /** Answers a request whose reply is already known. */
  answer(spec: SessionCommand, reply: Reply, size: number): void {
    const call = new Call(this.base(spec, size));
    this.#replies.push(call);
    this.#complete(call, reply);
  }

  /** A reply waits until its SESSION lease is confirmed, or all members see its subscription. */
  #complete(call: Call, reply: Reply): void {
    const session = this.#session;
    if (this.#lease.isUnconfirmed && call instanceof LoggedCall && !this.hasAnnounced) {
      call.isWithheld = true;
      this.#replies.complete(call, reply);
      this.#awaitLease(call);
    } else {
      // A Sentinel has to work without a quorum.
      call.isWithheld = this.hasAnnounced && session.mode !== 'sentinel';
      this.hasAnnounced = false;
      this.#replies.complete(call, reply);
      if (call.isWithheld) this.#awaitAnnouncement(call);
    }
    this.listening.runDue();
  }

  #awaitLease(call: Call): void {
    this.#lease.whenConfirmed(() => {
      call.isWithheld = false;
      this.#session.drained();
    });
  }

  #awaitAnnouncement(call: Call): void {
    const session = this.#session;
    this.#core.announcer.whenKnown((isKnown) => {
      call.isWithheld = !isKnown;
      if (isKnown) session.drained();
      else session.destroy();
    });
  }

  applied(call: LoggedCall, outcome: CommandOutcome): void {
    const session = this.#session;
    if (--this.logged === 0) this.estimates.allApplied();
    this.pipeline.ended(call);
    this.#core.audits.applied(call.sequence, session);
    this.#auth.ranCommand();
    if (call.spec.watches) this.watching--;
    if (call.reply !== undefined) {
      this.appliedLate(call, outcome);
      session.proceed();
      return;
    }
    if (mayOpenLease(call)) this.#lease.adopt(call.submittedMs);
    if (call.tracked) this.#tracking.applied(call);
    if (outcome.kind === 'void') {
      if (outcome.reason === 'budget') this.settle(call, error(OVER_BUDGET));
      else if (outcome.reason === 'bridged')
        this.settle(call, error(bridgedBecause(outcome.cause)));
      else if (outcome.reason === 'no-space') this.settle(call, error(outOfMemory(outcome.cause)));
      else if (outcome.reason === 'denied') this.settle(call, TENANT_DENIED);
      else session.destroy();
      return;
    }
    const reply = outcome.result as Reply;
    if (outcome.revision === 0 && mayBeRefusal(reply))
      noteRefusedAttempt(this.#core.awaited, session, call, reply);
    if (isQueued(reply)) {
      this.#core.waits.add(call.wait!);
      // The messages that it has caused must not wait for its reply.
      this.#replies.pump();
    } else if (this.#hasGivenUp(call) && this.giveBack(call, reply, outcome.revision)) {
      countLate('departed');
      this.settle(call, replyOf(new LockstepError('HELD_UP'))!);
      // Its later commands may rely on what was given back.
      session.destroy();
    } else this.settle(call, session.closed ? reply : completedReply(session, call, reply));
    if (session.hasSentAll) this.stopWaiting();
  }

  /** A half-closed client may still read. One that closes after a plain write needs no reply. */
  #hasGivenUp(call: LoggedCall): boolean {
    const { closed, server } = this.#session;
    if (closed && this.blocking === call) return true;
    // The client also waited while this member was frozen.
    const sinceMs = Math.min(call.submittedMs, call.arrival?.earliestMs ?? call.submittedMs);
    return server.clock.monotonicMs() - sinceMs > LATE_MS && this.isGone && !call.isReading;
  }

  /** The client already has an error or a timeout for this command. */
  appliedLate(call: LoggedCall, outcome: CommandOutcome): void {
    if (outcome.kind === 'void') return;
    if (mayOpenLease(call)) this.#lease.adopt(call.submittedMs);
    if (isQueued(outcome.result as Reply)) this.#core.waits.add(call.wait!);
    else this.giveBack(call, outcome.result, outcome.revision);
  }

  /** The command may have joined a queue. If it has not, `WaitTable.skipped` forgets it next. */
  skipped(call: LoggedCall): void {
    if (call.wait !== undefined) this.#core.waits.add(call.wait);
  }

  settle(call: Call, reply: Reply): void {
    if (this.#session.closed) return;
    if (this.blocking === call) this.blocking = this.wait = undefined;
    // The requests behind a wait were not held up: their client meant them to start now.
    if (call.wait?.hasQueued) this.#session.flow.client.input.received(0, true);
    this.#complete(call, reply);
    this.#session.proceed();
  }

  read(batch: ReadBatch, times: ReadTimes): void {
    this.#reads.push(batch, times);
  }

  proceed(): void {
    this.#session.proceed();
  }

  answerRead(call: ReadCall, times: ReadTimes): void {
    const { spec, argv, db } = call;
    this.reading--;
    this.#auth.ranCommand();
    const options = this.#core.readOptions(this.#session, db, times);
    const execution = call.tracked
      ? this.#tracking.execution(options)
      : new CommandExecution(options);
    const reply = performRead(execution, spec, argv);
    if (spec.watches) this.watching--;
    this.#complete(call, completedReply(this.#session, call, reply));
  }

  failed(calls: readonly Call[], failure: LockstepError): void {
    const session = this.#session;
    const reply = replyOf(failure);
    if (failure.code === 'NO_LEADER' || failure.code === 'UNKNOWN_OUTCOME')
      session.server.quorum.timedOut();
    for (const call of calls) {
      if (call instanceof LoggedCall) this.logged--;
      else this.reading--;
      if (call.spec.watches) this.watching--;
      if (this.blocking === call && reply !== undefined) this.blocking = this.wait = undefined;
      // A command that was never sent may be sent again, so the hang-up is its only answer.
      if (reply === undefined && call instanceof LoggedCall) call.sequence = 0;
      this.pipeline.ended(call);
      if (reply === undefined || session.closed || call.reply !== undefined) continue;
      // Without its WATCH, a transaction would run unguarded.
      const isLost = isLoss(failure.code) && (call instanceof LoggedCall || call.spec.watches);
      if (isLost) this.pipeline.withholdAfterFreeze(call);
      this.#replies.complete(call, isLost ? this.pipeline.errorFor(reply) : reply);
      if (isLost) this.listening.fail(call.reply!);
      if (isLost) this.pipeline.lost(call);
    }
    if (reply === undefined) session.destroy();
    this.listening.runDue();
    session.proceed();
  }
}
