// TCP fills whatever queue a slow link has, and then every connection on that link waits behind it:
// a snapshot would delay heartbeats for seconds. So a connection keeps only as many bytes in flight
// as the link delivers in a short time.

import { copyBytes, Queue } from '@lockstep/model';

/** The round trip that the window aims for, queues included. A long path gets a longer one. */
const TARGET_MS = 500;
const TARGET_ROUND_TRIPS = 1.6;
/** Fills 256 kbit/s at a round trip of 300 ms, however late a busy peer answers. */
const WINDOW_BYTES_MIN = 12 * 1024;
const PIECES_PER_WINDOW = 4;
/** ws closes a connection when a message has over 16,384 fragments. */
const PIECES_PER_FRAME_MAX = 8192;

export interface PacedWire {
  nowMs(): number;
  /** Writes a frame, or the next piece of one. */
  write(bytes: Uint8Array, isFirst: boolean, isLast: boolean): void;
  /** The peer answers pings in order, when it has read everything before them. */
  ping(): void;
}

/** The pacer's state when a ping was sent. */
interface Ping {
  readonly sentMs: number;
  readonly sentBytes: number;
  readonly ackedMs: number;
  readonly ackedBytes: number;
  readonly windowBytes: number;
}

/** Sends frames in order, within a window that follows the link's measured rate. */
export class Pacer {
  queuedBytes = 0;
  readonly #wire: PacedWire;
  readonly #frames = new Queue<Uint8Array>();
  readonly #pings = new Queue<Ping>();
  /** How much of the first queued frame is written. */
  #offset = 0;
  #windowBytes = WINDOW_BYTES_MIN;
  #sentBytes = 0;
  #pingedBytes = 0;
  #ackedBytes = 0;
  #ackedMs: number;
  #shortestMs = Number.POSITIVE_INFINITY;

  constructor(wire: PacedWire) {
    this.#wire = wire;
    this.#ackedMs = wire.nowMs();
  }

  send(frame: Uint8Array): void {
    // A small frame that waits would keep the buffer alive that it was cut from.
    const pins = this.#frames.length > 0 && frame.buffer.byteLength > 4 * frame.length;
    this.#frames.push(pins ? copyBytes(frame) : frame);
    this.queuedBytes += frame.length;
    this.#flush();
  }

  /** Whether a ping follows so many more bytes. */
  pingsAfter(bytes: number): boolean {
    return this.#sentBytes + bytes - this.#pingedBytes >= this.#windowBytes / PIECES_PER_WINDOW;
  }

  ping(): void {
    this.#pingedBytes = this.#sentBytes;
    this.#pings.push({
      sentMs: this.#wire.nowMs(),
      sentBytes: this.#sentBytes,
      ackedMs: this.#ackedMs,
      ackedBytes: this.#ackedBytes,
      windowBytes: this.#windowBytes,
    });
    this.#wire.ping();
  }

  /** The oldest ping was answered. Returns its round trip in ms, or undefined if none was open. */
  answered(): number | undefined {
    const ping = this.#pings.shift();
    if (ping === undefined) return undefined;
    const nowMs = this.#wire.nowMs();
    this.#shortestMs = Math.min(this.#shortestMs, nowMs - ping.sentMs);
    this.#windowBytes = Math.max(WINDOW_BYTES_MIN, this.#nextWindow(ping, nowMs));
    this.#ackedBytes = ping.sentBytes;
    this.#ackedMs = nowMs;
    this.#flush();
    return nowMs - ping.sentMs;
  }

  /** Only a late answer shrinks the window: a low rate may mean that there was little to send. */
  #nextWindow(ping: Ping, nowMs: number): number {
    const windowBytes = this.#windowBytes;
    const targetMs = Math.max(TARGET_MS, TARGET_ROUND_TRIPS * this.#shortestMs);
    const lateness = (nowMs - ping.sentMs) / targetMs;
    if (lateness > 1) return Math.min(windowBytes, ping.windowBytes / lateness);
    const bytesPerMs = (ping.sentBytes - ping.ackedBytes) / Math.max(1, nowMs - ping.ackedMs);
    // At most double in a round trip, because a shaped link lets a short burst through at once.
    const grown = Math.min(bytesPerMs * targetMs, windowBytes + ping.sentBytes - this.#ackedBytes);
    return Math.max(windowBytes, grown);
  }

  #flush(): void {
    const pieceBytes = this.#windowBytes / PIECES_PER_WINDOW;
    for (;;) {
      if (this.pingsAfter(0)) this.ping();
      const frame = this.#frames.first;
      if (frame === undefined || this.#sentBytes - this.#ackedBytes >= this.#windowBytes) return;
      const start = this.#offset;
      const end = start + Math.ceil(Math.max(pieceBytes, frame.length / PIECES_PER_FRAME_MAX));
      const isLast = end >= frame.length;
      const bytes = start === 0 && isLast ? frame : frame.subarray(start, end);
      if (isLast) this.#frames.shift();
      this.#offset = isLast ? 0 : end;
      this.queuedBytes -= bytes.length;
      this.#sentBytes += bytes.length;
      this.#wire.write(bytes, start === 0, isLast);
    }
  }
}
