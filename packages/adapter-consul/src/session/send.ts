import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type BudgetHolder, MemoryBudget } from '@lockstep/listener';
import { countWork, WORK } from '@lockstep/model';
import type { Reply } from '../wire/call.ts';
import type { HttpCall } from './connection.ts';

/** A client that reads nothing of a reply for this long is disconnected. */
const STALL_MS = 60_000;
/** Beyond this, the connection that has waited longest for its client is closed. */
export const UNREAD_BYTES_MAX = 256 * 1024 * 1024;
/** A socket's own buffer takes a shorter reply at once. */
const SHORT_BYTES = 16 * 1024;
/** The memory of a listed key until its piece of the reply is encoded. */
const ITEM_BYTES = 24;
/** A long reply is written in chunks of about this length. */
const CHUNK_CHARACTERS = 64 * 1024;
/** A step encodes no more pieces than this. */
const STEP_PIECES = 256;

type Head = Omit<Reply, 'body'>;

/** Sends replies, and bounds the memory of those that clients have not read yet. */
export class Sender {
  readonly #unread = new MemoryBudget(UNREAD_BYTES_MAX);
  readonly #holders = new WeakMap<Socket, BudgetHolder>();

  send(call: HttpCall, reply: Reply, more: readonly string[]): void {
    const { body } = reply;
    const head = more.length === 0 ? reply : { ...reply, headers: [...reply.headers, ...more] };
    if (typeof body !== 'string' && !(body instanceof Uint8Array))
      this.#sendPieces(call, head, body);
    else if (body.length <= SHORT_BYTES) this.#sendWhole(call, head, body);
    else call.flow.read('consul reply', body.length, () => this.#sendWhole(call, head, body));
  }

  #sendWhole({ response, connection }: HttpCall, head: Head, body: string | Uint8Array): void {
    const { socket, client } = connection;
    const length = Buffer.byteLength(body);
    if (length > SHORT_BYTES) this.#hold(socket, response, length);
    countWork(2 * WORK.send);
    response.writeHead(head.status, [...head.headers, 'Content-Length', `${length}`]).end(body);
    client.bytesOut = socket.bytesWritten;
  }

  /** A long reply is encoded and written in the client's flow, one chunk ahead of the client. */
  #sendPieces(call: HttpCall, head: Head, body: Iterable<string>): void {
    const { status, headers, items = 0 } = head;
    const { response } = call;
    const { socket, flow } = call.connection;
    const pieces = body[Symbol.iterator]();
    let chunk = '';
    const step = (): boolean => {
      if (!flow.mayRun('consul listing', items * ITEM_BYTES)) return true;
      for (let left = STEP_PIECES; chunk.length < CHUNK_CHARACTERS; left--) {
        if (left === 0) return true;
        countWork(4 * WORK.item);
        const piece = pieces.next();
        if (piece.done !== true) chunk += piece.value;
        else {
          if (response.headersSent) response.end(chunk);
          else this.#sendWhole(call, head, chunk);
          flow.client.bytesOut = socket.bytesWritten;
          return false;
        }
      }
      if (!response.headersSent) {
        this.#hold(socket, response, chunk.length + items * ITEM_BYTES);
        response.writeHead(status, [...headers]);
      }
      response.write(chunk, (error) => error || flow.run(step));
      flow.client.bytesOut = socket.bytesWritten;
      chunk = '';
      return false;
    };
    flow.run(step);
  }

  forget(socket: Socket): void {
    const holder = this.#holders.get(socket);
    if (holder !== undefined) this.#unread.hold(holder, 0);
  }

  #hold(socket: Socket, response: ServerResponse, bytes: number): void {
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
