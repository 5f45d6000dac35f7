import type { Socket } from 'node:net';
import { endSocket } from './end-socket.ts';

/** Above a socket's high-water mark, so that `drain` follows each piece that has to wait. */
const PIECE_BYTES = 256 * 1024;

/**
 * Writes to a socket in pieces. Node.js reports nothing until a whole write is sent, so a client
 * that works through one large write would look like a client that reads nothing.
 */
export class SocketOutput {
  readonly #socket: Socket;
  /** Waiting chunks: the next one is the last of `#front`, and new ones are added to `#back`. */
  #front: Uint8Array[] = [];
  #back: Uint8Array[] = [];
  #waitingBytes = 0;

  /** Create it before adding a `drain` listener, so that the listener sees the next piece sent. */
  constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('drain', () => this.#feed());
  }

  /** Bytes that the operating system has not taken yet. */
  get unsentBytes(): number {
    return this.#waitingBytes + this.#socket.writableLength;
  }

  /** The chunks must not change any more. */
  write(chunks: readonly Uint8Array[]): void {
    if (chunks.length === 1 && this.#waitingBytes === 0) {
      const chunk = chunks[0]!;
      if (this.#socket.writableLength + chunk.length <= PIECE_BYTES) {
        this.#socket.write(chunk);
        return;
      }
    }
    for (const chunk of chunks) {
      for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
        this.#back.push(chunk.length <= PIECE_BYTES ? chunk : chunk.subarray(at, at + PIECE_BYTES));
      }
      this.#waitingBytes += chunk.length;
    }
    this.#feed();
  }

  /** Sends what is left, then closes. */
  end(): void {
    this.#feed(Number.POSITIVE_INFINITY);
    endSocket(this.#socket);
  }

  #feed(bytesMax: number = PIECE_BYTES): void {
    const socket = this.#socket;
    const hasRoom = (): boolean => this.#waitingBytes > 0 && socket.writableLength < bytesMax;
    while (socket.writable && hasRoom()) {
      socket.cork();
      while (socket.writable && hasRoom()) socket.write(this.#next());
      socket.uncork();
    }
  }

  #next(): Uint8Array {
    if (this.#front.length === 0) [this.#front, this.#back] = [this.#back.reverse(), this.#front];
    const chunk = this.#front.pop()!;
    this.#waitingBytes -= chunk.length;
    return chunk;
  }
}
