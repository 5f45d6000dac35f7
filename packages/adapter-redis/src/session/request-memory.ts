// Bounds the memory of the large requests that a member has received, in part or whole, and has
// not answered yet.
//
// While they take little, every connection is read. Beyond that, they are read in turn, oldest
// first, so that one always finishes and frees its memory. The others wait in their sockets.
// A connection that stalls passes its turn on while there is room for another request, and is
// closed if there is none. Connections with small requests never wait here.
import type { Clock, Timer } from '@lockstep/model';
import type { RequestMemoryLimits } from '../state/request-limits.ts';

/** One read of a socket. A member cannot take less of a request, so pausing would save nothing. */
const LARGE_BYTES = 64 * 1024;

/** While others wait for it, a request must grow by so many bytes in this time. */
interface Pace {
  readonly bytes: number;
  readonly ms: number;
}

const TO_KEEP_TURN: Pace = { bytes: 1024 * 1024, ms: 250 };
const TO_STAY_CONNECTED: Pace = { bytes: 64 * 1024, ms: 10_000 };

export interface RequestHolder {
  /** The request waits for this member, and not for more bytes from its client. */
  readonly isBeingServed: boolean;
  /** `mayRead` may have become true. */
  readAgain(): void;
  /** Closes the connection. */
  giveUp(): void;
}

export class RequestMemory {
  readonly #clock: Clock;
  readonly #limits: () => RequestMemoryLimits;
  /** In the order of their turns. */
  readonly #held = new Map<RequestHolder, number>();
  #bytes = 0;
  #watch: { readonly pace: Pace; readonly timer: Timer } | undefined;

  constructor(clock: Clock, limits: () => RequestMemoryLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Records what a connection's requests take now. */
  hold(holder: RequestHolder, bytes: number): void {
    if (bytes <= LARGE_BYTES && this.#bytes === 0) return;
    const before = this.#held.get(holder) ?? 0;
    const now = bytes > LARGE_BYTES ? bytes : 0;
    if (now === before) return;
    const hadTurns = this.#pace !== undefined;
    this.#bytes += now - before;
    if (now > 0) this.#held.set(holder, now);
    else this.#held.delete(holder);
    this.#watchFirst();
    if (!hadTurns || now > before) return;
    if (this.#pace === undefined) this.#readAllAgain();
    else if (now === 0) this.#first?.readAgain();
  }

  mayRead(holder: RequestHolder): boolean {
    return !this.#held.has(holder) || this.#pace === undefined || holder === this.#first;
  }

  /** What the first request must keep up. Undefined while all are read. */
  get #pace(): Pace | undefined {
    if (this.#held.size <= 1) return undefined;
    const { sharedBytes, bytesMax } = this.#limits();
    if (this.#bytes > bytesMax) return TO_STAY_CONNECTED;
    return this.#bytes > sharedBytes ? TO_KEEP_TURN : undefined;
  }

  get #first(): RequestHolder | undefined {
    return this.#held.keys().next().value;
  }

  #readAllAgain(): void {
    for (const waiting of [...this.#held.keys()]) waiting.readAgain();
  }

  #watchFirst(): void {
    const pace = this.#pace;
    if (pace === this.#watch?.pace) return;
    this.#watch?.timer.cancel();
    this.#watch = undefined;
    if (pace === undefined) return;
    const first = this.#first!;
    const bytes = this.#held.get(first)!;
    const timer = this.#clock.setTimer(pace.ms, () => this.#judge(first, bytes, pace));
    this.#watch = { pace, timer };
  }

  #judge(holder: RequestHolder, bytesBefore: number, pace: Pace): void {
    this.#watch = undefined;
    const bytes = this.#held.get(holder) ?? 0;
    const isStalled =
      holder === this.#first && !holder.isBeingServed && Math.abs(bytes - bytesBefore) < pace.bytes;
    if (isStalled && pace === TO_STAY_CONNECTED) holder.giveUp();
    else if (isStalled) {
      this.#held.delete(holder);
      this.#held.set(holder, bytes);
    }
    this.#watchFirst();
    // The turn may have passed, or the limits may have grown.
    this.#readAllAgain();
  }
}
