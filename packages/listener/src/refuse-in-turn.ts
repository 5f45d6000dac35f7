import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/** Node.js reports the error again for all further input. */
const waiting = new WeakSet<Socket>();

/**
 * Closes an HTTP connection whose input cannot be parsed, with `refusal` as its last response.
 *
 * Complete requests before that input are answered first. A client would otherwise take the refusal
 * for the outcome of a write that is applied, as when its Content-Length was too small.
 */
export function refuseInTurn(
  socket: Socket,
  responses: readonly ServerResponse[],
  refusal: string | undefined,
): void {
  const owed = responses.findLast(({ req, writableFinished }) => req.complete && !writableFinished);
  const refuse = (): void => {
    const isAnswered = responses.some(({ req, headersSent }) => !req.complete && headersSent);
    if (refusal !== undefined && socket.writable && !isAnswered) socket.write(refusal);
    socket.destroy();
  };
  if (owed === undefined) refuse();
  else if (!socket.writable || socket.readableEnded) socket.destroy();
  else if (!waiting.has(socket)) {
    waiting.add(socket);
    owed.once('finish', refuse);
  }
}
