import type { Clock, Scheduler } from '@lockstep/model';
import { Lanes } from './lanes.ts';
import { Resource } from './resource.ts';
import { Window } from './window.ts';

/** Clients' steps per iteration of the event loop. */
const SLICE_MS = 8;
const OVERRUN_MS_MAX = 4 * SLICE_MS;

export interface SchedulerPorts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly scheduler: Scheduler;
}

/** The flows of one tenant, or of one address. */
export interface Group {
  readonly loop: Lanes;
  readonly log: Lanes;
}

/** Holds a member's two resources, and resumes the waiting flows once per iteration. */
export class Dispatcher {
  readonly loop = new Resource(SLICE_MS);
  readonly log = new Window();
  readonly clock: SchedulerPorts['clock'];
  /** False: no flow ever waits. */
  readonly isFair: boolean;
  /** The last command timed out. */
  isLeaderless = false;
  /** The time that all steps took. It is subtracted from the work that they ran inside. */
  chargedMs = 0;
  readonly #scheduler: Scheduler;
  #isPosted = false;

  constructor({ clock, scheduler }: SchedulerPorts, isFair: boolean) {
    this.clock = clock;
    this.isFair = isFair;
    this.#scheduler = scheduler;
  }

  newGroup(): Group {
    return { loop: new Lanes(this.loop.queue), log: new Lanes(this.log.queue) };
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
    loop.usedMs = Math.min(OVERRUN_MS_MAX, Math.max(0, loop.usedMs - SLICE_MS));
    loop.reserve.usedMs = 0;
    const endMs = this.chargedMs + SLICE_MS;
    while (log.isDue && this.chargedMs < endMs) log.serveNext();
    while (loop.isDue) loop.serveNext();
    if (log.isDue || loop.usedMs > 0) this.wake();
  };
}
