import type { Clock } from '@lockstep/model';
import { setBounded } from '@lockstep/model';

const FIRST_DELAY_MS = 100;
const DELAY_MS_MAX = 3200;
/** An address starts again at the first delay after this long without a failure. */
const MEMORY_MS = 60_000;
const ADDRESSES_MAX = 10_000;
/** Beyond this many waiting answers, further ones are not delayed, to bound their memory. */
const WAITING_MAX = 10_000;

interface Failures {
  readonly delayMs: number;
  readonly atMs: number;
}

/** Delays the answers to wrong secrets. Right ones never pass here, so nobody is locked out. */
export class WrongGuesses {
  readonly #clock: Clock;
  /** The address that failed least recently is first. */
  readonly #failures = new Map<string, Failures>();
  #waiting = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The delay doubles with each failure from the address. */
  delay(address: string, answer: () => void): void {
    const atMs = this.#clock.monotonicMs();
    const last = this.#failures.get(address);
    const isRecent = last !== undefined && atMs - last.atMs < MEMORY_MS;
    const delayMs = isRecent ? Math.min(2 * last.delayMs, DELAY_MS_MAX) : FIRST_DELAY_MS;
    setBounded(this.#failures, address, { delayMs, atMs }, ADDRESSES_MAX);
    this.#clock.setTimer(this.#waiting++ < WAITING_MAX ? delayMs : 0, () => {
      this.#waiting--;
      answer();
    });
  }
}
