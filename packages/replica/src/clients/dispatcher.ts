import type { Clock, Scheduler } from '@lockstep/model';
import { Costs } from './costs.ts';
import { GroupShare, Lane, type LaneLimits, type QueueName, Resource } from './resource.ts';
import { Window } from './window.ts';

/** Limits on the clients' work in one iteration of the event loop. */
const LOOP_MS: LaneLimits = { light: 10, new: 2, rested: 10, shared: 4 };
/** Limits on the expected cost of the commands that were submitted and are not yet applied. */
const LOG_MS: LaneLimits = { light: 10, new: 1, rested: 4, shared: 15 };
const UNLIMITED: LaneLimits = {
  light: Infinity,
  new: Infinity,
  rested: Infinity,
  shared: Infinity,
};
/** While rested flows are left waiting, they get this part of what all else took, up to a limit. */
const RESTED_SHARE = 0.25;
const RESTED_MS_MAX = 50;
/** Per iteration. Renewals beyond it wait like other work. */
const RENEWALS_MS = 25;
const KINDS_MAX = 1024;

export interface SchedulerPorts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly scheduler: Scheduler;
}

/** A flow, as the queues see it. */
export interface Waiting {
  /** It has the lane that it waited for. */
  resume(turn: QueueName): void;
}

/** The flows of one tenant, or of one address. */
export interface Group {
  readonly loop: GroupShare<Waiting>;
  readonly log: GroupShare<Waiting>;
}

/** Holds a member's two resources, and resumes the waiting flows once per iteration. */
export class Dispatcher {
  readonly loop: Resource<Waiting>;
  readonly log: Resource<Waiting>;
  readonly window: Window;
  readonly renewals = new Lane(RENEWALS_MS);
  readonly unlimited = new Lane(Number.POSITIVE_INFINITY);
  readonly costs = new Costs(KINDS_MAX);
  readonly clock: SchedulerPorts['clock'];
  /** False: no flow ever waits. */
  readonly isFair: boolean;
  /** Counts the iterations in which clients' work ran. */
  iteration = 0;
  /** The last command timed out. */
  isLeaderless = false;
  /** All time that was charged to flows. It is subtracted from the work that it ran inside. */
  chargedMs = 0;
  readonly #scheduler: Scheduler;
  #isPosted = false;
  /** When the last iteration left rested flows waiting, if it did. */
  #restedLeftMs: number | undefined;

  constructor({ clock, scheduler }: SchedulerPorts, isFair: boolean) {
    this.loop = new Resource(isFair ? LOOP_MS : UNLIMITED);
    this.log = new Resource(isFair ? LOG_MS : UNLIMITED);
    this.window = new Window(this.log);
    this.clock = clock;
    this.isFair = isFair;
    this.#scheduler = scheduler;
  }

  newGroup(): Group {
    return { loop: new GroupShare(this.loop), log: new GroupShare(this.log) };
  }

  /** Admits fewer heavy commands for a while. */
  slowDown(ms: number): void {
    if (this.isFair) this.window.slowDown(ms, this.clock.monotonicMs());
  }

  /** Call after any use of the loop, and when the log has room again. */
  wake(): void {
    if (this.#isPosted || !this.isFair) return;
    this.#isPosted = true;
    this.#scheduler.post(this.#dispatch);
  }

  readonly #dispatch = (): void => {
    const { loop, log } = this;
    this.#isPosted = false;
    this.iteration++;
    this.window.overran(loop.shared.usedMs - loop.shared.limitMs);
    loop.light.usedMs = 0;
    loop.new.usedMs = 0;
    loop.rested.usedMs = 0;
    loop.shared.usedMs = 0;
    this.renewals.usedMs = 0;
    const nowMs = this.clock.monotonicMs();
    this.window.update(nowMs);
    this.#serveRested(nowMs);
    this.#serve('shared');
    if (log.isDue || loop.hasWaiting) this.wake();
  };

  #serveRested(nowMs: number): void {
    const { rested } = this.loop;
    const othersMs = nowMs - (this.#restedLeftMs ?? nowMs);
    rested.limitMs = Math.max(LOOP_MS.rested, Math.min(RESTED_MS_MAX, RESTED_SHARE * othersMs));
    this.#serve('rested');
    this.#restedLeftMs = rested.queue.hasWaiting ? this.clock.monotonicMs() : undefined;
  }

  #serve(turn: QueueName): void {
    const loop = this.loop[turn];
    const log = this.log[turn];
    // Each queue is served at least once, even if the other one uses up the slice.
    do {
      if (log.isDue) log.queue.take().resume(turn);
      if (loop.queue.hasWaiting) loop.queue.take().resume(turn);
    } while (loop.hasRoom && (log.isDue || loop.queue.hasWaiting));
  }
}
