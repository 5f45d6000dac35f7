// Bounds the memory of the large requests that a member has received, in part or whole, and has
// not answered yet.
//
// While they fit the budget, every connection is read. Beyond it, only the connection with the
// oldest large request is, so that one always finishes and frees its memory. The others wait in
// their sockets, and nothing is refused. Connections with small requests never wait here.
import { type Clock, LIMITS, type Timer } from '@lockstep/model';

/** The oldest request may arrive slowly, so one that every feature level accepts does not wait. */
const LARGE_BYTES = LIMITS.commandBytesMaxRedis;
/** While others wait for it, the oldest request must grow by so many bytes in this time. */
const PROGRESS_BYTES = 64 * 1024;
const PROGRESS_MS = 10_000;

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
  readonly #bytesMax: () => number;
  /** The oldest request comes first. */
  readonly #held = new Map<RequestHolder, number>();
  #bytes = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, bytesMax: () => number) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
  }

  /** Records what a connection's requests take now. */
  hold(holder: RequestHolder, bytes: number): void {
    if (bytes <= LARGE_BYTES && this.#bytes === 0) return;
    const before = this.#held.get(holder) ?? 0;
    const now = bytes > LARGE_BYTES ? bytes : 0;
    if (now === before) return;
    const wasFull = this.#isFull;
    this.#bytes += now - before;
    if (now > 0) this.#held.set(holder, now);
    else this.#held.delete(holder);
    this.#watchOldest();
    if (!wasFull || now > before) return;
    if (!this.#isFull) for (const waiting of [...this.#held.keys()]) waiting.readAgain();
    else if (now === 0) this.#oldest?.readAgain();
  }

  mayRead(holder: RequestHolder): boolean {
    return !this.#isFull || !this.#held.has(holder) || holder === this.#oldest;
  }

  get #isFull(): boolean {
    return this.#held.size > 1 && this.#bytes > this.#bytesMax();
  }

  get #oldest(): RequestHolder | undefined {
    return this.#held.keys().next().value;
  }

  #watchOldest(): void {
    if (!this.#isFull) {
      this.#timer?.cancel();
      this.#timer = undefined;
    } else if (this.#timer === undefined) {
      const oldest = this.#oldest!;
      const bytes = this.#held.get(oldest)!;
      this.#timer = this.#clock.setTimer(PROGRESS_MS, () => this.#judge(oldest, bytes));
    }
  }

  #judge(holder: RequestHolder, bytesBefore: number): void {
    this.#timer = undefined;
    const isStalled =
      holder === this.#oldest &&
      !holder.isBeingServed &&
      Math.abs(this.#held.get(holder)! - bytesBefore) < PROGRESS_BYTES;
    if (isStalled) holder.giveUp();
    this.#watchOldest();
    // The budget may have grown.
    for (const waiting of [...this.#held.keys()]) waiting.readAgain();
  }
}
