import { type Clock, Queue, type Scheduler } from '@lockstep/model';

/** Posted work waits at most this long for connections. */
const ACCEPT_MS_MAX = 10;

/**
 * A scheduler that lets waiting connections in before more work. Node.js accepts one connection of
 * a port per iteration of its event loop. On a busy member, clients that reconnect together would
 * each wait for a whole round of work, and the last ones would lose their sessions.
 *
 * So posted callbacks are held while each iteration accepts a connection. They are held no longer
 * than the time since they last ran, so a stream of connections gets at most half of the time.
 */
export class AcceptFirst implements Scheduler {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #scheduler: Scheduler;
  readonly #posted = new Queue<() => void>();
  readonly #held: (() => void)[] = [];
  #hasAccepted = false;
  #isHolding = false;
  #holdUntilMs = 0;
  #releasedMs = Number.NEGATIVE_INFINITY;

  /** What a callback posts to `scheduler` must run in the next iteration of the event loop. */
  constructor(ports: {
    readonly clock: Pick<Clock, 'monotonicMs'>;
    readonly scheduler: Scheduler;
  }) {
    this.#clock = ports.clock;
    this.#scheduler = ports.scheduler;
  }

  post(callback: () => void): void {
    this.#posted.push(callback);
    this.#scheduler.post(this.#runOldest);
  }

  readonly #runOldest = (): void => {
    const callback = this.#posted.shift()!;
    if (this.#isHolding) this.#held.push(callback);
    else callback();
  };

  /** Call it for each accepted connection. */
  readonly accepted = (): void => {
    this.#hasAccepted = true;
    if (this.#isHolding) return;
    const nowMs = this.#clock.monotonicMs();
    this.#isHolding = true;
    this.#holdUntilMs = nowMs + Math.min(ACCEPT_MS_MAX, nowMs - this.#releasedMs);
    this.#scheduler.post(this.#check);
  };

  readonly #check = (): void => {
    const nowMs = this.#clock.monotonicMs();
    const mayHaveMore = this.#hasAccepted;
    this.#hasAccepted = false;
    if (mayHaveMore && nowMs < this.#holdUntilMs) {
      this.#scheduler.post(this.#check);
      return;
    }
    this.#isHolding = false;
    this.#releasedMs = nowMs;
    for (const callback of this.#held.splice(0)) callback();
  };
}
