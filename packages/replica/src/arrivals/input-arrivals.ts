import { type Arrival, RESUMING_MS } from '@lockstep/model';
import type { Arrivals } from './arrivals.ts';

/** Further chunks count as part of the last one, which makes them older than they are. */
const CHUNKS_MAX = 256;
/** A read of a whole TLS record, or more, may have left bytes in the socket. */
const FULL_READ_BYTES = 16 * 1024;

/** When the buffered bytes of one connection arrived. */
export class InputArrivals {
  readonly #arrivals: Arrivals | undefined;
  /** Oldest first, each with the offset of its first byte in the connection's input. */
  readonly #chunks: { start: number; arrival: Arrival }[] = [];
  #bytes = 0;
  #paused: Arrival | undefined;
  #wasFullRead = false;
  #resumedMs = 0;
  #resumedBeats = 0;

  constructor(arrivals: Arrivals | undefined) {
    this.#arrivals = arrivals;
  }

  /** The arrival of what is read now. */
  now(): Arrival | undefined {
    const now = this.#arrivals?.now();
    if (this.#paused !== undefined && this.#hasCaughtUp(now!)) this.#paused = undefined;
    return this.#paused ?? now;
  }

  /**
   * Whether all that waited in the resumed socket has been read. A later request must not get the
   * pause's date: a release would seem to precede the grant that its caller has just got.
   */
  #hasCaughtUp(now: Arrival): boolean {
    const wasPolled = this.#arrivals!.beats - this.#resumedBeats >= 2;
    return (wasPolled && !this.#wasFullRead) || now.earliestMs - this.#resumedMs > RESUMING_MS;
  }

  /** `isDrained`: all earlier bytes belong to requests that have started. */
  received(bytes: number, isDrained: boolean): void {
    const arrival = this.now();
    if (arrival === undefined) return;
    this.#wasFullRead = bytes >= FULL_READ_BYTES;
    const chunks = this.#chunks;
    if (isDrained && chunks.length > 0) {
      if (chunks.length > 1) chunks.length = 1;
      chunks[0]!.arrival = arrival;
    } else if (chunks.at(-1)?.arrival !== arrival && chunks.length < CHUNKS_MAX) {
      chunks.push({ start: this.#bytes, arrival });
    }
    this.#bytes += bytes;
  }

  /** The adapter stops or resumes reading. `keepsDate`: an unbroken backlog keeps its date. */
  setPaused(isPaused: boolean, keepsDate = false): void {
    const now = this.#arrivals?.now();
    if (isPaused) this.#paused = (keepsDate && this.#wasFullRead && this.#paused) || now;
    this.#resumedMs = now?.latestMs ?? 0;
    this.#resumedBeats = this.#arrivals?.beats ?? 0;
  }

  /** The arrival of the request that this many received bytes follow. Ask in request order. */
  before(bytes: number): Arrival | undefined {
    const chunks = this.#chunks;
    while (chunks.length > 1 && chunks[1]!.start < this.#bytes - bytes) chunks.shift();
    return chunks[0]?.arrival ?? this.#arrivals?.now();
  }
}
