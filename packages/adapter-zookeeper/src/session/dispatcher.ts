import { countWork, runWhole, type Sliced, WORK } from '@lockstep/model';
import { needsOf, type Request } from '../requests/codec.ts';
import { commandOf } from '../requests/commands.ts';
import { estimateWrite, readCostOf, writeKindOf } from '../requests/costs.ts';
import { joinsLongQueue } from '../requests/long-queue.ts';
import { type Input, SHORT_FRAME_BYTES } from './input.ts';
import { reconfigure } from './reconfiguration.ts';
import { type Then, writeReply } from './replies.ts';
import { Pending, type RequestHead } from './request-queue.ts';
import type { Session } from './session.ts';

/**
 * Runs a connection's requests in its flow, and answers them strictly in order. A write does
 * not wait for earlier replies. So a read between two writes runs inside the first one's callback,
 * before the next command is applied. A read is evaluated and sets its watch in one step.
 */
export class Dispatcher {
  readonly #session: Session;
  readonly #input: Input;
  /** The flow has `#step` as a task. */
  #isWorking = false;
  /** The task was started inside apply, where nothing may be submitted. */
  #answersOnly = false;
  #pumpPosted = false;
  /** The newest command was submitted as deferred. */
  #isDeferred = false;
  /** Work is left, but waits until the client has taken earlier replies. */
  waitsForClient = false;
  /** The rest of a reply that is written in slices. */
  longReply: Sliced<void> | undefined;

  constructor(session: Session, input: Input) {
    this.#session = session;
    this.#input = input;
  }

  /** Gives the flow whatever can be done now. */
  pump(): void {
    const session = this.#session;
    if (session.isOver) return;
    if (!this.#isWorking) {
      this.#isWorking = true;
      session.flow.run(this.#task);
    }
    if (!this.#isWorking) return;
    if (session.isHeld) session.renewer?.follow();
    this.#input.adjustReading();
  }

  /** Resumes reading in a later callback, so that nothing is submitted from inside apply. */
  postPump(): void {
    if (this.#pumpPosted || !(this.#hasRequests || this.#input.paused || this.waitsForClient))
      return;
    this.#pumpPosted = true;
    this.#session.server.settings.scheduler.post(() => {
      this.#pumpPosted = false;
      this.pump();
    });
  }

  readonly #task = (): boolean => {
    const session = this.#session;
    if (this.#step()) return true;
    this.#isWorking = false;
    if (this.#input.hasNewFrames && session.isRenewed) session.renewer?.touch();
    this.#input.hasNewFrames = false;
    this.#input.adjustReading();
    return false;
  };

  /** Answers, starts or reads one request, in that order of preference. False if none is left. */
  #step(): boolean {
    const session = this.#session;
    const { queue, output } = session;
    if (session.isOver || output.isCutOff) return false;
    this.waitsForClient = output.isBehind;
    if (this.longReply !== undefined || queue.hasReady) {
      if (this.waitsForClient) return false;
      if (!this.#mayAnswer()) return true;
      if (this.longReply?.next().done === true) this.longReply = undefined;
      else if (!output.isInReply && !output.events.writeSome()) this.#answerOldest();
      output.sendSoon();
      session.finishIfAnswered();
      return true;
    }
    if (this.#answersOnly) return false;
    if (queue.startable === undefined && !this.#input.readFrame()) return false;
    const next = queue.startable;
    if (next !== undefined) this.#start(next);
    const hasAnswer = queue.hasReady || output.isInReply;
    return hasAnswer || this.#hasRequests;
  }

  #mayAnswer(): boolean {
    const session = this.#session;
    if (this.longReply !== undefined) return session.flow.mayRun('zookeeper slice');
    const { readCost } = session.queue.oldest!;
    return readCost <= 1 || session.flow.mayRun('zookeeper read', readCost * SHORT_FRAME_BYTES);
  }

  /** Whether anything is left to read or to start. */
  get #hasRequests(): boolean {
    const { queue, logins } = this.#session;
    return this.#input.unread.length > 0 || queue.startable !== undefined || logins.hasWork;
  }

  admit(head: RequestHead, asked: Request): void {
    const session = this.#session;
    const request = session.access.admit(head.type, asked);
    const { linearizableReads } = session.server.settings;
    const needs = session.readOnly ? undefined : needsOf(request, linearizableReads);
    const pending = new Pending(session, head, request, needs);
    if (needs === undefined && request.kind !== 'ping') session.server.settings.replica.attend();
    if (needs !== 'log') pending.readCost = readCostOf(session.server.state, request, head.bytes);
    if (needs === undefined && session.queue.isEmpty && pending.readCost <= 1) {
      this.#answer(pending, head.arrivedMs);
      return;
    }
    if (this.#isDeferred && !session.queue.isEmpty) session.server.settings.replica.hurry();
    // Data in a change is a view on the frame, so it is encoded at once.
    if (needs === 'log') {
      const { command, credentials, access } = session;
      pending.command = commandOf(request, command, credentials.encoded, access.principal);
    }
    session.server.statistics.outstanding++;
    session.queue.push(pending);
    if (request.kind !== 'closeSession') return;
    session.phase = 'closing';
    this.#input.unread.clear();
  }

  /** Submits the command or asks for the read index. Does nothing while the log has no room. */
  #start(pending: Pending): void {
    const session = this.#session;
    const { replica } = session.server.settings;
    const { command, request } = pending;
    if (command === undefined) {
      session.queue.markStarted(pending);
      if (request.kind === 'reconfig') reconfigure(session, request, pending);
      else replica.readIndex(pending);
      return;
    }
    const estimate = estimateWrite(replica.state, request, session.lease);
    if (!session.flow.maySubmit(writeKindOf(request), command.length, Infinity, estimate)) return;
    session.queue.markStarted(pending);
    pending.command = undefined;
    session.server.statistics.proposalSizes.add(command.length);
    const isAlone = session.queue.count === 1;
    this.#isDeferred = isAlone && joinsLongQueue(replica.state, request, session.client.watches);
    // A refusal is reported later, and no write may start before that.
    if (session.flow.submit(command, pending, this.#isDeferred) === 0) session.close();
    else if (!this.#isDeferred && session.isRenewed) session.renewer?.writes();
  }

  /**
   * Called inside apply, when a request's command or read index is done. A read that a write
   * follows must run now. The others are left to the flow.
   */
  settle(pending: Pending, result: unknown): void {
    const session = this.#session;
    if (session.isOver) return;
    pending.waiting = false;
    pending.result = result;
    pending.zxid = session.server.zxid;
    const { queue, output } = session;
    while (queue.writes > 0 && queue.hasReady && !output.isCutOff) {
      this.#answerOldest();
      if (this.longReply !== undefined) runWhole(this.longReply);
      this.longReply = undefined;
    }
    session.finishIfAnswered();
    if (queue.hasReady) {
      this.#answersOnly = true;
      this.pump();
      this.#answersOnly = false;
    }
    this.postPump();
  }

  #answerOldest(): void {
    const session = this.#session;
    session.server.statistics.outstanding--;
    this.#answer(session.queue.shift(), session.server.settings.clock.monotonicMs());
  }

  #answer(pending: Pending, nowMs: number): void {
    const session = this.#session;
    session.output.events.writeAll();
    session.output.noteReply(pending.head.arrivedMs, pending.request.kind === 'ping');
    countWork(pending.readCost * WORK.item);
    const before = session.frames.length;
    const then = writeReply(session, pending);
    if (typeof then === 'string')
      this.#answered(pending, nowMs, session.frames.length - before, then);
    else {
      session.output.isInReply = true;
      this.longReply = this.#answerInSlices(pending, then);
    }
  }

  *#answerInSlices(pending: Pending, reply: Sliced<Then>): Sliced<void> {
    const session = this.#session;
    const written = (): number => session.client.bytesOut + session.frames.length;
    const before = written();
    const then = yield* reply;
    session.output.isInReply = false;
    this.#answered(pending, session.server.settings.clock.monotonicMs(), written() - before, then);
  }

  #answered({ head, needs }: Pending, nowMs: number, bytes: number, then: Then): void {
    const session = this.#session;
    session.countSent();
    const latencyMs = nowMs - head.arrivedMs;
    const { statistics, zxid, settings } = session.server;
    settings.meter?.observe(latencyMs);
    statistics.answered(latencyMs, needs === 'log', bytes);
    session.statistics.answered(head.type, head.xid, zxid, nowMs, latencyMs);
    session.output.sendSoon(needs === 'log');
    if (then === 'finish') session.finish();
    else if (then === 'close') session.close();
    else if (this.#watchesTooMuch()) session.closeAtLimit('zookeeper-watches');
    else session.server.backlogs.grew(session.output);
  }

  #watchesTooMuch(): boolean {
    const { client, server } = this.#session;
    if (client.watches === 0) return false;
    return server.watches.bytesOf(this.#session) > server.settings.watchBytesMax;
  }
}
