// One transaction can produce more events than a socket takes at once, so a large backlog alone
// does not show a slow consumer. A client is one when it stops reading, or when memory runs out.
import { type Clock, LIMITS, type Timer } from '@lockstep/model';

export const BACKLOG_LIMITS = {
  /** A smaller backlog is never a reason to close a connection. */
  freeBytes: LIMITS.subscriberBytesUnsentMax,
  /** With a larger one, the client must read something this often. */
  stallMs: 60_000,
  connectionBytes: 256 * 1024 * 1024,
  /** The sum over all connections of what exceeds `freeBytes`. */
  totalBytes: 1024 * 1024 * 1024,
} as const;

const CHECK_MS = 5000;

export interface Consumer {
  /** Bytes that are held in memory until the client reads. */
  backlogBytes(): number;
  /** Closes the connection. Nothing more may be added to its backlog. */
  cutOff(): void;
}

interface Backlog {
  excessBytes: number;
  progressMs: number;
}

/** The large backlogs of one protocol's connections. */
export class Backlogs {
  readonly #clock: Clock;
  readonly #large = new Map<Consumer, Backlog>();
  #excessBytes = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call after adding to a backlog. It may cut off this consumer or others. */
  grew(consumer: Consumer): void {
    const bytes = consumer.backlogBytes();
    if (bytes <= BACKLOG_LIMITS.freeBytes) return;
    if (bytes > BACKLOG_LIMITS.connectionBytes) {
      this.#cutOff(consumer);
      return;
    }
    if (!this.#large.has(consumer)) {
      this.#large.set(consumer, { excessBytes: 0, progressMs: this.#clock.monotonicMs() });
      this.#timer ??= this.#clock.setTimer(CHECK_MS, () => this.#cutOffStalled());
    }
    this.#measure(consumer);
    while (this.#excessBytes > BACKLOG_LIMITS.totalBytes) this.#cutOff(this.#longestStalled());
  }

  /** The client has read some of its backlog. */
  progressed(consumer: Consumer): void {
    const backlog = this.#large.get(consumer);
    if (backlog === undefined) return;
    backlog.progressMs = this.#clock.monotonicMs();
    this.#measure(consumer);
  }

  /** The connection is closed. */
  forget(consumer: Consumer): void {
    this.#excessBytes -= this.#large.get(consumer)?.excessBytes ?? 0;
    this.#large.delete(consumer);
    if (this.#large.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #measure(consumer: Consumer): void {
    const backlog = this.#large.get(consumer)!;
    const excessBytes = consumer.backlogBytes() - BACKLOG_LIMITS.freeBytes;
    this.#excessBytes += excessBytes - backlog.excessBytes;
    backlog.excessBytes = excessBytes;
    if (excessBytes <= 0) this.forget(consumer);
  }

  #longestStalled(): Consumer {
    return [...this.#large].reduce((a, b) => (b[1].progressMs < a[1].progressMs ? b : a))[0];
  }

  #cutOffStalled(): void {
    this.#timer = this.#clock.setTimer(CHECK_MS, () => this.#cutOffStalled());
    const beforeMs = this.#clock.monotonicMs() - BACKLOG_LIMITS.stallMs;
    for (const [consumer, { progressMs }] of this.#large) {
      this.#measure(consumer);
      if (this.#large.has(consumer) && progressMs <= beforeMs) this.#cutOff(consumer);
    }
  }

  #cutOff(consumer: Consumer): void {
    this.forget(consumer);
    consumer.cutOff();
  }
}
