import { countWork, WORK } from '@lockstep/model';
import type { WatchEvent } from '../local/watches.ts';
import { watchEventBytes, writeWatchEvent } from '../requests/records.ts';
import type { FrameWriter } from '../wire/jute.ts';

/** A call of `writeSome` encodes about this much. */
const STEP_BYTES = 32 * 1024;

/**
 * A connection's watch events that are not encoded yet. Apply only adds references here, so the
 * watcher pays for encoding and sending them, and not the writer.
 */
export class EventQueue {
  /** Their size once they are encoded. */
  bytes = 0;
  readonly #frames: FrameWriter;
  #events: WatchEvent[] = [];
  #next = 0;

  constructor(frames: FrameWriter) {
    this.#frames = frames;
  }

  /** Returns the event's size. */
  push(event: WatchEvent): number {
    const bytes = watchEventBytes(event.path);
    this.#events.push(event);
    this.bytes += bytes;
    return bytes;
  }

  /** Encodes the oldest events. Returns true if more are left. */
  writeSome(): boolean {
    if (this.bytes === 0) return false;
    const events = this.#events;
    for (const left = Math.max(0, this.bytes - STEP_BYTES); this.bytes > left;) {
      const { type, path, zxid } = events[this.#next++]!;
      countWork(WORK.item);
      writeWatchEvent(this.#frames, type, path, zxid);
      this.bytes -= watchEventBytes(path);
    }
    if (2 * this.#next >= events.length) {
      this.#events = events.slice(this.#next);
      this.#next = 0;
    }
    return this.bytes > 0;
  }

  writeAll(): void {
    while (this.bytes > 0) this.writeSome();
  }

  clear(): void {
    this.#events = [];
    this.#next = 0;
    this.bytes = 0;
  }
}
