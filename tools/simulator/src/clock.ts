import type { Clock, Scheduler, Timer } from '@lockstep/model';
import type { Life, Scheduled, World } from './world.ts';

/** The range of clock rates. It is deliberately far wider than real clocks drift. */
export const CLOCK_RATE_MAX = 1.1;
export const CLOCK_RATE_MIN = 0.9;

const WALL_BASE_MS = 1_700_000_000_000;
/** The delay of a posted callback, so that time advances even in a tight loop. */
const POST_US = 3;

/** One machine's clock, with its own rate and wall offset. It survives process restarts. */
export class NodeClock {
  readonly #world: World;
  /** Timers go off at whole multiples of this. */
  readonly #granularityMs: number;
  /** When the machine woke from its last sleep, or will wake. */
  awakeSinceUs = 0;
  /** The sum of the wall clock's jumps. */
  jumpedMs = 0;
  #rate: number;
  /** The time from which the clock advances. It is in the future while the machine sleeps. */
  #baseUs = 0;
  #baseMs: number;
  #wallOffsetMs: number;

  constructor(world: World, rate: number, originMs: number, wallOffsetMs: number, granularity = 0) {
    this.#world = world;
    this.#rate = rate;
    this.#baseMs = originMs;
    this.#wallOffsetMs = wallOffsetMs;
    this.#granularityMs = granularity;
  }

  monotonicMs(): number {
    const awakeUs = Math.max(0, this.#world.nowUs - this.#baseUs);
    return this.#baseMs + (awakeUs / 1000) * this.#rate;
  }

  wallMs(): number {
    return Math.floor(WALL_BASE_MS + this.#wallOffsetMs + this.monotonicMs());
  }

  setRate(rate: number): void {
    this.#rebase();
    this.#rate = rate;
  }

  get rate(): number {
    return this.#rate;
  }

  jumpWall(ms: number): void {
    this.jumpedMs += ms;
    this.#wallOffsetMs += ms;
  }

  /** Makes the wall clock right again. */
  setWall(ms: number): void {
    this.#wallOffsetMs += ms - this.wallMs();
    this.jumpedMs = 0;
  }

  /** Stops the monotonic clock for `us`. The wall clock gains that time. */
  sleep(us: number): void {
    this.awakeSinceUs = Math.max(this.awakeSinceUs, this.#world.nowUs + us);
    this.#rebase();
    const untilUs = Math.max(this.#baseUs, this.#world.nowUs + us);
    this.#wallOffsetMs += (untilUs - this.#baseUs) / 1000;
    this.#baseUs = untilUs;
  }

  get isAsleep(): boolean {
    return this.#baseUs > this.#world.nowUs;
  }

  resume(): void {
    this.#baseUs = Math.min(this.#baseUs, this.#world.nowUs);
  }

  /** Moves the base time to now, unless the machine is asleep. */
  #rebase(): void {
    if (this.#baseUs > this.#world.nowUs) return;
    this.#baseMs = this.monotonicMs();
    this.#baseUs = this.#world.nowUs;
  }

  clockOf(life: Life): Clock {
    return {
      monotonicMs: () => this.monotonicMs(),
      wallMs: () => this.wallMs(),
      setTimer: (delayMs, callback) => this.#timer(life, delayMs, callback),
    };
  }

  #timer(life: Life, delayMs: number, callback: () => void): Timer {
    const world = this.#world;
    let dueMs = this.monotonicMs() + Math.max(0, delayMs);
    if (this.#granularityMs > 0) {
      dueMs = Math.ceil(dueMs / this.#granularityMs) * this.#granularityMs;
    }
    let event: Scheduled;
    const arm = (): void => {
      const leftMs = dueMs - this.monotonicMs();
      event = world.after(Math.ceil((leftMs * 1000) / this.#rate) + 1, life, 'timer', fire);
    };
    // The clock may have slowed or slept since the timer was set. A timer must not fire early.
    const fire = (): void => {
      if (this.monotonicMs() < dueMs) arm();
      else callback();
    };
    arm();
    return {
      cancel: () => {
        event.run = undefined;
      },
    };
  }
}

export function schedulerOf(world: World, life: Life): Scheduler {
  return { post: (callback) => void world.after(POST_US, life, 'post', callback) };
}
