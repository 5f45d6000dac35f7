// Node.js reads sockets in no fixed order, so a member that was paused can read a retry before the
// request that its caller gave up:
//
//     0 ms  The member is paused. A program sends `SET mode old` on connection 1.
//   100 ms  It closes connection 1, and sends `SET mode new` on connection 2.
//   101 ms  The member resumes. It reads connection 2 first, and then connection 1.
//   102 ms  The next poll of the sockets reports the close of connection 1.
//
// So after a gap in the requests, writes wait for that poll, and a client's close lets its writes
// go at once. `SET mode old` then enters the log first. Nothing is refused, and any order is
// correct, because none of these requests has been answered.
import { EXIT_MS, type Scheduler } from '@lockstep/model';

/** The gap may end just before the poll that reads a request. Its close comes one poll later. */
const POLLS = 3;

/** Notices gaps between requests that are long enough for a caller to give up and retry. */
export class GapWatch {
  readonly #scheduler: Scheduler;
  #lastMs = Number.NEGATIVE_INFINITY;
  #pollsLeft = 0;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /** For a request that starts now: after how many polls the closes before it are known. */
  pollsToWait(nowMs: number): number {
    if (nowMs - this.#lastMs > EXIT_MS) {
      if (this.#pollsLeft === 0) this.#scheduler.post(this.#polled);
      this.#pollsLeft = POLLS;
    }
    this.#lastMs = nowMs;
    return this.#pollsLeft;
  }

  afterPolls(polls: number, callback: () => void): void {
    this.#scheduler.post(polls > 1 ? () => this.afterPolls(polls - 1, callback) : callback);
  }

  readonly #polled = (): void => {
    if (--this.#pollsLeft > 0) this.#scheduler.post(this.#polled);
  };
}
