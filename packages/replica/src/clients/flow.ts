// A flow is a sequence of one client's work. It asks before each step, and before each command.
//
// Every request is bounded, but a client can send thousands, and a command in the log cannot be
// taken back. So work waits here, before the log, where a renewal can still pass it:
//
//   a pipeline   ████ waits ........ ████ waits ........ ████
//   a holder            renews ▌               renews ▌
//   the log      ████          ▌     ████             ▌  ████
//
// `#admit` decides by the first row that fits. Decision 17 has the promises that follow.
//
// | The request                                  | It                                       |
// | -------------------------------------------- | ---------------------------------------- |
// | belongs to its flow's short pipeline or turn | goes ahead                               |
// | finds room, and nobody waits                 | goes ahead (resource.ts)                 |
// | finds room, is cheap, and is owed its share  | goes ahead (resource.ts)                 |
// | is any other                                 | waits in its lanes for a turn (lanes.ts) |
//
// Its `Demand` says which budget must have room. A long request needs spacing.ts to have room.
// While the log stalls, a command that has waited for the request timeout fails here.
import {
  countLate,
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
import type { Budget } from './budget.ts';
import type { Client, ClientHost } from './client.ts';
import { CostClass, nextPeak } from './cost-classes.ts';
import { Demand, type Estimate, LONG_MS, mostMs, NO_DATA } from './demand.ts';
import type { FlowScheduler, ResourceName } from './flow-scheduler.ts';
import { type Lane, leaveLanes, type Waiting } from './lanes.ts';
import { QUANTUM_MS } from './share.ts';
import { Submitted } from './submitted.ts';
import type { CommandWaiter } from './submitter.ts';

/** The nth command beyond the trusted number of its kind takes n times this part of the window. */
const UNTRUSTED_PART = 1 / 3;
/** This many bytes fill a window, because a link or a disk may be far slower than apply. */
const WINDOW_BYTES = 2 * 1024 * 1024;
/** A throttled flow is read this far ahead. Less than one read, so that the rest stays unread. */
const READ_AHEAD_BYTES = 16 * 1024;
/** Input beyond this size is paid for in steps of its own, each for at most one read. */
const SHORT_INPUT_BYTES = 4096;
const READ_BYTES = 64 * 1024;
/** A short pipeline has at most this many commands after its first. */
const FOLLOWERS_MAX = 15;
const TURN_MS_MIN = QUANTUM_MS / 16;

/** What a command costs besides its apply: it is copied, checksummed, sent, stored and answered. */
const overheadMs = (bytes: number): number => 0.03 + bytes / 100_000;

/** One step of a client's work. It returns true to be called again. It must not throw. */
// biome-ignore lint/suspicious/noConfusingVoidType: a task of one step returns nothing
export type Task = () => boolean | void;

interface QueuedTask {
  readonly task: Task;
  readonly sinceMs: number;
}

/** A request that has to wait. */
interface Awaited {
  readonly resource: ResourceName;
  readonly demand: Demand;
}

/** What a flow may do once a lane has served it: its request, and more of at most that size. */
interface Turn {
  readonly resource: ResourceName;
  readonly lane: Lane;
  readonly budget: Budget;
  readonly sizeMs: number;
  /** The kind that it waited with, until that request is admitted. */
  first: string | undefined;
  stepsMs: number;
  commandsMs: number;
}

/**
 * A sequence of one client's work. Its tasks run in order, each as soon as that is fair to the
 * other flows. Adapters need `run`, `mayRun`, `maySubmit`, `submit` and `close`. Those that read a
 * socket also need `received`, `mayParse` and `hasEnough`.
 */
export class Flow {
  readonly client: Client;
  readonly #host: ClientHost;
  readonly #scheduler: FlowScheduler;
  #tasks: (QueuedTask | undefined)[] = [];
  #next = 0;
  #state: 'idle' | 'running' | 'throttled' = 'idle';
  #isClosed = false;
  /** Default cost class, for steps without their own. */
  readonly #defaultClass = new CostClass();
  #awaited: Awaited | undefined;
  #turn: Turn | undefined;
  #step: Demand | undefined;
  #command: Demand | 'timed out' | undefined;
  /** What is left of the short pipeline that is in flight. Its end may come in a later read. */
  #followers: { readonly first: Demand; count: number; ms: number } | undefined;
  /** Its use of the event loop since it was last idle. */
  #busyMs = 0;
  /** Its commands that are not yet applied, and their expected cost. */
  #inFlight = 0;
  #inFlightMs = 0;
  #unpaidBytes = 0;
  /** Since when it has had tasks that wait. */
  #backlogSinceMs: number | undefined;

  constructor(client: Client, host: ClientHost) {
    this.client = client;
    this.#host = host;
    this.#scheduler = host.scheduler;
    // So a storm of new connections queues behind the quiet ones that were there before.
    this.#defaultClass.add(TURN_MS_MIN);
  }

  /** True while a task waits for the scheduler. Stop reading from the client meanwhile. */
  get isThrottled(): boolean {
    return this.#state === 'throttled';
  }

  /** The same as `isThrottled`. */
  get isHeld(): boolean {
    return this.isThrottled;
  }

  /** Tasks that have not finished. */
  get backlog(): number {
    return this.#tasks.length - this.#next;
  }

  /** Runs the task after the flow's earlier ones: before this returns, unless it has to wait. */
  run(task: Task): void {
    if (this.#isClosed) return;
    countWork(WORK.event);
    const sinceMs = this.#scheduler.clock.monotonicMs();
    this.#tasks.push({ task, sinceMs });
    if (this.#state === 'idle') this.#proceed(sinceMs);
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
    const costs = this.#scheduler.stepCosts.of(kind, bytes, mostMs(estimate));
    const demand = new Demand(costs, estimate, 0, this.#busyMs);
    if (!this.#admit(demand.expectedMs < LONG_MS ? 'loop' : 'longSteps', demand)) return false;
    this.#step = demand;
    return true;
  }

  /**
   * Like `mayRun`, for room in the log. `restBytes` is the input behind this command. A short
   * pipeline enters the log whole, as Redis runs it, or its own retry could come between its parts.
   * It also returns true once the request has timed out. `submit` then fails with NO_LEADER.
   */
  maySubmit(kind: string, bytes: number, restBytes = Infinity, estimate = NO_DATA): boolean {
    const costs = this.#scheduler.commandCosts.of(kind, bytes, mostMs(estimate));
    const demand = new Demand(costs, estimate, overheadMs(bytes), this.#inFlightMs);
    const isLong = demand.expectedMs >= LONG_MS;
    if (!this.#admit(isLong ? 'longCommands' : 'log', demand)) {
      this.#command = this.#hasTimedOut ? 'timed out' : undefined;
      if (this.#command !== undefined) this.#awaited = undefined;
      return this.#command !== undefined;
    }
    this.#command = demand;
    // What follows a long command may name its result, whose size is not known yet.
    if (this.#inFlight === 0 && restBytes <= SHORT_INPUT_BYTES && !isLong)
      this.#followers = { first: demand, count: FOLLOWERS_MAX, ms: 2 * QUANTUM_MS };
    return true;
  }

  /** A flow's commands fail in order, so those in flight go first. */
  get #hasTimedOut(): boolean {
    const queued = this.#tasks[this.#next];
    if (queued === undefined) return true;
    return this.#inFlight === 0 && queued.sinceMs <= this.#scheduler.timedOutBeforeMs;
  }

  /** `Replica.submit`, charged to this flow. It never waits, so ask `maySubmit` first. */
  submit(command: Uint8Array, waiter?: CommandWaiter, deferred?: boolean): Sequence {
    if (this.#command === 'timed out') {
      probe('command times out before the log');
      this.#scheduler.post(() => waiter?.failed(new LockstepError('NO_LEADER')));
      return 0;
    }
    const { log, clock, commandCosts, commandSpacing } = this.#scheduler;
    const bytes = command.length;
    const demand =
      this.#command ??
      new Demand(commandCosts.of('', 0), NO_DATA, overheadMs(bytes), 0).admit(
        log.costly,
        undefined,
      );
    const { kind, lane } = demand;
    const isLong = demand.budget === commandSpacing;
    const window = isLong ? log.costly : demand.budget;
    const submitted = new Submitted(this, waiter, demand, window, bytes, clock.monotonicMs());
    if (isLong) commandSpacing.begin();
    this.#command = undefined;
    this.#inFlight++;
    this.#inFlightMs += submitted.expectedMs;
    const untrusted = Math.ceil(++kind.inFlight - kind.trusted);
    const part = Math.max(untrusted * UNTRUSTED_PART, bytes / WINDOW_BYTES);
    submitted.roomMs = Math.max(demand.knownMs, part * (window?.limitMs ?? 0));
    window?.use(submitted.roomMs);
    submitted.chargedMs = Math.min(submitted.expectedMs, submitted.roomMs);
    lane?.charge(submitted.chargedMs);
    if (this.#turn !== undefined) this.#turn.commandsMs -= submitted.roomMs;
    if (lane === this.#turn?.lane) lane?.submitted(submitted);
    submitted.sequence = this.#host.submit(command, submitted, deferred);
    return submitted.sequence;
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
    const giveUp = (): void => {
      if (this.isThrottled && !this.#isClosed) countLate('withdrawn');
      close();
    };
    const timer = leftMs > 0 && clock.setTimer?.(leftMs, giveUp);
    if (!timer) {
      giveUp();
      return;
    }
    const last = (): void => {
      if (this.backlog > 1) this.run(last);
      else {
        timer.cancel();
        close();
      }
    };
    this.run(last);
  }

  /** Drops the tasks that have not finished. `submit` still works. */
  close(): void {
    this.#isClosed = true;
    this.#tasks = [];
    this.#next = 0;
    this.client.forget(this);
  }

  /** Called by the scheduler, with the lane that serves this flow. */
  resume(lane?: Lane): void {
    invariant(this.#state === 'throttled', 'a flow is resumed although it does not wait');
    const { resource, demand } = this.#awaited!;
    const { sizeMs, kind } = demand;
    const budget = this.#scheduler[resource].budgetFor(demand);
    const ms = Math.min(QUANTUM_MS, Math.max(TURN_MS_MIN, sizeMs));
    const first = kind.name;
    this.#turn = lane && { resource, lane, budget, sizeMs, first, stepsMs: ms, commandsMs: ms };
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

  /** Called by `Submitted`, before its waiter. */
  settled(submitted: Submitted): void {
    invariant(this.#inFlight > 0, 'a command is answered twice');
    submitted.demand.lane?.settled(submitted);
    this.#inFlightMs = --this.#inFlight === 0 ? 0 : this.#inFlightMs - submitted.expectedMs;
    if (this.#inFlight === 0) this.#followers = undefined;
  }

  /** Called by `Submitted` once it is applied, or never will be. */
  freeRoom({ demand, window, roomMs }: Submitted, isApplied: boolean): void {
    const scheduler = this.#scheduler;
    window?.use(-roomMs);
    demand.kind.settled();
    if (demand.budget === scheduler.commandSpacing)
      scheduler.commandSpacing.end(isApplied ? this.#host.applyMs() : 0);
    if (scheduler.log.queue.waiting > 0) scheduler.wake();
  }

  /** Called by `Submitted`, after its waiter, whose work is a part of the command's. */
  measured({ demand, window, bytes, chargedMs, atMs, sequence }: Submitted): void {
    const applyMs = this.#host.applyMs();
    const ms = takeWork() / WORK.ms;
    const extraMs = overheadMs(bytes);
    const excessMs = ms + extraMs - chargedMs;
    // A new script gets no refund, because it kept other commands out of the window.
    if (!demand.isNewScript || excessMs > 0) demand.lane?.charge(excessMs);
    demand.kind.add(ms);
    this.client.recentMs = nextPeak(this.client.recentMs, ms);
    this.client.workMs += applyMs + extraMs - overheadMs(0);
    this.#scheduler.applied(window, atMs, ms + extraMs, applyMs + extraMs);
    this.#host.answered(sequence);
  }

  /** False if the request has to wait. `#awaited` then says for what. */
  #admit(resource: ResourceName, demand: Demand): boolean {
    const scheduler = this.#scheduler;
    if (!scheduler.isFair) return true;
    const admitted =
      this.#inShortPipeline(resource, demand) ??
      this.#inTurn(resource, demand) ??
      scheduler[resource].admitAtOnce(demand, this.client.group[resource]);
    if (admitted === undefined) this.#awaited = { resource, demand };
    return admitted !== undefined;
  }

  #inShortPipeline(resource: ResourceName, demand: Demand): Demand | undefined {
    const followers = this.#followers;
    if (followers === undefined) return undefined;
    if (demand.kind === this.#defaultClass && followers.count-- > 0)
      return demand.admit(this.#scheduler.loop.cheap, this.#step?.lane);
    if (resource !== 'log' || followers.count < 0) return undefined;
    followers.ms -= demand.expectedMs;
    const { budget, lane } = followers.first;
    return followers.ms >= 0 ? demand.admit(budget, lane) : undefined;
  }

  #inTurn(resource: ResourceName, demand: Demand): Demand | undefined {
    const turn = this.#turn;
    if (turn === undefined) return undefined;
    const isOwn = resource === turn.resource;
    if (isOwn && turn.first === demand.kind.name) turn.first = undefined;
    else if (demand.kind === this.#defaultClass) {
      // A turn of any resource includes the steps that parse and submit its requests.
      if (turn.stepsMs <= 0) return undefined;
    } else {
      const leftMs = resource === 'loop' ? turn.stepsMs : resource === 'log' ? turn.commandsMs : 0;
      if (!isOwn || leftMs <= 0 || demand.expectedMs > turn.sizeMs) return undefined;
    }
    return demand.admit(isOwn ? turn.budget : undefined, turn.lane);
  }

  /** Runs tasks until none is left, or one has to wait. */
  #proceed(startMs: number): void {
    const scheduler = this.#scheduler;
    const outerWork = takeWork();
    let nowMs = startMs;
    this.#state = 'running';
    this.#awaited = undefined;
    try {
      while (this.backlog > 0 && this.#awaited === undefined) {
        const demand = new Demand(this.#defaultClass, NO_DATA, 0, this.#busyMs);
        if (this.#admit('loop', demand)) nowMs = this.#runStep(demand, nowMs);
      }
    } finally {
      this.#state = 'idle';
      this.#turn = undefined;
      countWork(outerWork);
      scheduler.wake();
    }
    this.#backlogSinceMs = this.backlog === 0 ? undefined : (this.#backlogSinceMs ?? nowMs);
    if (this.backlog === 0) this.#busyMs = 0;
    else this.#wait(this.#awaited!, nowMs);
  }

  #wait({ resource, demand }: Awaited, nowMs: number): void {
    if (resource === 'log') {
      probe('flow waits for room in the log');
      this.#host.flushDeferred();
    } else if (resource === 'loop') probe('flow waits for the event loop');
    this.#followers = undefined;
    this.#state = 'throttled';
    this.client.flowThrottled(nowMs);
    const waiting = this.client.group[resource].add(this, demand);
    if (resource === 'log' || resource === 'longCommands')
      this.#scheduler.awaitingLog.set(this, waiting);
  }

  /** Returns the time at its end. */
  #runStep(demand: Demand, startMs: number): number {
    this.#step = demand;
    const scheduler = this.#scheduler;
    const { chargedMs } = scheduler;
    const traffic = trafficOf(this.client);
    this.#runTask();
    const ms = (WORK.step + takeWork() + trafficOf(this.client) - traffic) / WORK.ms;
    const endMs = scheduler.clock.monotonicMs();
    const tookMs = Math.max(0, endMs - startMs - (scheduler.chargedMs - chargedMs));
    // The meter can miss work, and the clock includes pauses. So the clock counts up to a quantum.
    const dueMs = Math.max(ms, Math.min(QUANTUM_MS, tookMs));
    const { kind, budget, lane } = this.#step!;
    kind.add(ms);
    if (kind !== this.#defaultClass) this.client.recentMs = nextPeak(this.client.recentMs, ms);
    if (budget === scheduler.stepSpacing) scheduler.stepSpacing.end(tookMs);
    else budget?.use(Math.max(ms, tookMs));
    if (budget !== undefined) this.#busyMs += ms;
    if (this.#turn !== undefined) this.#turn.stepsMs -= dueMs;
    lane?.charge(dueMs);
    this.client.workMs += tookMs;
    scheduler.chargedMs += tookMs;
    return endMs;
  }

  #runTask(): void {
    let isRepeated = false;
    try {
      isRepeated = this.#tasks[this.#next]!.task() === true;
    } finally {
      if (!isRepeated && !this.#isClosed) this.#dropTask();
      this.#command = undefined;
    }
  }

  #dropTask(): void {
    const tasks = this.#tasks;
    tasks[this.#next++] = undefined;
    if (this.#next === 1 && tasks.length === 1) tasks.pop();
    else if (2 * this.#next >= tasks.length) tasks.splice(0, this.#next);
    else return;
    this.#next = 0;
  }
}

const trafficOf = ({ requests, bytesOut }: Client): number =>
  requests * WORK.step + bytesOut * WORK.byte;
