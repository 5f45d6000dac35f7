// A flow is a sequence of one client's work. It asks before each step, and before each command.
//
// Every request is bounded, but a client can send thousands, and a command in the log cannot be
// taken back. So work waits here, before the log, where a renewal can still pass it:
//
//   a pipeline   ████ waits ........ ████ waits ........ ████
//   a holder            renews ▌               renews ▌
//   the log      ████          ▌     ████             ▌  ████
//
// next-request.ts decides who waits, and submitted.ts charges a command. While the log stalls, a
// command that has waited for the request timeout fails here.
import {
  countWork,
  invariant,
  LATE_MS,
  LockstepError,
  probe,
  type Sequence,
  type Sliced,
  takeWork,
  WORK,
} from '@lockstep/model';
import type { Account, FlowHost } from './account.ts';
import { nextPeak } from './cost-classes.ts';
import { Demand, type Estimate, LONG_MS, mostMs, NO_DATA } from './demand.ts';
import type { FlowScheduler } from './flow-scheduler.ts';
import { type Lane, leaveLanes, type Waiting } from './lanes.ts';
import { linger } from './linger.ts';
import { Admission, type Awaited } from './next-request.ts';
import { QUANTUM_MS } from './share.ts';
import { overheadMs, Submitted } from './submitted.ts';
import type { CommandWaiter } from './submitter.ts';
import { type Task, Tasks } from './tasks.ts';

/** A throttled flow is read this far ahead. Less than one read, so that the rest stays unread. */
const READ_AHEAD_BYTES = 16 * 1024;
/** Input beyond this size is paid for in steps of its own, each for at most one read. */
const SHORT_INPUT_BYTES = 4096;
const READ_BYTES = 64 * 1024;

/**
 * A sequence of one client's work. Its tasks run in order, each as soon as that is fair to the
 * other flows. Adapters need `run`, `mayRun`, `maySubmit`, `submit` and `close`. Those that read a
 * socket also need `received`, `mayParse` and `hasEnough`.
 */
export class Flow<C extends Account> {
  readonly client: C;
  readonly #host: FlowHost;
  readonly #scheduler: FlowScheduler;
  readonly #tasks = new Tasks();
  readonly #admission: Admission;
  #state: 'idle' | 'running' | 'throttled' | 'awaiting polls' = 'idle';
  #isClosed = false;
  /** What `maySubmit` has admitted in this step. */
  #command: Demand | 'timed out' | undefined;
  #unpaidBytes = 0;
  /** Since when it has had tasks that wait. */
  #backlogSinceMs: number | undefined;
  /** For how many polls its commands let those of closed connections pass; see gap-watch.ts. */
  #pollsToWait = 0;

  constructor(client: C, host: FlowHost) {
    this.client = client;
    this.#host = host;
    this.#scheduler = host.scheduler;
    this.#admission = new Admission(client, host.scheduler);
  }

  /** True while a task waits for the scheduler. Stop reading from the client meanwhile. */
  get isThrottled(): boolean {
    return this.#state === 'throttled' || this.#state === 'awaiting polls';
  }

  /** The same as `isThrottled`. */
  get isHeld(): boolean {
    return this.isThrottled;
  }

  /** Tasks that have not finished. */
  get backlog(): number {
    return this.#tasks.length;
  }

  /** Runs the task after the flow's earlier ones: before this returns, unless it has to wait. */
  run(task: Task): void {
    if (this.#isClosed) return;
    countWork(WORK.event);
    const nowMs = this.#scheduler.clock.monotonicMs();
    this.#tasks.add(task, nowMs);
    if (this.#state !== 'idle') return;
    const { isFair, gaps } = this.#scheduler;
    this.#pollsToWait = this.client.mayHangUp && isFair ? gaps.pollsToWait(nowMs) : 0;
    this.#proceed(nowMs);
  }

  received(bytes: number): void {
    this.#unpaidBytes += bytes;
  }

  /** Like `mayRun`, before parsing what was received. */
  mayParse(): boolean {
    const bytes = Math.min(this.#unpaidBytes, READ_BYTES);
    const isShort = bytes <= SHORT_INPUT_BYTES;
    if (!isShort && !this.mayRun('input', bytes)) return false;
    countWork(bytes * WORK.byte);
    this.#unpaidBytes -= bytes;
    return isShort;
  }

  /** Whether to stop reading from a client of which this much is buffered. */
  hasEnough(bufferedBytes: number): boolean {
    return this.isThrottled && bufferedBytes >= READ_AHEAD_BYTES;
  }

  /**
   * Asks, inside a task, before work that may be costly. After false the task must return true
   * without doing it, and is called again later. Work of one kind, size and estimate should cost
   * the same. Begin a kind with `#` if clients can invent any number of them, as with scripts.
   */
  mayRun(kind: string, bytes = 0, estimate: Estimate = NO_DATA): boolean {
    const { stepCosts, loop, longSteps } = this.#scheduler;
    const admission = this.#admission;
    const costs = stepCosts.of(kind, bytes, mostMs(estimate));
    const demand = new Demand(costs, estimate, 0, admission.plainStep.flowMs);
    if (!admission.admit(demand.expectedMs < LONG_MS ? loop : longSteps, demand)) return false;
    admission.step = demand;
    return true;
  }

  /**
   * Like `mayRun`, for room in the log. `restBytes` is the input behind this command. A short
   * pipeline enters the log whole, as Redis runs it, or its own retry could come between its parts.
   * It also returns true once the request has timed out. `submit` then fails with NO_LEADER.
   */
  maySubmit(kind: string, bytes: number, restBytes = Infinity, estimate = NO_DATA): boolean {
    invariant(
      this.#state === 'running',
      'call maySubmit inside a task: use Flow.write or Flow.run',
    );
    const { log, longCommands } = this.#scheduler;
    const admission = this.#admission;
    const costs = this.#scheduler.commandCosts.of(kind, bytes, mostMs(estimate));
    const demand = new Demand(costs, estimate, overheadMs(bytes), admission.inFlightMs);
    if (this.#pollsToWait > 0) {
      admission.awaited = { resource: log, demand };
      return false;
    }
    const isLong = demand.expectedMs >= LONG_MS;
    if (!admission.admit(isLong ? longCommands : log, demand)) {
      this.#command = this.#hasTimedOut ? 'timed out' : undefined;
      if (this.#command !== undefined) admission.awaited = undefined;
      return this.#command !== undefined;
    }
    this.#command = demand;
    // What follows a long command may name its result, whose size is not known yet.
    if (admission.inFlight === 0 && restBytes <= SHORT_INPUT_BYTES && !isLong)
      admission.beginPipeline(demand);
    return true;
  }

  /** A flow's commands fail in order, so those in flight go first. */
  get #hasTimedOut(): boolean {
    if (this.#isClosed) return true;
    const isOld = this.#tasks.sinceMs <= this.#scheduler.timedOutBeforeMs;
    return isOld && this.#admission.inFlight === 0;
  }

  /** `Replica.submit`, charged to this flow. It never waits, so ask `maySubmit` first. */
  submit(command: Uint8Array, waiter?: CommandWaiter, deferred = false): Sequence {
    if (this.#command === 'timed out') return this.#timeOut(waiter);
    const demand = this.#command ?? this.#unasked(command.length);
    this.#command = undefined;
    const submitted = new Submitted(this.#host, this.#admission, waiter, demand, command.length);
    submitted.sequence = this.#host.submit(command, submitted, deferred, this.client);
    return submitted.sequence;
  }

  #timeOut(waiter: CommandWaiter | undefined): Sequence {
    probe('command times out before the log');
    this.#scheduler.post(() => waiter?.failed(new LockstepError('NO_LEADER')));
    return 0;
  }

  #unasked(bytes: number): Demand {
    const { log, commandCosts } = this.#scheduler;
    const demand = new Demand(commandCosts.of('', 0), NO_DATA, overheadMs(bytes), 0);
    return demand.admit(log.costly, undefined);
  }

  /**
   * Submits a command that takes back what a departed caller got. It outlasts any loss of contact,
   * so it must check by itself that it undoes nothing else.
   */
  cleanUp(command: Uint8Array): void {
    this.#host.cleanUp(command);
  }

  /** `run`, with `mayRun` before each step. */
  read(kind: string, bytes: number, task: Task): void {
    this.run(() => !this.mayRun(kind, bytes) || task());
  }

  /** `run`, with `maySubmit` first. `start` calls `submit`. `estimate` is called at each try. */
  write(kind: string, bytes: number, start: () => void, estimate?: () => Estimate): void {
    this.run(() => !this.maySubmit(kind, bytes, Infinity, estimate?.()) || void start());
  }

  /** Runs long work step by step. `done` is not called once `isCancelled` is true. */
  slice<T>(work: Sliced<T>, done: (result: T) => void, isCancelled?: () => boolean): void {
    this.read('slice', 0, () => {
      if (isCancelled?.() === true) return false;
      const step = work.next();
      if (step.done === true) done(step.value);
      return step.done !== true;
    });
  }

  /**
   * For a client that has hung up: what it has just sent should still start. Calls `close` once the
   * tasks have finished, or have waited for `limitMs`. `close` must close this flow.
   */
  linger(close: () => void, limitMs: number = LATE_MS): void {
    const { clock } = this.#scheduler;
    const leftMs = this.isThrottled ? this.#backlogSinceMs! + limitMs - clock.monotonicMs() : 0;
    linger(this, clock, leftMs, close);
  }

  /** Drops the tasks that have not finished. `submit` still works. */
  close(): void {
    this.#isClosed = true;
    this.#tasks.clear();
    this.client.forget(this);
  }

  /** Called by the scheduler, with the lane that serves this flow. */
  resume(lane?: Lane): void {
    invariant(this.#state === 'throttled', 'a flow is resumed although it does not wait');
    if (lane !== undefined) this.#admission.beginTurn(lane);
    const nowMs = this.#scheduler.clock.monotonicMs();
    this.#scheduler.awaitingLog.delete(this);
    this.client.flowResumed(nowMs);
    this.#proceed(nowMs);
  }

  /** Called by the scheduler while the log stalls, with this flow's places in its lanes. */
  resumeIfTimedOut(waiting: Waiting): void {
    if (!this.#hasTimedOut) return;
    leaveLanes(waiting);
    this.resume();
  }

  /** Called by `Client` when it hangs up, and otherwise when the sockets have been polled. */
  stopAwaitingPolls(): void {
    this.#pollsToWait = 0;
    if (this.#state === 'awaiting polls') this.#proceed(this.#scheduler.clock.monotonicMs());
  }

  /** Runs tasks until none is left, or one has to wait. */
  #proceed(startMs: number): void {
    const scheduler = this.#scheduler;
    const admission = this.#admission;
    const outerWork = takeWork();
    let nowMs = startMs;
    this.#state = 'running';
    admission.awaited = undefined;
    try {
      while (this.#tasks.first !== undefined && admission.awaited === undefined) {
        if (admission.admit(scheduler.loop, admission.plainStep)) nowMs = this.#runStep(nowMs);
      }
    } finally {
      this.#state = 'idle';
      admission.turn = undefined;
      countWork(outerWork);
      scheduler.used();
    }
    if (this.#tasks.first !== undefined) this.#wait(admission.awaited!, nowMs);
    else {
      this.#backlogSinceMs = undefined;
      admission.plainStep.flowMs = 0;
    }
  }

  #wait({ resource, demand }: Awaited, nowMs: number): void {
    const scheduler = this.#scheduler;
    if (this.#pollsToWait > 0 && resource === scheduler.log) {
      this.#state = 'awaiting polls';
      this.#backlogSinceMs ??= nowMs;
      scheduler.gaps.afterPolls(this.#pollsToWait, () => this.stopAwaitingPolls());
      return;
    }
    scheduler.wake();
    if (resource === scheduler.log) {
      probe('flow waits for room in the log');
      this.#host.flushDeferred();
    } else if (resource === scheduler.loop) probe('flow waits for the event loop');
    this.#admission.endPipeline();
    this.#state = 'throttled';
    this.#backlogSinceMs ??= nowMs;
    this.client.flowThrottled(nowMs);
    const waiting = this.client.group[resource.name].add(this, demand);
    if (resource === scheduler.log || resource === scheduler.longCommands)
      scheduler.awaitingLog.set(this, waiting);
  }

  /** Runs one step, and charges it. Returns the time at its end. */
  #runStep(startMs: number): number {
    const { client } = this;
    const admission = this.#admission;
    const { plainStep } = admission;
    const scheduler = this.#scheduler;
    const { chargedMs } = scheduler;
    const traffic = trafficOf(client);
    admission.step = plainStep;
    this.#runTask();
    const ms = (WORK.step + takeWork() + trafficOf(client) - traffic) / WORK.ms;
    const endMs = scheduler.clock.monotonicMs();
    const tookMs = Math.max(0, endMs - startMs - (scheduler.chargedMs - chargedMs));
    // The meter can miss work, and the clock includes pauses. So the clock counts up to a quantum.
    const dueMs = Math.max(ms, Math.min(QUANTUM_MS, tookMs));
    const { kind, budget, lane } = admission.step;
    kind.add(ms);
    if (kind !== plainStep.kind) client.recentMs = nextPeak(client.recentMs, ms);
    if (budget === scheduler.stepSpacing) scheduler.stepSpacing.end(tookMs);
    else budget?.use(Math.max(ms, tookMs));
    if (budget !== undefined) plainStep.flowMs += ms;
    if (admission.turn !== undefined) admission.turn.stepsMs -= dueMs;
    lane?.charge(dueMs);
    client.workMs += tookMs;
    scheduler.chargedMs += tookMs;
    return endMs;
  }

  #runTask(): void {
    let isRepeated = false;
    try {
      isRepeated = this.#tasks.first!() === true;
    } finally {
      if (!isRepeated) this.#tasks.dropFirst();
      this.#command = undefined;
    }
  }
}

const trafficOf = ({ requests, bytesOut }: Account): number =>
  requests * WORK.step + bytesOut * WORK.byte;
