import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type BudgetHolder, MemoryBudget } from '@lockstep/listener';
import { chunksOf } from '@lockstep/model';
import type { Reply } from '../wire/call.ts';

/** A client that reads nothing of a reply for this long is disconnected. */
const STALL_MS = 60_000;
/** Beyond this, the connection that has waited longest for its client is closed. */
export const UNREAD_BYTES_MAX = 256 * 1024 * 1024;
/** A socket's own buffer takes a shorter reply at once. */
const SHORT_BYTES = 16 * 1024;
/** The memory of a listed key until its piece of the reply is encoded. */
const ITEM_BYTES = 80;

/** Sends replies, and bounds the memory of those that clients have not read yet. */
export class Sender {
  readonly #unread = new MemoryBudget(UNREAD_BYTES_MAX);
  readonly #holders = new WeakMap<Socket, BudgetHolder>();

  /** A long reply keeps only its next chunks in memory, and other work runs between them. */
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

  forget(socket: Socket): void {
    const holder = this.#holders.get(socket);
    if (holder !== undefined) this.#unread.hold(holder, 0);
  }

  #hold(response: ServerResponse, bytes: number): void {
    const { socket } = response.req;
    const holder = this.#holders.get(socket) ?? { giveUp: () => void socket.destroy() };
    this.#holders.set(socket, holder);
    // Node.js destroys a socket whose timeout has no listener.
    socket.setTimeout(STALL_MS);
    response.once('finish', () => {
      const left = Math.max(0, this.#unread.heldBy(holder) - bytes);
      this.#unread.hold(holder, left);
      if (left === 0) socket.setTimeout(0);
    });
    this.#unread.add(holder, bytes);
  }
}
