import { type Clock, type Index, probe, type Timer } from '@lockstep/model';
import { type Arrival, LATE_MS } from '@lockstep/model/internal';

/** The loop runs at every tick. After a longer gap, the process was not reading its sockets. */
const FREEZE_MS = LATE_MS / 2;
/** Requests within this time share one `Arrival`, unless an entry is applied between them. */
const RESOLUTION_MS = 5;
/** Between two such timers, the event loop reads all sockets. */
const POLL_MS = 5;
/** The first timer may precede any poll. A socket reports its end one poll after its data. */
const POLLS = 2;
/** A frozen machine's packets may reach its sockets 10 ms after the thaw, and clocks drift. */
const BACKLOG_MS_MIN = 15;
/** Connections that waited to be accepted prolong a backlog, and the wait for it, up to these. */
const BACKLOG_MS_MAX = 500;
const SETTLING_MS_MAX = 50;

/** Dates this member's requests. Bytes read after a freeze are as old as the freeze. */
export class Arrivals {
  /** When the last freeze of more than `LATE_MS` ended. */
  thawedMs = Number.NEGATIVE_INFINITY;
  /** When the member last failed to get its requests through the log in time. */
  disruptedMs = Number.NEGATIVE_INFINITY;
  /** Like `thawedMs`, but for the first of freezes in a row: a wait after each would never end. */
  #firstThawedMs = Number.NEGATIVE_INFINITY;
  readonly #clock: Clock;
  readonly #wake: () => void;
  readonly #applied: () => Index;
  #beatMs: number;
  #index: Index = 0;
  #newest: Arrival | undefined;
  /** The freeze whose backlog is being read. */
  #freeze: Arrival | undefined;
  /** The freezes that it consists of, each with the poll by which its bytes are read. */
  #parts: { readonly earliestMs: number; readonly index: Index; readonly polls: number }[] = [];
  /** Counted from the first of those freezes. */
  #polls = 0;
  #settledPolls = 0;
  #pollsLeft = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, wake: () => void, applied?: () => Index) {
    this.#applied = applied ?? (() => this.#index);
    this.#clock = clock;
    this.#wake = wake;
    this.#beatMs = clock.monotonicMs();
  }

  /** Called at the start of each iteration. */
  beat(nowMs: number, applied: Index): void {
    this.#noticeFreeze(nowMs);
    this.#beatMs = nowMs;
    this.#index = applied;
  }

  disrupted(nowMs: number): void {
    this.disruptedMs = nowMs;
  }

  connected(): void {
    this.#pollsLeft = POLLS;
  }

  /** True just after a freeze, until the sockets have reported which callers have gone. */
  isSettling(nowMs: number): boolean {
    if (this.#freeze === undefined) return false;
    return this.#polls <= POLLS || this.#followsLongFreeze(nowMs);
  }

  #followsLongFreeze(nowMs: number): boolean {
    return this.#polls < this.#settledPolls || nowMs - this.#firstThawedMs < SETTLING_MS_MAX;
  }

  /** The arrival of what is read now. */
  now(latestMs = this.#clock.monotonicMs()): Arrival {
    this.#noticeFreeze(latestMs);
    if (this.#freeze !== undefined) return { ...this.#freeze, latestMs };
    // With an older index, a release would seem to precede the grant that its caller has just got.
    const index = this.#applied();
    if (this.#newest?.index !== index || latestMs - this.#newest.latestMs > RESOLUTION_MS) {
      this.#newest = { earliestMs: latestMs, latestMs, index };
    }
    return this.#newest;
  }

  /**
   * The strict rule and older leaders also judge callers that wait. On a healthy member, their wait
   * behind other requests does not count, or the end of every long pipeline would be late.
   */
  counted(read: Arrival | undefined, nowMs: number): Arrival {
    const now = this.now(nowMs);
    return read !== undefined && read.earliestMs <= this.disruptedMs ? read : now;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #noticeFreeze(nowMs: number): void {
    if (nowMs - this.#beatMs <= FREEZE_MS) return;
    probe('requests dated back to a freeze');
    if (this.#freeze === undefined) {
      this.#parts = [];
      this.#polls = this.#settledPolls = 0;
      this.#awaitPoll();
    }
    this.#parts.push({ earliestMs: this.#beatMs, index: this.#index, polls: this.#polls + POLLS });
    this.#date(nowMs);
    if (nowMs - this.#beatMs > LATE_MS) {
      if (this.#beatMs - this.thawedMs >= SETTLING_MS_MAX && !this.#followsLongFreeze(nowMs)) {
        this.#firstThawedMs = nowMs;
        this.#settledPolls = this.#polls + POLLS + 1;
      }
      this.thawedMs = this.disruptedMs = nowMs;
    }
    this.#beatMs = nowMs;
    this.#pollsLeft = POLLS;
  }

  /** Reading a backlog can take long enough to look like another freeze. */
  #date(latestMs: number): void {
    const parts = this.#parts;
    while (parts.length > 1 && parts[0]!.polls <= this.#polls) parts.shift();
    this.#freeze = { earliestMs: parts[0]!.earliestMs, latestMs, index: parts[0]!.index };
  }

  #awaitPoll(): void {
    this.#timer = this.#clock.setTimer(POLL_MS, () => {
      this.#polls++;
      this.#date(this.#freeze!.latestMs);
      const passedMs = this.#clock.monotonicMs() - this.#freeze!.latestMs;
      const mayHaveMore = --this.#pollsLeft > 0 || passedMs < BACKLOG_MS_MIN;
      const isUnread = this.#polls <= this.#parts.at(-1)!.polls;
      if (isUnread || (mayHaveMore && passedMs < BACKLOG_MS_MAX)) this.#awaitPoll();
      else this.#freeze = undefined;
      this.#wake();
    });
  }
}
