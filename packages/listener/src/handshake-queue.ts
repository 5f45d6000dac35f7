import type { Socket } from 'node:net';
import { AcceptFirst } from './accept-first.ts';

/** Each takes milliseconds, during which no renewal is read. */
const STARTS_PER_ITERATION = 4;
/** One TLS record. Further input stays in the kernel. */
const READ_AHEAD_BYTES_MAX = 16 * 1024;

/**
 * Starts a port's TLS handshakes in order, a few per iteration of the event loop. A crowd waits
 * here and not in the kernel's accept queue, because here a client that gives up costs nothing.
 */
export class HandshakeQueue {
  readonly #starts = new Set<() => void>();
  readonly #scheduler = new AcceptFirst({
    clock: { monotonicMs: () => performance.now() },
    scheduler: { post: (callback) => void setImmediate(callback) },
  });
  #isPosted = false;

  /** The socket joins the queue with its first bytes, so silent ones delay nobody. */
  add(socket: Socket, onQueued: () => void, onTurn: () => void): void {
    const chunks: Buffer[] = [];
    const drop = (): void => {
      this.#starts.delete(start);
      socket.destroy();
    };
    const read = (chunk: Buffer): void => {
      if (socket.bytesRead >= READ_AHEAD_BYTES_MAX) socket.pause();
      if (chunks.push(chunk) > 1) return;
      onQueued();
      this.#starts.add(start);
      this.#post();
    };
    const start = (): void => {
      if (socket.destroyed) return;
      socket.pause().off('data', read).off('end', drop).off('error', drop).off('close', drop);
      socket.unshift(Buffer.concat(chunks.splice(0)));
      onTurn();
    };
    socket.on('data', read).on('end', drop).on('error', drop).on('close', drop);
    this.#scheduler.accepted();
  }

  #post(): void {
    if (this.#isPosted || this.#starts.size === 0) return;
    this.#isPosted = true;
    this.#scheduler.post(() => {
      this.#isPosted = false;
      let left = STARTS_PER_ITERATION;
      for (const start of this.#starts) {
        if (left-- === 0) break;
        this.#starts.delete(start);
        start();
      }
      this.#post();
    });
  }
}
