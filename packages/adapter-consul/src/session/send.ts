import type { ServerResponse } from 'node:http';
import { chunksOf } from '@lockstep/model';
import type { Reply } from '../wire/call.ts';

/** A client that reads nothing of a reply for so long is disconnected. */
const STALL_MS = 60_000;
/** A socket's own buffer takes a shorter reply at once. */
const SHORT_BYTES = 16 * 1024;

/** Of a long reply, only the next chunks are in memory, and other work runs between them. */
export function send(response: ServerResponse, reply: Reply, more: readonly string[]): void {
  const { status, body } = reply;
  const headers = [...reply.headers, ...more];
  const sendWhole = (whole: string | Uint8Array): void => {
    const length = Buffer.byteLength(whole);
    if (length > SHORT_BYTES) closeIfStalled(response);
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
  closeIfStalled(response);
  response.writeHead(status, headers);
  write(first);
}

function closeIfStalled(response: ServerResponse): void {
  const { socket } = response.req;
  // Node.js destroys a socket whose timeout has no listener.
  socket.setTimeout(STALL_MS);
  response.once('finish', () => socket.setTimeout(0));
}
