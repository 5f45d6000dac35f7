// How much work may be in the log ahead of a request that arrives now.
// A late commit shrinks nothing, because sending less does not make a link answer sooner.
import { Budget } from './budget.ts';

const CHEAP_WINDOW_MS = 48;
export const COSTLY_WINDOW_MS = 32;
/** Limit on what idle time adds to the costly window. A stall looks like a slow link at first. */
const SPARE_MS_MAX = 128;
/** That addition shrinks again while the member is idle for less than this part of the time. */
const IDLE_PART = 1 / 8;
/** While another member is behind, the costly window is this many times smaller. */
const SLOWED_BY = 16;
/** Outside its apply, a command is assumed to take at most this, or that multiple of its work. */
const OUTSIDE_MS_MAX = 0.5;
const OUTSIDE_FACTOR = 8;
/** The same for all recent commands together. */
const ALL_OUTSIDE_MS_MAX = 4 * COSTLY_WINDOW_MS;

/** The counted work that this member gets through in `aheadMs` and the time of the link. */
class Window extends Budget {
  readonly #aheadMs: number;
  /** Counted work per millisecond. It is low on a slow machine, and in a new process. */
  #speed = 1;

  constructor(aheadMs: number) {
    super(aheadMs);
    this.#aheadMs = aheadMs;
  }

  /** Averages over about one window. The limit is 1, because other members may be slower. */
  worked(countedMs: number, tookMs: number): void {
    this.#speed = Math.min(1, (this.#speed * this.#aheadMs + countedMs) / (this.#aheadMs + tookMs));
  }

  resize(linkMs: number, divisor: number): void {
    this.limitMs = (this.#speed * (this.#aheadMs + linkMs)) / divisor;
  }
}

/** The two budgets of the log. */
export class Windows {
  readonly cheap = new Window(CHEAP_WINDOW_MS);
  readonly costly = new Window(COSTLY_WINDOW_MS);
  /** The fastest commit so far. A slower one may include a queue, which the window would feed. */
  #roundTripMs: number | undefined;
  /** Covers the commits that take longer than the fastest. */
  #spareMs = 0;
  /** It takes effect with the next command, so that a stalled log admits nothing more. */
  #nextSpareMs = 0;
  #slowedUntilMs = Number.NEGATIVE_INFINITY;
  /** How much more busy time the recent costly commands can have caused outside their apply. */
  #outsideMs = 0;

  get roundTripMs(): number {
    return this.#roundTripMs ?? 0;
  }

  /** Call it for each command. Its work is `countedMs` by the meter, and `tookMs` by the clock. */
  applied(budget: Budget | undefined, countedMs: number, tookMs: number, waitedMs: number): void {
    (budget === this.cheap ? this.cheap : this.costly).worked(countedMs, tookMs);
    if (budget === this.costly)
      this.#outsideMs += Math.max(OUTSIDE_MS_MAX, OUTSIDE_FACTOR * countedMs);
    this.#spareMs = this.#nextSpareMs;
    this.#roundTripMs = Math.min(this.#roundTripMs ?? waitedMs, waitedMs);
  }

  /** Time outside steps and apply: frames, checkpoints, replies and waits for the processor. */
  wasBusy(ms: number): void {
    const mostMs = Math.min(ALL_OUTSIDE_MS_MAX, this.#outsideMs);
    this.#outsideMs = Math.max(0, mostMs - ms);
    this.costly.worked(0, Math.min(mostMs, ms));
  }

  /** No flow waits, so the commands so far are not to blame for later busy time. */
  hadRoom(): void {
    this.#outsideMs = 0;
  }

  /** Of `elapsedMs`, flows waited for room for `idleMs` while this member had nothing to do. */
  passed(elapsedMs: number, idleMs: number): void {
    const spareMs = this.#nextSpareMs + idleMs - IDLE_PART * elapsedMs;
    this.#nextSpareMs = Math.max(0, Math.min(SPARE_MS_MAX, spareMs));
  }

  slowDown(untilMs: number): void {
    this.#slowedUntilMs = untilMs;
  }

  /** Lets the calls above take effect. */
  resize(nowMs: number): void {
    const isSlowed = nowMs < this.#slowedUntilMs;
    const { roundTripMs } = this;
    if (isSlowed) this.#spareMs = this.#nextSpareMs = 0;
    this.cheap.resize(roundTripMs, 1);
    this.costly.resize(roundTripMs + this.#spareMs, isSlowed ? SLOWED_BY : 1);
  }
}
