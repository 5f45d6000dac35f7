// Node.js parses every pipelined request of a connection, and keeps each response until its turn.
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/** The objects of one request. */
const REQUEST_BYTES = 4096;

type Requests = Map<IncomingMessage, { readonly response: ServerResponse; bytes: number }>;

const open = new WeakMap<Socket, Requests>();

function follow(socket: Socket): Requests {
  const requests: Requests = new Map();
  open.set(socket, requests);
  socket.once('close', () => {
    // Node.js closes only the response whose turn it is, so a pipelined watch would never end.
    for (const { response } of requests.values()) {
      if (response.socket === null && !response.destroyed) response.destroy().emit('close');
    }
  });
  return requests;
}

/** Counts a request in `httpBytesOf` until its response is sent. */
export function holdRequest(request: IncomingMessage, response: ServerResponse): void {
  const { socket, rawHeaders, url = '' } = request;
  const requests = open.get(socket) ?? follow(socket);
  const bytes = rawHeaders.reduce((sum, text) => sum + text.length, REQUEST_BYTES + url.length);
  requests.set(request, { response, bytes });
  response.once('finish', () => requests.delete(request));
}

/** Adds a part of a body that is kept until the response is sent. */
export function holdBody(request: IncomingMessage, bytes: number): void {
  const held = open.get(request.socket)?.get(request);
  if (held !== undefined) held.bytes += bytes;
}

/** The responses of held requests that are not sent yet, oldest first. */
export function openResponsesOf(socket: Socket): ServerResponse[] {
  return Array.from(open.get(socket)?.values() ?? [], ({ response }) => response);
}

/** The memory of a connection's unanswered requests and unread responses. */
export function httpBytesOf(socket: Socket): number {
  let bytes = socket.writableLength;
  for (const { response, bytes: held } of open.get(socket)?.values() ?? []) {
    bytes += held + (response.socket === null ? response.writableLength : 0);
  }
  return bytes;
}
