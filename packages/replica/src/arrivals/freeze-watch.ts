import {
  type Arrival,
  BACKLOG_MS_MAX,
  BACKLOG_MS_MIN,
  type Clock,
  LATE_MS,
  POLL_MS,
  probe,
  SETTLING_MS,
  type Timer,
} from '@lockstep/model';

/** The first timer may precede any poll. A socket reports its end one poll after its data. */
const POLLS = 2;

/** The last moment before a freeze at which the member is known to have run. */
type Start = Omit<Arrival, 'latestMs'>;

/**
 * Follows a member from a freeze until it has read the *backlog*: the requests and closes that
 * reached its sockets meanwhile. Node.js does not say when that is, so timers count the event
 * loop's polls. Reading a backlog can take long enough to look like a further freeze.
 */
export class FreezeWatch {
  /** When the last freeze of more than `LATE_MS` ended. */
  thawedMs = Number.NEGATIVE_INFINITY;
  /** Like `thawedMs`, but for the first of freezes in a row: a wait after each would never end. */
  #firstThawedMs = Number.NEGATIVE_INFINITY;
  /** When the last freeze of any length ended. */
  #resumedMs = 0;
  readonly #clock: Clock;
  readonly #wake: () => void;
  /** The freezes whose backlog is being read, each with the poll by which that is done. */
  #freezes: { readonly start: Start; readonly polls: number }[] = [];
  /** Counted from the first of those freezes. */
  #polls = 0;
  #settledPolls = 0;
  #pollsLeft = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, wake: () => void) {
    this.#clock = clock;
    this.#wake = wake;
  }

  /** Since when the bytes that are read now may have waited. Undefined without a backlog. */
  get backlogStart(): Start | undefined {
    return this.#freezes[0]?.start;
  }

  /** True just after a freeze, until the sockets have reported which callers have gone. */
  isSettling(nowMs: number): boolean {
    if (this.#freezes.length === 0) return false;
    return this.#polls <= POLLS || this.#followsLongFreeze(nowMs);
  }

  thawed(start: Start, nowMs: number): void {
    probe('requests dated back to a freeze');
    if (this.#freezes.length === 0) {
      this.#polls = this.#settledPolls = 0;
      this.#awaitPoll();
    }
    this.#freezes.push({ start, polls: this.#polls + POLLS });
    this.#forgetRead();
    this.#resumedMs = nowMs;
    this.#pollsLeft = POLLS;
    if (nowMs - start.earliestMs <= LATE_MS) return;
    if (start.earliestMs - this.thawedMs >= SETTLING_MS && !this.#followsLongFreeze(nowMs)) {
      this.#firstThawedMs = nowMs;
      this.#settledPolls = this.#polls + POLLS + 1;
    }
    this.thawedMs = nowMs;
  }

  /** A connection was accepted. Its bytes may belong to the backlog. */
  connected(): void {
    this.#pollsLeft = POLLS;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #followsLongFreeze(nowMs: number): boolean {
    return this.#polls < this.#settledPolls || nowMs - this.#firstThawedMs < SETTLING_MS;
  }

  #forgetRead(): void {
    const freezes = this.#freezes;
    while (freezes.length > 1 && freezes[0]!.polls <= this.#polls) freezes.shift();
  }

  #awaitPoll(): void {
    this.#timer = this.#clock.setTimer(POLL_MS, () => {
      this.#polls++;
      this.#forgetRead();
      const passedMs = this.#clock.monotonicMs() - this.#resumedMs;
      const mayHaveMore = --this.#pollsLeft > 0 || passedMs < BACKLOG_MS_MIN;
      const isUnread = this.#freezes.some(({ polls }) => this.#polls <= polls);
      if (isUnread || (mayHaveMore && passedMs < BACKLOG_MS_MAX)) this.#awaitPoll();
      else this.#freezes = [];
      this.#wake();
    });
  }
}
