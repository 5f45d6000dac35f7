import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { chunksOf } from '@lockstep/model';
import type { Reply } from '../wire/call.ts';

/** A client that reads nothing of a reply for so long is disconnected. */
const STALL_MS = 60_000;
/** Beyond this, the connection that has waited longest for its client is closed. */
export const UNREAD_BYTES_MAX = 256 * 1024 * 1024;
/** A socket's own buffer takes a shorter reply at once. */
const SHORT_BYTES = 16 * 1024;
/** What a listed key takes in memory until its piece of the reply is made. */
const ITEM_BYTES = 80;

/** Sends replies, and bounds the memory of those that clients have not read yet. */
export class Sender {
  /** The longest waiting first. */
  readonly #unread = new Map<Socket, number>();
  #unreadBytes = 0;

  /** Of a long reply, only the next chunks are in memory, and other work runs between them. */
  send(response: ServerResponse, reply: Reply, more: readonly string[]): void {
    const { status, body, items = 0 } = reply;
    const headers = [...reply.headers, ...more];
    const sendWhole = (whole: string | Uint8Array): void => {
      const length = Buffer.byteLength(whole);
      if (length > SHORT_BYTES) this.#hold(response, length);
      headers.push('Content-Length', String(length));
      response.writeHead(status, headers).end(whole);
    };
    if (typeof body === 'string' || body instanceof Uint8Array) {
      sendWhole(body);
      return;
    }
    const chunks = chunksOf(body);
    const first = chunks.next().value ?? '';
    let next = chunks.next().value;
    if (next === undefined) {
      sendWhole(first);
      return;
    }
    const write = (chunk: string): void => {
      response.write(chunk, (error) => error || setImmediate(goOn));
    };
    const goOn = (): void => {
      if (next === undefined) response.end();
      else write(next);
      next = chunks.next().value;
    };
    this.#hold(response, first.length + next.length + items * ITEM_BYTES);
    response.writeHead(status, headers);
    write(first);
  }

  /** The connection is closed. */
  forget(socket: Socket): void {
    this.#unreadBytes -= this.#unread.get(socket) ?? 0;
    this.#unread.delete(socket);
  }

  #hold(response: ServerResponse, bytes: number): void {
    const { socket } = response.req;
    // Node.js destroys a socket whose timeout has no listener.
    socket.setTimeout(STALL_MS);
    this.#unread.set(socket, (this.#unread.get(socket) ?? 0) + bytes);
    this.#unreadBytes += bytes;
    response.once('finish', () => this.#read(socket, bytes));
    for (const [oldest, held] of this.#unread) {
      // One reply alone may be larger.
      if (this.#unreadBytes <= UNREAD_BYTES_MAX || (oldest === socket && held === bytes)) return;
      this.forget(oldest);
      oldest.destroy();
    }
  }

  #read(socket: Socket, bytes: number): void {
    const held = this.#unread.get(socket);
    if (held === undefined) return;
    this.#unreadBytes -= bytes;
    this.#unread.delete(socket);
    if (held > bytes) this.#unread.set(socket, held - bytes);
    else socket.setTimeout(0);
  }
}
