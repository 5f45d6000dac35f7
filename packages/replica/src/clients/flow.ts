import { invariant, type LockstepError, probe, type Sequence, type Sliced } from '@lockstep/model';
import { countLate, countWork, LATE_MS, takeWork, WORK } from '@lockstep/model/internal';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Budget } from './budget.ts';
import type { Client, ClientHost } from './client.ts';
import { CostClass } from './cost-classes.ts';
import type { FlowScheduler } from './flow-scheduler.ts';
import type { Lane, Waiting } from './lanes.ts';
import type { Resource } from './resource.ts';
import { QUANTUM_MS } from './share.ts';
import type { Caller, CommandWaiter } from './submitter.ts';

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

/** What a command costs besides its apply: it is copied, checksummed, sent, stored and answered. */
const overheadMs = (bytes: number): number => 0.03 + bytes / 100_000;

/** One step of a client's work. It returns true to be called again. It must not throw. */
// biome-ignore lint/suspicious/noConfusingVoidType: a task of one step returns nothing
export type Task = () => boolean | void;

/** Permission to use a resource, with the budget and the lane that are charged. */
interface Admission {
  readonly kind: CostClass;
  readonly budget: Budget | undefined;
  readonly lane: Lane | undefined;
}

/** The time that a waiting flow may use once its lane serves it. */
interface Allotment {
  readonly resource: Resource;
  readonly lane: Lane;
  /** Kept for the first step, because `CostClasses` may drop it meanwhile. */
  kind: CostClass | undefined;
  readonly extraMs: number;
  stepsMs: number;
  commandsMs: number;
}

/**
 * A sequence of one client's work. Its tasks run in order, each as soon as that is fair to the
 * other flows. Adapters need `run`, `mayRun`, `maySubmit`, `submit` and `close`. Those that read a
 * socket also need `received`, `mayParse` and `hasEnough`.
 */
export class Flow implements Waiting {
  readonly client: Client;
  readonly #host: ClientHost;
  readonly #scheduler: FlowScheduler;
  #tasks: (Task | undefined)[] = [];
  #next = 0;
  #state: 'idle' | 'running' | 'throttled' = 'idle';
  #isClosed = false;
  /** Default cost class, for steps without their own. */
  readonly #defaultClass = new CostClass();
  #awaited: Allotment | undefined;
  #allotment: Allotment | undefined;
  #step: Admission | undefined;
  #command: Admission | undefined;
  /** What is left of the short pipeline that is in flight. Its end may come in a later read. */
  #followers: { readonly first: Admission; count: number; ms: number } | undefined;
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
    this.#defaultClass.add(0);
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

  /**
   * Runs the task after the flow's earlier ones: before this returns, unless it has to wait. The
   * second argument has no effect.
   */
  run(task: Task, _mayRenew?: boolean): void {
    if (this.#isClosed) return;
    countWork(WORK.event);
    this.#tasks.push(task);
    if (this.#state === 'idle') this.#proceed();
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
   * without doing it, and is called again later. Work of one kind and size should cost the same.
   */
  mayRun(kind: string, bytes = 0): boolean {
    const { loop } = this.#scheduler;
    const admission = this.#admit(loop, this.#classOf(loop, kind, bytes), 0);
    this.#step = admission ?? this.#step;
    return admission !== undefined;
  }

  /**
   * Like `mayRun`, for room in the log. `restBytes` is the input behind this command. A short
   * pipeline enters the log whole, as Redis runs it, or its own retry could come between its parts.
   */
  maySubmit(kind: string, bytes: number, restBytes = Infinity): boolean {
    const { log } = this.#scheduler;
    this.#command = this.#admit(log, this.#classOf(log, kind, bytes), overheadMs(bytes));
    if (this.#command && this.#inFlight === 0 && restBytes <= SHORT_INPUT_BYTES)
      this.#followers = { first: this.#command, count: FOLLOWERS_MAX, ms: 2 * QUANTUM_MS };
    return this.#command !== undefined;
  }

  /** `Replica.submit`, charged to this flow. It never waits, so ask `maySubmit` first. */
  submit(command: Uint8Array, waiter?: CommandWaiter, deferred?: boolean): Sequence {
    const { log, clock } = this.#scheduler;
    const admission = this.#command ?? {
      kind: log.costClasses.of('', 0),
      budget: log.costly,
      lane: undefined,
    };
    const submitted = new Submitted(this, waiter, admission, command.length, clock.monotonicMs());
    const ms = submitted.expectedMs;
    this.#command = undefined;
    this.#inFlight++;
    this.#inFlightMs += ms;
    const untrusted = Math.ceil(++admission.kind.inFlight - admission.kind.trusted);
    const knownMs = admission.kind.isMeasured ? ms : overheadMs(command.length);
    const part = Math.max(untrusted * UNTRUSTED_PART, command.length / WINDOW_BYTES);
    submitted.roomMs = Math.max(knownMs, part * (admission.budget?.limitMs ?? 0));
    if (this.#allotment !== undefined) this.#allotment.commandsMs -= submitted.roomMs;
    admission.budget?.use(submitted.roomMs);
    submitted.chargedMs = Math.min(ms, submitted.roomMs);
    admission.lane?.charge(submitted.chargedMs);
    if (admission.lane === this.#allotment?.lane) admission.lane?.submitted(submitted);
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

  /** `run`, with `maySubmit` first. `start` calls `submit`. */
  write(kind: string, bytes: number, start: () => void): void {
    this.run(() => !this.maySubmit(kind, bytes) || void start());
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

  /** Called by the scheduler. */
  resume(): void {
    invariant(this.#state === 'throttled', 'a flow is resumed although it does not wait');
    this.client.flowResumed(this.#scheduler.clock.monotonicMs());
    this.#awaited!.kind!.waiting--;
    this.#awaited!.kind!.unplaced?.delete(this);
    this.#allotment = this.#awaited;
    this.#proceed();
  }

  /**
   * Moves a waiting flow to the lane for its measured cost. Unmeasured requests can wait for
   * seconds, so the client's retry could otherwise run first.
   */
  changeLane(): void {
    const { resource, lane: old, kind, extraMs } = this.#awaited!;
    const lane = this.#laneFor(
      resource,
      kind!,
      this.#demandMs(resource, kind!.expectedMs + extraMs),
    );
    old.remove(this);
    lane.push(this);
    this.#awaited = allot(resource, lane, kind!, extraMs);
  }

  /** Called by `Submitted`, before its waiter. */
  settled(submitted: Submitted, error: LockstepError | undefined): void {
    invariant(this.#inFlight > 0, 'a command is answered twice');
    const scheduler = this.#scheduler;
    submitted.admission.budget?.use(-submitted.roomMs);
    submitted.admission.kind.settled();
    submitted.admission.lane?.settled(submitted);
    this.#inFlightMs = --this.#inFlight === 0 ? 0 : this.#inFlightMs - submitted.expectedMs;
    if (this.#inFlight === 0) this.#followers = undefined;
    scheduler.isLeaderless = error?.code === 'NO_LEADER' || error?.code === 'UNKNOWN_OUTCOME';
    if (scheduler.log.queue.waiting > 0) scheduler.wake();
  }

  /** Called by `Submitted`, after its waiter, whose work is a part of the command's. */
  measured({ admission, bytes, chargedMs, atMs, sequence }: Submitted): void {
    const applyMs = this.#host.applyMs();
    const ms = takeWork() / WORK.ms;
    const extraMs = overheadMs(bytes);
    const excessMs = ms + extraMs - chargedMs;
    // An unmeasured class gets no refund, because it kept other commands out of the window.
    if (admission.kind.isMeasured || excessMs > 0) admission.lane?.charge(excessMs);
    admission.kind.add(ms);
    this.#record(ms + extraMs);
    this.client.workMs += applyMs + extraMs - overheadMs(0);
    this.#scheduler.applied(admission.budget, atMs, ms + extraMs, applyMs + extraMs);
    this.#host.answered(sequence);
  }

  #record(ms: number): void {
    this.client.streak = ms < QUANTUM_MS ? this.client.streak + 1 : 0;
  }

  #classOf(resource: Resource, name: string, bytes: number): CostClass {
    const awaited = this.#allotment?.resource === resource ? this.#allotment.kind : undefined;
    return awaited?.name === name ? awaited : resource.costClasses.of(name, bytes);
  }

  /** Undefined if the request has to wait. `#awaited` then says where. */
  #admit(resource: Resource, kind: CostClass, extraMs: number): Admission | undefined {
    const { log, isFair, isLeaderless } = this.#scheduler;
    const isLog = resource === log;
    // Without a leader nothing leaves the window, and each client must still get its error.
    if (!isFair || (isLog && isLeaderless && this.#inFlight === 0)) {
      return { kind, budget: undefined, lane: undefined };
    }
    const ms = kind.expectedMs + extraMs;
    const followers = this.#followers;
    if (followers !== undefined && kind === this.#defaultClass && followers.count-- > 0)
      return { kind, budget: resource.cheap, lane: this.#step?.lane };
    if (followers !== undefined && isLog && followers.count >= 0) {
      // A new member has measured nothing, and plain commands are rarely costly.
      followers.ms -= kind.isMeasured || kind.name.startsWith('#') ? ms : extraMs;
      if (followers.ms >= 0) return { ...followers.first, kind };
    }
    const allotment = this.#allotment;
    if (allotment !== undefined && (isLog ? allotment.commandsMs : allotment.stepsMs) > 0) {
      const { lane } = allotment;
      const budget = allotment.resource === resource ? resource.budgetFor(lane.sizeMs) : undefined;
      const fits = kind.isMeasured ? ms <= (lane.sizeMs ?? -1) : lane.sizeMs === undefined;
      // An allotment in the log includes the steps that parse and submit its commands.
      if (kind === this.#defaultClass || (fits && budget !== undefined))
        return { kind, budget, lane };
    }
    const demandMs = this.#demandMs(resource, ms);
    const budget = resource.budgetFor(demandMs);
    if (resource.queue.waiting === 0 && budget.hasRoom) return { kind, budget, lane: undefined };
    const lane = this.#laneFor(resource, kind, demandMs);
    if (resource.letsSkip(lane, budget)) return { kind, budget, lane };
    this.#awaited = allot(resource, lane, kind, extraMs);
    return undefined;
  }

  #demandMs(resource: Resource, ms: number): number {
    const usedMs = resource === this.#scheduler.log ? this.#inFlightMs : this.#busyMs;
    return Math.max(ms, Math.min(QUANTUM_MS, ms + usedMs));
  }

  #laneFor(resource: Resource, kind: CostClass, demandMs: number): Lane {
    const lanes = resource === this.#scheduler.log ? this.client.group.log : this.client.group.loop;
    return lanes.laneFor(kind, demandMs, this.client.streak);
  }

  /** Runs tasks until none is left, or one has to wait. */
  #proceed(): void {
    const scheduler = this.#scheduler;
    const outerWork = takeWork();
    let nowMs = scheduler.clock.monotonicMs();
    this.#state = 'running';
    this.#awaited = undefined;
    try {
      while (this.backlog > 0 && this.#awaited === undefined) {
        this.#step = this.#admit(scheduler.loop, this.#defaultClass, 0);
        if (this.#step !== undefined) nowMs = this.#runStep(nowMs);
      }
    } finally {
      this.#state = 'idle';
      this.#allotment = undefined;
      countWork(outerWork);
      scheduler.wake();
    }
    this.#backlogSinceMs = this.backlog === 0 ? undefined : (this.#backlogSinceMs ?? nowMs);
    if (this.backlog === 0) this.#busyMs = 0;
    else this.#wait(this.#awaited!, nowMs);
  }

  #wait({ resource, lane, kind }: Allotment, nowMs: number): void {
    if (resource === this.#scheduler.log) {
      probe('flow waits for room in the log');
      this.#host.flushDeferred?.();
    } else probe('flow waits for the event loop');
    this.#followers = undefined;
    this.#state = 'throttled';
    this.client.flowThrottled(nowMs);
    kind!.waiting++;
    lane.push(this);
    if (kind!.isMeasured) return;
    kind!.unplaced ??= new Set();
    kind!.unplaced.add(this);
  }

  /** Returns the time at its end. */
  #runStep(startMs: number): number {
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
    if (kind !== this.#defaultClass) this.#record(ms);
    budget?.use(Math.max(ms, tookMs));
    if (budget !== undefined) this.#busyMs += ms;
    if (this.#allotment !== undefined) {
      this.#allotment.stepsMs -= dueMs;
      this.#allotment.kind = undefined;
    }
    lane?.charge(dueMs);
    this.client.workMs += tookMs;
    scheduler.chargedMs += tookMs;
    return endMs;
  }

  #runTask(): void {
    let isRepeated = false;
    try {
      isRepeated = this.#tasks[this.#next]!() === true;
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

function allot(resource: Resource, lane: Lane, kind: CostClass, extraMs: number): Allotment {
  const ms = Math.min(QUANTUM_MS, lane.sizeMs ?? QUANTUM_MS);
  return { resource, lane, kind, extraMs, stepsMs: ms, commandsMs: ms };
}

const trafficOf = ({ requests, bytesOut }: Client): number =>
  requests * WORK.step + bytesOut * WORK.byte;

/** A flow's command on its way through the log. */
export class Submitted implements CommandWaiter {
  readonly flow: Flow;
  readonly admission: Admission;
  readonly bytes: number;
  readonly expectedMs: number;
  readonly atMs: number;
  sequence: Sequence = 0;
  /** The part of the log's window that this command occupies. */
  roomMs = 0;
  /** What its lane has paid in advance: the expected cost, but no more than its room. */
  chargedMs = 0;
  readonly #waiter: CommandWaiter | undefined;

  constructor(
    flow: Flow,
    waiter: CommandWaiter | undefined,
    admission: Admission,
    bytes: number,
    atMs: number,
  ) {
    this.flow = flow;
    this.admission = admission;
    this.bytes = bytes;
    this.expectedMs = admission.kind.expectedMs + overheadMs(bytes);
    this.atMs = atMs;
    this.#waiter = waiter;
  }

  get caller(): Caller | undefined {
    return this.#waiter?.caller;
  }

  renumbered(sequence: Sequence): void {
    this.sequence = sequence;
    this.#waiter?.renumbered?.(sequence);
  }

  applied(outcome: CommandOutcome): void {
    this.flow.settled(this, undefined);
    this.#waiter?.applied(outcome);
    this.flow.measured(this);
  }

  failed(error: LockstepError): void {
    this.flow.settled(this, error);
    this.#waiter?.failed(error);
  }
}
