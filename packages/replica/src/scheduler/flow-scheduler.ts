import type { Clock, Scheduler, Timer } from '@lockstep/model';
import { Budget } from './budget.ts';
import { CostClasses } from './cost-classes.ts';
import { GapWatch } from './gap-watch.ts';
import { Lanes, type Waiter, type Waiting } from './lanes.ts';
import { type Member, MemberTurns } from './member-turns.ts';
import { type Group, Resource } from './resource.ts';
import { Spacing } from './spacing.ts';
import { Windows } from './windows.ts';

/** Cheap steps and costly ones each get this much of an iteration of the event loop. */
const SLICE_MS = 8;
const CARRIED_MS_MAX = SLICE_MS / 8;
const OVERRUN_MS_MAX = 4 * SLICE_MS;

export interface SchedulerPorts {
  /** With `setTimer`, costly steps leave time for flows that wait for the log. Time must pass. */
  readonly clock: Pick<Clock, 'monotonicMs'> & Partial<Pick<Clock, 'setTimer'>>;
  readonly scheduler: Scheduler;
}

/** Holds a member's resources, and resumes the waiting flows once per iteration. */
export class FlowScheduler {
  readonly #windows = new Windows();
  readonly loop = new Resource('loop', new Budget(SLICE_MS), new Budget(SLICE_MS));
  readonly log = new Resource('log', this.#windows.cheap, this.#windows.costly);
  readonly longSteps: Resource;
  readonly longCommands: Resource;
  readonly stepSpacing: Spacing;
  readonly commandSpacing: Spacing;
  readonly turns: MemberTurns | undefined;
  readonly gaps: GapWatch;
  readonly stepCosts = new CostClasses();
  readonly commandCosts = new CostClasses();
  readonly clock: SchedulerPorts['clock'];
  /** False: no flow ever waits. */
  readonly isFair: boolean;
  /** The flows that wait to submit a command. */
  readonly awaitingLog = new Map<Waiter, Waiting>();
  /** The log has stalled since this time, which is a request timeout ago. Otherwise -Infinity. */
  timedOutBeforeMs: number = Number.NEGATIVE_INFINITY;
  /** The time that all steps took. It is subtracted from the work that they ran inside. */
  chargedMs = 0;
  readonly #scheduler: Scheduler;
  #isPosted = false;
  /** The time that this member's own commands took. */
  #appliedMs = 0;
  /** Readings of `#otherMs`. From a post until its dispatch, the event loop is busy. */
  #otherAtPostMs = 0;
  #otherAtDispatchMs = 0;
  #wasLogFull = false;
  #dispatchedMs = 0;
  #timer: Timer | undefined;

  constructor({ clock, scheduler }: SchedulerPorts, isFair: boolean, member?: Member) {
    this.clock = clock;
    this.isFair = isFair;
    this.#scheduler = scheduler;
    this.gaps = new GapWatch(scheduler);
    const wake = (): void => this.wake();
    const setTimer = clock.setTimer?.bind(clock);
    const roundTripMs = (): number => this.#windows.roundTripMs;
    this.turns =
      member && setTimer && new MemberTurns(member, { clock: { setTimer }, roundTripMs, wake });
    this.stepSpacing = new Spacing({ clock, wake });
    const hasWorkLeft = (): boolean => member?.hasWorkLeft() === true;
    this.commandSpacing = new Spacing({ clock, wake, hasWorkLeft, turns: this.turns });
    this.longSteps = new Resource('longSteps', this.stepSpacing, this.stepSpacing);
    this.longCommands = new Resource('longCommands', this.commandSpacing, this.commandSpacing);
  }

  newGroup(): Group {
    return {
      loop: new Lanes(this.loop.queue, this.clock),
      log: new Lanes(this.log.queue, this.clock),
      longSteps: new Lanes(this.longSteps.queue, this.clock),
      longCommands: new Lanes(this.longCommands.queue, this.clock),
    };
  }

  /** Call it for each command. Its work is `countedMs` by the meter, and `tookMs` by the clock. */
  applied(
    budget: Budget | undefined,
    submittedMs: number,
    countedMs: number,
    tookMs: number,
    nowMs: number,
  ): void {
    this.#appliedMs += tookMs;
    this.#windows.applied(budget, countedMs, tookMs, Math.max(0, nowMs - submittedMs - tookMs));
    this.#windows.resize(nowMs);
  }

  slowDown(ms: number): void {
    const nowMs = this.clock.monotonicMs();
    this.#windows.slowDown(nowMs + ms);
    this.#windows.resize(nowMs);
  }

  /** Call it at each tick. None of this member's commands was applied after `stalledSinceMs`. */
  timeOut(stalledSinceMs: number, timeoutMs: number): void {
    const beforeMs = this.clock.monotonicMs() - timeoutMs;
    const isStalled = stalledSinceMs <= beforeMs;
    this.timedOutBeforeMs = isStalled ? beforeMs : Number.NEGATIVE_INFINITY;
    if (!isStalled) return;
    for (const [flow, waiting] of [...this.awaitingLog]) flow.resumeIfTimedOut(waiting);
  }

  post(callback: () => void): void {
    this.#scheduler.post(callback);
  }

  /** Call after any use of the loop. A little of it may count toward the next iteration too. */
  used(): void {
    const { loop, log } = this;
    const usedMs = loop.cheap.usedMs + loop.costly.usedMs;
    if (usedMs >= CARRIED_MS_MAX || loop.queue.waiting + log.queue.waiting > 0) this.wake();
  }

  /** Call when a flow begins to wait, and when the log has room again. */
  wake(): void {
    if (this.#isPosted || !this.isFair) return;
    this.#isPosted = true;
    this.#otherAtPostMs = this.#otherMs(this.clock.monotonicMs());
    this.#scheduler.post(this.#dispatch);
  }

  /** A clock that stops during steps and this member's own commands. */
  #otherMs(nowMs: number): number {
    return nowMs - this.chargedMs - this.#appliedMs;
  }

  #reportTime(nowMs: number): void {
    const otherMs = this.#otherMs(nowMs);
    const busyMs = Math.max(0, otherMs - this.#otherAtPostMs);
    const idleMs = Math.max(0, otherMs - this.#otherAtDispatchMs - busyMs);
    this.#otherAtDispatchMs = otherMs;
    if (this.log.queue.waiting > 0) this.#windows.wasBusy(busyMs);
    else this.#windows.hadRoom();
    this.#windows.passed(nowMs - this.#dispatchedMs, this.#wasLogFull ? idleMs : 0);
    this.#windows.resize(nowMs);
  }

  readonly #dispatch = (): void => {
    const { loop, log, clock } = this;
    const nowMs = clock.monotonicMs();
    // A commit takes several iterations. With a costly step in each, the log would get no time.
    const isYielding = log.queue.waiting > 0 && clock.setTimer !== undefined;
    const repaidMs = isYielding ? Math.min(SLICE_MS, (nowMs - this.#dispatchedMs) / 2) : SLICE_MS;
    this.#reportTime(nowMs);
    this.#isPosted = false;
    this.#dispatchedMs = nowMs;
    this.#timer?.cancel();
    loop.cheap.usedMs = 0;
    loop.costly.usedMs = Math.min(OVERRUN_MS_MAX, Math.max(0, loop.costly.usedMs - repaidMs));
    const endMs = this.chargedMs + SLICE_MS;
    while (this.chargedMs < endMs && log.serveNext());
    while (loop.serveNext());
    while (this.longCommands.serveNext());
    while (this.longSteps.serveNext());
    this.commandSpacing.update(this.longCommands.queue.waiting > 0);
    this.#wasLogFull = log.queue.waiting > 0;
    if (loop.costly.usedMs === 0) return;
    if (isYielding) this.#timer = clock.setTimer?.(1, () => this.wake());
    else this.wake();
  };
}
