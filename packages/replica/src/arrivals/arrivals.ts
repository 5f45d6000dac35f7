import type { Clock, Index } from '@lockstep/model';
import { ARRIVAL_RESOLUTION_MS, type Arrival, FREEZE_MS } from '@lockstep/model';
import { FreezeWatch } from './freeze-watch.ts';

/**
 * Gives each request of this member one date, its `Arrival`: the time at which it is read. Bytes
 * that are read just after a freeze may have waited in their socket, so they date from its start.
 */
export class Arrivals {
  /** When the member last failed to get its requests through the log in time. */
  disruptedMs = Number.NEGATIVE_INFINITY;
  /** How many iterations have begun. Between any two, the event loop reads the sockets. */
  beats = 0;
  readonly #clock: Clock;
  readonly #applied: () => Index;
  readonly #submitted: () => number;
  readonly #freezes: FreezeWatch;
  /** The start of the last iteration, and what was applied and submitted then. */
  #beatMs: number;
  #index: Index = 0;
  #beatSubmitted = 0;
  #newest: Arrival | undefined;

  constructor(clock: Clock, wake: () => void, applied?: () => Index, submitted = (): number => 0) {
    this.#submitted = submitted;
    this.#applied = applied ?? (() => this.#index);
    this.#clock = clock;
    this.#freezes = new FreezeWatch(clock, wake);
    this.#beatMs = clock.monotonicMs();
  }

  /** When the last freeze of more than `LATE_MS` ended. */
  get thawedMs(): number {
    return this.#freezes.thawedMs;
  }

  /** Called at the start of each iteration. */
  beat(nowMs: number, applied: Index): void {
    this.#noticeFreeze(nowMs);
    this.beats++;
    this.#beatMs = nowMs;
    this.#index = applied;
    this.#beatSubmitted = this.#submitted();
  }

  disrupted(nowMs: number): void {
    this.disruptedMs = nowMs;
  }

  connected(): void {
    this.#freezes.connected();
  }

  /** True just after a freeze, until the sockets have reported which callers have gone. */
  isSettling(nowMs: number): boolean {
    return this.#freezes.isSettling(nowMs);
  }

  /** The arrival of what is read now. */
  now(latestMs = this.#clock.monotonicMs()): Arrival {
    this.#noticeFreeze(latestMs);
    const { backlogStart } = this.#freezes;
    if (backlogStart !== undefined) return { ...backlogStart, latestMs };
    // With an older index, a release would seem to precede the grant that its caller has just got.
    const index = this.#applied();
    const submitted = this.#submitted();
    const newest = this.#newest;
    const isSame = newest?.index === index && newest.submitted === submitted;
    if (isSame && latestMs - newest.latestMs <= ARRIVAL_RESOLUTION_MS) return newest;
    this.#newest = { earliestMs: latestMs, latestMs, index, submitted };
    return this.#newest;
  }

  /**
   * The strict rule also judges callers that wait. On a healthy member, their wait
   * behind other requests does not count, or the end of every long pipeline would be late.
   */
  counted(read: Arrival | undefined, nowMs: number): Arrival {
    const now = this.now(nowMs);
    return read !== undefined && read.earliestMs <= this.disruptedMs ? read : now;
  }

  stop(): void {
    this.#freezes.stop();
  }

  #noticeFreeze(nowMs: number): void {
    if (nowMs - this.#beatMs <= FREEZE_MS) return;
    this.#freezes.thawed(
      { earliestMs: this.#beatMs, index: this.#index, submitted: this.#beatSubmitted },
      nowMs,
    );
    this.disruptedMs = Math.max(this.disruptedMs, this.thawedMs);
    this.#beatMs = nowMs;
  }
}
