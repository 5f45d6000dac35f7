import { type LockstepError, probe, type Sequence, type Sliced } from '@lockstep/model';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Client, ClientHost } from './client.ts';
import { type Cost, Costs, costOfBytes, isLightBeside, QUANTUM_MS, Trust } from './costs.ts';
import type { Dispatcher, Waiting } from './dispatcher.ts';
import type { Claim, Lane, QueueName } from './resource.ts';
import { REST_MS, RunHistory } from './run-history.ts';
import { Share } from './share.ts';
import type { CommandWaiter } from './submitter.ts';

/** Charged for a step at least, so that a slice also ends where the clock does not advance. */
const STEP_MS_MIN = 1 / 1024;
/** A kind of command is new until it was measured this often. */
const NEW_SAMPLES = 2;
const KINDS_MAX = 16;
/** The log's rested lane is for commands that are expected to cost at most this. */
const RESTED_COMMAND_MS = 4;

/** One step of a client's work. It returns true to be called again. It must not throw. */
// biome-ignore lint/suspicious/noConfusingVoidType: a task of one step returns nothing
export type Task = () => boolean | void;

/**
 * A sequence of one client's work. Its tasks run in order, each as soon as that is fair to the
 * other flows.
 */
export class Flow implements Waiting {
  readonly client: Client;
  readonly #host: ClientHost;
  readonly #dispatcher: Dispatcher;
  readonly #loopShare = new Share<Waiting>(undefined, this);
  readonly #logShare = new Share<Waiting>(undefined, this);
  #costs: Costs | undefined;
  #tasks: (Task | undefined)[] = [];
  #next = 0;
  #state: 'idle' | 'running' | 'waits-for-loop' | 'waits-for-log' = 'idle';
  #isClosed = false;
  readonly #runs = new RunHistory();
  readonly #logTrust = new Trust();
  #iteration = -1;
  #iterationMs = 0;
  /** When it last ran, waited or had a command applied. */
  #nowMs = 0;
  /** What the client had sent by then. */
  #bytesIn = 0;
  /** Expected cost of the commands that were submitted and are not yet applied. */
  #inFlightMs = 0;
  #inFlight = 0;
  /** When it submitted its last command, if no other was in flight. */
  #aloneSinceMs: number | undefined;
  /** What it may still submit, after it has waited for room in the log. */
  #grantedMs = 0;
  #turn: QueueName = 'shared';
  /** What `maySubmit` decided for the next command. */
  #lane: Lane | undefined;
  #cost: Cost | undefined;
  #refused: Claim | undefined;
  /** Its last command was cheap to apply. */
  #wasLight = false;

  constructor(client: Client, host: ClientHost) {
    this.client = client;
    this.#host = host;
    this.#dispatcher = host.dispatcher;
  }

  /** True while a task waits for the scheduler. Stop reading from the client meanwhile. */
  get isHeld(): boolean {
    return this.#state === 'waits-for-loop' || this.#state === 'waits-for-log';
  }

  /** Tasks that have not finished. */
  get backlog(): number {
    return this.#tasks.length - this.#next;
  }

  /**
   * Runs the task after the flow's earlier ones: before this returns, unless it has to wait. Set
   * `mayRenew` if it reads a few bytes that may be a renewal, or answers one. After a rest, these
   * have a lane of their own.
   */
  run(task: Task, mayRenew = false): void {
    if (this.#isClosed) return;
    this.#tasks.push(task);
    if (this.#state === 'idle') this.#proceed(mayRenew);
  }

  /** Runs long work step by step. `done` is not called once `isCancelled` is true. */
  slice<T>(work: Sliced<T>, done: (result: T) => void, isCancelled?: () => boolean): void {
    this.run(() => {
      if (isCancelled?.() === true) return false;
      const step = work.next();
      if (step.done === true) done(step.value);
      return step.done !== true;
    });
  }

  /**
   * Asks, inside a task, for room in the log. After false the task must return true without
   * submitting: it is called again when there is room. Commands of one `kind` are expected to cost
   * about the same.
   */
  maySubmit(kind: string, bytes: number): boolean {
    const { log, costs, isLeaderless, unlimited } = this.#dispatcher;
    this.#costs ??= new Costs(KINDS_MAX, costs);
    const cost = this.#costs.of(kind);
    const certainMs = this.#inFlightMs + costOfBytes(bytes);
    const ms = certainMs + cost.typicalMs;
    const weight = ms >= QUANTUM_MS ? 'heavy' : cost.samples < NEW_SAMPLES ? 'new' : 'light';
    const isRested = this.#runs.isRested && this.#inFlight === 0 && ms <= RESTED_COMMAND_MS;
    const granted = this.#turn === 'shared' || isRested ? log[this.#turn] : undefined;
    const isGranted = this.#grantedMs > 0 && granted?.hasRoom === true;
    const group = this.client.group.log;
    let lane: Lane | undefined = isGranted ? granted : log.laneFor(group, weight, ms);
    if (isRested && log.rested.isFree) lane ??= log.rested;
    // Without a leader nothing leaves the log's window, and each client must still get its error.
    if (isLeaderless && this.#inFlight === 0) lane = unlimited;
    this.#lane = lane;
    this.#cost = cost;
    this.#refused = undefined;
    if (lane !== undefined) return true;
    // A lock holder's first renewal may be a script that this member has never run.
    const isTrusted = this.#logTrust.isEarned || (cost.samples === 0 && this.#wasLight);
    const usualMs = this.#inFlight === 0 && cost.samples >= NEW_SAMPLES ? ms : undefined;
    const { roundMs } = group.heavy;
    const isCheap = weight === 'heavy' && usualMs !== undefined && isLightBeside(ms, roundMs);
    const isExcused = (isTrusted || isCheap) && certainMs < QUANTUM_MS;
    if (isExcused && usualMs !== undefined) this.#lane = log.laneFor(group, 'light', ms);
    if (this.#lane !== undefined) return true;
    this.#refused = { weight, isExcused, restedMs: isRested ? ms : undefined, usualMs };
    return false;
  }

  /** `Replica.submit`, charged to this flow. It never waits, so ask `maySubmit` first. */
  submit(command: Uint8Array, waiter?: CommandWaiter, unhurried?: boolean): Sequence {
    const { log, window } = this.#dispatcher;
    const lane = this.#lane ?? log.shared;
    const bytesMs = costOfBytes(command.length);
    const expectedMs = (this.#cost?.expectedMs ?? 0) + bytesMs;
    const share = log.payer(lane, this.#logShare, this.client.group.log);
    const submitted = new Submitted(this, waiter, lane, share, this.#cost, expectedMs, bytesMs);
    this.#lane = undefined;
    this.#cost = undefined;
    this.#aloneSinceMs = this.#inFlight++ === 0 ? this.#nowMs : undefined;
    this.#inFlightMs += expectedMs;
    this.#grantedMs -= expectedMs;
    lane.usedMs += expectedMs;
    if (lane === log.light) window.admitted(this.#nowMs);
    log.charge(share, expectedMs, this.#nowMs);
    return this.#host.submit(command, submitted, unhurried);
  }

  /** Runs `start` as a task, once the log has room for its command. `start` calls `submit`. */
  write(kind: string, bytes: number, start: () => void): void {
    this.run(() => {
      if (!this.maySubmit(kind, bytes)) return true;
      start();
      return false;
    });
  }

  /** Drops the tasks that have not finished. `submit` still works. */
  close(): void {
    this.#isClosed = true;
    this.#tasks = [];
    this.#next = 0;
    this.client.forget(this);
  }

  /** For the dispatcher. */
  resume(turn: QueueName): void {
    this.#nowMs = this.#dispatcher.clock.monotonicMs();
    this.client.released(this.#nowMs);
    this.#turn = turn;
    if (this.#state === 'waits-for-log') this.#grantedMs = QUANTUM_MS;
    this.#runFor(this.#dispatcher.loop[turn]);
    this.#proceed(false);
  }

  /** For `Submitted`. */
  settled(submitted: Submitted, error: LockstepError | undefined): void {
    const { lane, share, cost, expectedMs, bytesMs } = submitted;
    const dispatcher = this.#dispatcher;
    lane.usedMs -= expectedMs;
    this.#inFlightMs = --this.#inFlight === 0 ? 0 : this.#inFlightMs - expectedMs;
    if (this.#inFlight === 0) this.#nowMs = dispatcher.clock.monotonicMs();
    dispatcher.isLeaderless = error?.code === 'NO_LEADER' || error?.code === 'UNKNOWN_OUTCOME';
    if (dispatcher.log.isDue) dispatcher.wake();
    if (error !== undefined) return;
    const isQuiet = lane === dispatcher.log.light && this.#inFlight + this.backlog === 0;
    if (isQuiet && this.#aloneSinceMs !== undefined) {
      dispatcher.window.observe(this.#aloneSinceMs, this.#nowMs);
    }
    const applyMs = this.#host.applyMs();
    cost?.add(applyMs);
    this.#logTrust.observe(applyMs + bytesMs, this.client.group.log.heavy.roundMs);
    this.#wasLight = applyMs + bytesMs < QUANTUM_MS;
    dispatcher.log.charge(share, applyMs + bytesMs - expectedMs, this.#nowMs);
    this.client.workMs += applyMs + bytesMs;
  }

  #proceed(mayRenew: boolean): void {
    const { loop, renewals, clock, iteration } = this.#dispatcher;
    const runs = this.#runs;
    while (this.#state === 'idle' && this.backlog > 0) {
      const nowMs = clock.monotonicMs();
      const { bytesIn, group } = this.client;
      if (nowMs - this.#nowMs >= REST_MS && this.#inFlight === 0) {
        runs.wake(mayRenew || bytesIn !== this.#bytesIn);
      }
      this.#bytesIn = bytesIn;
      this.#nowMs = nowMs;
      if (this.#iteration !== iteration) this.#iterationMs = 0;
      let lane = loop.laneFor(group.loop, this.#iterationMs < QUANTUM_MS ? runs.weight : 'heavy');
      if (runs.isRested && mayRenew && renewals.hasRoom) lane = renewals;
      else if (runs.isRested && loop.rested.isFree) lane ??= loop.rested;
      if (lane !== undefined) {
        this.#runFor(lane);
        continue;
      }
      probe('flow waits for the event loop');
      this.#state = 'waits-for-loop';
      loop.wait(this.#loopShare, group.loop, runs.claim, nowMs);
      this.client.held(nowMs);
    }
  }

  /** Runs tasks for one quantum, or until one has to wait for the log. */
  #runFor(lane: Lane): void {
    const dispatcher = this.#dispatcher;
    const startMs = this.#nowMs;
    const chargedBefore = dispatcher.chargedMs;
    let steps = 0;
    let ms = 0;
    this.#state = 'running';
    this.#refused = undefined;
    try {
      while (this.backlog > 0 && ms < QUANTUM_MS && this.#refused === undefined) {
        this.#step();
        this.#nowMs = dispatcher.clock.monotonicMs();
        ms = Math.max(this.#nowMs - startMs, ++steps * STEP_MS_MIN);
      }
    } finally {
      this.#state = 'idle';
      this.#grantedMs = 0;
    }
    this.#charge(lane, Math.max(STEP_MS_MIN, ms - (dispatcher.chargedMs - chargedBefore)));
    if (this.#refused === undefined || this.backlog === 0) return;
    probe('flow waits for room in the log');
    this.#state = 'waits-for-log';
    const group = this.client.group.log;
    dispatcher.log.wait(this.#logShare, group, this.#refused, this.#nowMs);
    this.client.held(this.#nowMs);
  }

  #step(): void {
    let isRepeated = false;
    try {
      isRepeated = this.#tasks[this.#next]!() === true;
    } finally {
      if (!isRepeated && !this.#isClosed) this.#dropTask();
      this.#lane = undefined;
      this.#cost = undefined;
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

  #charge(lane: Lane, ms: number): void {
    const dispatcher = this.#dispatcher;
    const { loop, iteration } = dispatcher;
    this.#iterationMs = ms + (this.#iteration === iteration ? this.#iterationMs : 0);
    this.#iteration = iteration;
    this.#runs.add(ms, this.client.group.loop.heavy.roundMs, this.#refused !== undefined);
    this.client.workMs += ms;
    lane.usedMs += ms;
    loop.charge(loop.payer(lane, this.#loopShare, this.client.group.loop), ms, this.#nowMs);
    dispatcher.chargedMs += ms;
    dispatcher.wake();
  }
}

/** A flow's command on its way through the log. */
export class Submitted implements CommandWaiter {
  readonly flow: Flow;
  readonly waiter: CommandWaiter | undefined;
  readonly lane: Lane;
  readonly share: Share<Waiting>;
  readonly cost: Cost | undefined;
  readonly expectedMs: number;
  readonly bytesMs: number;

  constructor(
    flow: Flow,
    waiter: CommandWaiter | undefined,
    lane: Lane,
    share: Share<Waiting>,
    cost: Cost | undefined,
    expectedMs: number,
    bytesMs: number,
  ) {
    this.flow = flow;
    this.waiter = waiter;
    this.lane = lane;
    this.share = share;
    this.cost = cost;
    this.expectedMs = expectedMs;
    this.bytesMs = bytesMs;
  }

  applied(outcome: CommandOutcome): void {
    this.flow.settled(this, undefined);
    this.waiter?.applied(outcome);
  }

  failed(error: LockstepError): void {
    this.flow.settled(this, error);
    this.waiter?.failed(error);
  }
}
