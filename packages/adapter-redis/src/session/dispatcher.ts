import {
  type ByteString,
  countLate,
  countWork,
  LATE_MS,
  LIMITS,
  LockstepError,
  SINCE,
  WORK,
} from '@lockstep/model';
import type { CommandOutcome } from '@lockstep/state-machine';
import { MEMBER } from '../acl/user-table.ts';
import type { OpenTransaction, SessionCommand } from '../local/client-session.ts';
import { showCommand } from '../local/monitor.ts';
import { encodeTransaction, encodeWords } from '../procedures/encoding.ts';
import { CommandExecution, performRead } from '../procedures/execution.ts';
import { FULL_LIMITS } from '../state/request-limits.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import type { Request, RequestParser } from '../wire/codec.ts';
import {
  bridgedBecause,
  LOGIN_LATER,
  NO_LEADER,
  OVER_BUDGET,
  outOfMemory,
  replyOf,
  TENANT_DENIED,
  tooLarge,
  WRONG_PASSWORD,
} from '../wire/errors.ts';
import { error, isQueued, NULL_ARRAY, type Reply, replyBytes } from '../wire/reply.ts';
import { mayRunScript, NOT_AN_ADMINISTRATOR, withAdminRight } from './administration.ts';
import { admit, EXEC_ABORT, isErrorReply, onlyReads, RUNS_IN_MULTI, reject } from './admission.ts';
import { type Authentication, recordDeniedLogin } from './authentication.ts';
import { Call, type CallOwner, LoggedCall, NO_COMMAND, ReadBatch, ReadCall } from './call.ts';
import { kindOf, kindOfTransaction } from './command-kind.ts';
import { Estimates } from './estimates.ts';
import { completedReply, encodeCommand, runLocal } from './held-commands.ts';
import { HeldRun } from './held-run.ts';
import type { Cost } from './large-commands.ts';
import { changesListening, Listening } from './listening.ts';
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
import { listKeysInSlices, needsSlicedKeys } from './tenant-keys.ts';
import { Wait, type WaitOwner } from './wait.ts';

/** The parts of a session that its commands use. */
interface Parts {
  readonly core: RedisServer;
  readonly parser: RequestParser;
  readonly replies: ReplyQueue;
  readonly auth: Authentication;
  readonly tracking: ReadTracking;
  readonly preconditions: Preconditions;
  readonly lease: SessionLease;
}

/** The limit on an EXEC with the lock names that CLIENT FENCE adds. It fits a peer frame. */
const GUARDED_BYTES_MAX = 3 * FULL_LIMITS.bytes;

const mayOpenLease = ({ spec, held }: LoggedCall): boolean =>
  spec.identified === true || held !== undefined;

/**
 * Runs one connection's commands. Replies go out in request order. A read waits for a read index,
 * or goes through the log if it follows a pending write. Later requests wait for a command that may
 * block, and an `exclusive` connection command waits for all earlier replies, except those of
 * listening.ts.
 */
export class Dispatcher implements CallOwner, ReadQueueOwner, WaitOwner {
  /** The current command changed subscriptions or killed a subscriber on another member. */
  hasAnnounced = false;
  #gathered: ReadBatch | undefined;
  #logged = 0;
  #reading = 0;
  #watching = 0;
  /** No later request starts until this one is answered. */
  blocking: Call | undefined;
  /** The blocking command that has no reply yet. */
  wait: Wait | undefined;
  /** The waiting request has got its reply without starting, and the connection ends. */
  hasAnsweredWaiting = false;
  /** MONITOR has shown the waiting request. */
  #isShown = false;
  readonly #reads: ReadQueue;
  readonly #pipeline: Pipeline;
  readonly #listening: Listening;
  readonly #estimates: Estimates;
  readonly #session: Session;
  readonly #core: RedisServer;
  readonly #parser: RequestParser;
  readonly #replies: ReplyQueue;
  readonly #auth: Authentication;
  readonly #tracking: ReadTracking;
  readonly #preconditions: Preconditions;
  readonly #lease: SessionLease;

  constructor(session: Session, parts: Parts) {
    this.#session = session;
    this.#core = parts.core;
    this.#parser = parts.parser;
    this.#replies = parts.replies;
    this.#auth = parts.auth;
    this.#tracking = parts.tracking;
    this.#preconditions = parts.preconditions;
    this.#lease = parts.lease;
    this.#estimates = new Estimates(session);
    this.#listening = new Listening(session, parts.replies, (call, reply) =>
      this.#complete(call, reply),
    );
    this.#reads = new ReadQueue(this, session.flow, this.#estimates);
    this.#pipeline = new Pipeline(session, parts.parser);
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
    if (reply === NO_LEADER) this.#pipeline.refused(reply);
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
    this.#logged++;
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

  mayStart(): boolean {
    if (this.#session.closed || this.#replies.ending || this.blocking !== undefined) return false;
    return this.#replies.hasRoom && !this.#preconditions.isWaiting;
  }

  /** False if the request has to wait. It is then offered again. */
  start(request: Request): boolean {
    if (!this.#pipeline.admitsNext() || !this.#start(request)) return false;
    const { failure } = this.#preconditions;
    if (failure !== undefined) this.#pipeline.refused(failure);
    this.#preconditions.started();
    this.#isShown = false;
    if (this.wait?.state === 'held') this.wait = undefined;
    return true;
  }

  /** Ends the connection after this reply. */
  endWith(reply: Reply, size: number): void {
    this.#answer(NO_COMMAND, reply, size);
    this.#session.end();
  }

  #start(request: Request): boolean {
    const session = this.#session;
    const size = request.sizeBytes;
    if (this.#listening.delays(request) || this.#preconditions.awaitsJoining(request)) return false;
    const unwelcome = this.#auth.useCertificate();
    if (unwelcome !== undefined) {
      this.endWith(unwelcome, size);
      return true;
    }
    if (this.#parser.limited && session.tenant !== undefined) this.#parser.limited = false;
    const spec = admit(session, request, size, this.#core.simple);
    if (typeof spec === 'string') {
      session.destroy();
      return false;
    }
    if (isErrorReply(spec)) {
      if (spec === NOT_AN_ADMINISTRATOR && this.#preconditions.awaitsTrust()) return false;
      this.#answer(NO_COMMAND, this.#preconditions.failure ?? reject(session, request, spec), size);
      return true;
    }
    if (this.#preconditions.delays(spec, request)) return false;
    const { failure } = this.#preconditions;
    if (failure !== undefined) {
      this.#answer(spec, failure, size);
      return true;
    }
    if (session.server.monitors.size > 0 && !this.#isShown) showCommand(session, spec, request);
    this.#isShown = true;
    if (spec.name === 'exec') return this.#exec(spec, size);
    if (spec.prefetch !== undefined) return this.#prefetch(spec, request, size);
    if (session.multi.open !== undefined && !RUNS_IN_MULTI.has(spec.name)) {
      this.#answer(spec, session.multi.hold(spec, request), size);
      return true;
    }
    if (spec.local !== undefined) return this.#local(spec, request, size);
    if (spec.name === 'keys' && needsSlicedKeys(session))
      return this.#listKeys(spec, request, size);
    return onlyReads(session, spec, request)
      ? this.#read(spec, request, size)
      : this.#write(spec, request, size);
  }

  #local(spec: SessionCommand, request: Request, size: number): boolean {
    const session = this.#session;
    if (changesListening(spec)) return this.#listen(spec, request, size);
    if (spec.exclusive === true && this.#replies.length > 0) return false;
    if (!session.mayRun(spec.name, size)) return false;
    session.lastCommand = spec.name;
    const argv = request.argv();
    const reply = runLocal(session, spec, argv);
    // Such replies are texts and lists that were built just now.
    countWork(replyBytes(reply) + argv.length * WORK.item);
    if (reply === WRONG_PASSWORD) this.#logInAgain(spec, argv, size);
    else this.#answer(spec, reply, size);
    this.#parser.limited = !session.authenticated;
    return true;
  }

  #listen(spec: SessionCommand, request: Request, size: number): boolean {
    if (!this.#listening.hasRoomFor(size) || !this.#session.mayRun(spec.name, size)) return false;
    this.#session.lastCommand = spec.name;
    this.#listening.add(new Call(this.#base(spec, size)), request.argv());
    return true;
  }

  /** No later request starts until the returned call is settled. */
  #block(spec: SessionCommand, size: number): Call {
    const call = new Call(this.#base(spec, size));
    this.#replies.push(call);
    this.blocking = call;
    return call;
  }

  /** EXEC cannot wait for the disk, so inside MULTI the reply QUEUED does. */
  #prefetch(spec: SessionCommand, request: Request, size: number): boolean {
    const session = this.#session;
    if (this.#replies.length > 0 || !session.mayRun(spec.name, size)) return false;
    session.lastCommand = spec.name;
    const [argv, fetched] = [request.argv(), { ...spec }];
    const queued = session.multi.open && session.multi.hold(fetched, request);
    const call = this.#block(spec, size);
    const answer = (): void => this.settle(call, queued ?? runLocal(session, fetched, argv));
    spec.prefetch!(session, argv, (local) => {
      fetched.local = local;
      this.#core.scheduler.post(() => session.flow.run(answer));
    });
    return true;
  }

  #logInAgain(spec: SessionCommand, argv: readonly ByteString[], size: number): void {
    const session = this.#session;
    const call = this.#block(spec, size);
    const retry = (): void => {
      const reply = runLocal(session, spec, argv);
      if (reply === WRONG_PASSWORD) recordDeniedLogin(session, argv);
      this.#parser.limited = !session.authenticated;
      this.settle(call, reply);
    };
    this.#auth.beforeRetry({
      reached: () => session.flow.run(retry),
      // Without a read index, the password is not known to be wrong.
      failed: () => this.settle(call, LOGIN_LATER),
    });
  }

  #listKeys(spec: SessionCommand, request: Request, size: number): boolean {
    if (this.#logged > 0 || this.#reading > 0) return false;
    this.#session.lastCommand = spec.name;
    const call = this.#block(spec, size);
    listKeysInSlices(this.#session, request.argument(1), (reply) => this.settle(call, reply));
    return true;
  }

  #read(spec: SessionCommand, request: Request, size: number): boolean {
    const session = this.#session;
    if (this.#logged > 0 && !this.#maySubmit(spec, request)) return false;
    if (spec.watches) this.#watching++;
    if (this.#logged > 0) {
      this.#submit(spec, request, size, true);
      return true;
    }
    session.lastCommand = spec.name;
    this.#gathered ??= new ReadBatch(this);
    const call = new ReadCall(this.#base(spec, size), request.argv(), session.db);
    this.#gathered.calls.push(call);
    this.#reading++;
    this.#replies.push(call);
    return true;
  }

  #write(spec: SessionCommand, request: Request, size: number): boolean {
    const argv = spec.blocks && request.argv();
    const blocks = argv !== undefined && spec.blocks?.(argv);
    if (blocks && spec.waitsForJobs) {
      this.#core.waits.hasWorkers = true;
      if (this.#core.waits.withholds(spec)) return false;
    }
    if (blocks) this.wait ??= new Wait(this.#session, this, spec, argv);
    if (this.#reading > 0 || !this.#maySubmit(spec, request)) return false;
    const call = this.#submit(spec, request, size, false, argv);
    const { wait } = this;
    if (wait === undefined) return true;
    wait.state = 'submitted';
    wait.call = this.blocking = call;
    call.wait = wait;
    call.submittedMs = wait.sinceMs;
    return true;
  }

  /** A large command is only encoded now. It asks for room when it is sent. */
  #maySubmit(spec: SessionCommand, request: Request): boolean {
    const { sizeBytes } = request;
    if (this.#isLarge({ spec, sizeBytes })) return this.#session.mayRun('redis large', sizeBytes);
    const estimate = this.#estimates.ofRequest(spec, request);
    return this.#session.maySubmit(kindOf(spec, request), sizeBytes, estimate);
  }

  #maySubmitAll(spec: SessionCommand, transaction: OpenTransaction): boolean {
    const { sizeBytes, held } = transaction;
    if (this.#isLarge({ spec, sizeBytes })) return this.#session.mayRun('redis large', sizeBytes);
    const estimate = this.#estimates.ofCommands(held, this.#session.db);
    return this.#session.maySubmit(kindOfTransaction(transaction), sizeBytes, estimate);
  }

  #submit(
    spec: SessionCommand,
    request: Request,
    size: number,
    readOnly: boolean,
    words?: ByteString[],
  ): LoggedCall {
    const session = this.#session;
    session.lastCommand = spec.name;
    const base = this.#base(spec, size);
    const again = spec.completed !== undefined || spec.blocks !== undefined || base.tracked;
    const argv = again ? (words ?? request.argv()) : undefined;
    const call = new LoggedCall(this, base, session.db, argv);
    const identity = base.tracked ? this.#tracking.identity : session.identity;
    const sender = mayRunScript(spec) ? withAdminRight(session, identity) : identity;
    const command = encodeCommand(session, sender, this.#core.encoder, readOnly, spec, request);
    if (!readOnly) this.#pipeline.wrote(call);
    if (!this.#isLarge(call)) this.#enter(call, command);
    else {
      // The request does not stay valid for as long as the parts take.
      const { dataMs, possibleMs } = this.#estimates.ofRequest(spec, request);
      this.#enter(call, command, { kind: kindOf(spec, request), estimate: { dataMs, possibleMs } });
    }
    return call;
  }

  /** A request of this size leaves its connection no room, so no later one overtakes its parts. */
  #isLarge({ sizeBytes, spec }: Pick<Call, 'sizeBytes' | 'spec'>): boolean {
    if (sizeBytes < LIMITS.connectionBytesInFlightMax || spec.blocks !== undefined) return false;
    return this.#session.server.replica.state.featureLevel >= SINCE.commandParts;
  }

  /** `large` describes to the scheduler a command that may have to go in parts. */
  #enter(call: LoggedCall, command: Uint8Array, large?: Cost): void {
    this.#logged++;
    this.#replies.push(call);
    call.command = command;
    call.arrival = this.#session.flow.client.input.before(this.#parser.buffered);
    if (call.argv !== undefined || mayOpenLease(call))
      call.submittedMs = this.#session.server.clock.monotonicMs();
    const { flow } = this.#session;
    if (large === undefined) call.sequence = flow.submit(command, call);
    else this.#core.largeCommands.add({ flow, call, ...large });
    // A refusal is reported later, and no request may start before that.
    if (large === undefined && call.sequence === 0) this.blocking = call;
  }

  #exec(spec: SessionCommand, size: number): boolean {
    const session = this.#session;
    // EXEC carries what WATCH saw, and a write waits for the reads before it.
    if (this.#reading > 0 || this.#watching > 0) return false;
    const { open: transaction, watched, dirty, hasData, runsAlone } = session.multi;
    if (runsAlone && this.#replies.length > 0) return false;
    session.lastCommand = spec.name;
    if (transaction === undefined) {
      this.#answer(spec, error('ERR EXEC without MULTI'), size);
      return true;
    }
    const isLogged = hasData && !transaction.failed && !dirty;
    if (isLogged && !this.#maySubmitAll(spec, transaction)) return false;
    session.multi.discard();
    if (transaction.failed) this.#answer(spec, error(EXEC_ABORT), size);
    else if (dirty) this.#answer(spec, NULL_ARRAY, size);
    else if (hasData) this.#submitTransaction(spec, transaction, watched);
    else this.#answer(spec, new HeldRun(session, transaction.held).finish([]), size);
    return true;
  }

  #submitTransaction(
    spec: SessionCommand,
    transaction: OpenTransaction,
    watched: readonly WatchedKey[],
  ): void {
    const session = this.#session;
    const { held, posted, sizeBytes } = transaction;
    const run = new HeldRun(session, held);
    const size = sizeBytes + run.guardBytes;
    if (size > GUARDED_BYTES_MAX) {
      this.#answer(spec, tooLarge(size, GUARDED_BYTES_MAX), 0);
      return;
    }
    const call = new LoggedCall(this, this.#base(spec, size), session.db, undefined, run);
    // Later requests must wait for the changes that EXEC makes to the connection.
    if (run.hasOwn) this.blocking = call;
    const { client, commands, steps } = run;
    const args = { client, watched, posted, commands, turns: steps };
    const command = encodeTransaction(this.#core.encoder, session.principal, args);
    this.#pipeline.wrote(call);
    if (!this.#isLarge(call)) this.#enter(call, command);
    else {
      const estimate = this.#estimates.ofCommands(held, session.db);
      this.#enter(call, command, { kind: kindOfTransaction(transaction), estimate });
    }
  }

  #base(spec: SessionCommand, sizeBytes: number) {
    const session = this.#session;
    const exempt = spec.name === 'client|reply';
    const silent = !exempt && session.replyMode !== 'on';
    if (!exempt && session.replyMode === 'skip-next') session.replyMode = 'on';
    const tracked = this.#tracking.takeCaching(spec);
    return { spec, sizeBytes, silent, tracked, startedMs: session.activeMs };
  }

  /** Answers a request whose reply is already known. */
  #answer(spec: SessionCommand, reply: Reply, size: number): void {
    const call = new Call(this.#base(spec, size));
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
    this.#listening.runDue();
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
    if (--this.#logged === 0) this.#estimates.allApplied();
    this.#pipeline.ended(call);
    this.#core.audits.applied(call.sequence, session);
    this.#auth.ranCommand();
    if (call.spec.watches) this.#watching--;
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
    this.#reading--;
    this.#auth.ranCommand();
    const options = this.#core.readOptions(this.#session, db, times);
    const execution = call.tracked
      ? this.#tracking.execution(options)
      : new CommandExecution(options);
    const reply = performRead(execution, spec, argv);
    if (spec.watches) this.#watching--;
    this.#complete(call, completedReply(this.#session, call, reply));
  }

  failed(calls: readonly Call[], failure: LockstepError): void {
    const session = this.#session;
    const reply = replyOf(failure);
    if (failure.code === 'NO_LEADER' || failure.code === 'UNKNOWN_OUTCOME')
      session.server.quorum.timedOut();
    for (const call of calls) {
      if (call instanceof LoggedCall) this.#logged--;
      else this.#reading--;
      if (call.spec.watches) this.#watching--;
      if (this.blocking === call && reply !== undefined) this.blocking = this.wait = undefined;
      // A command that was never sent may be sent again, so the hang-up is its only answer.
      if (reply === undefined && call instanceof LoggedCall) call.sequence = 0;
      this.#pipeline.ended(call);
      if (reply === undefined || session.closed || call.reply !== undefined) continue;
      // Without its WATCH, a transaction would run unguarded.
      const isLost = isLoss(failure.code) && (call instanceof LoggedCall || call.spec.watches);
      if (isLost) this.#pipeline.withholdAfterFreeze(call);
      this.#replies.complete(call, isLost ? this.#pipeline.errorFor(reply) : reply);
      if (isLost) this.#listening.fail(call.reply!);
      if (isLost) this.#pipeline.lost(call);
    }
    if (reply === undefined) session.destroy();
    this.#listening.runDue();
    session.proceed();
  }

  sendReads(): void {
    const batch = this.#gathered;
    if (batch === undefined) return;
    this.#gathered = undefined;
    this.#session.server.replica.readIndex(batch);
  }
}
