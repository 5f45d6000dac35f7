import type { IncomingMessage } from 'node:http';

/** Far below any real link, but a client cannot hold a request open with a byte now and then. */
const BYTES_PER_MS_MIN = 1;

/** Closes the connection if the request's body hardly advances for `stallMs`. */
export function limitBodyStall(request: IncomingMessage, stallMs: number): void {
  const { socket } = request;
  let { bytesRead } = socket;
  const timer = setInterval(() => {
    if (request.complete || socket.destroyed) clearInterval(timer);
    else if (socket.bytesRead - bytesRead < stallMs * BYTES_PER_MS_MIN) socket.destroy();
    bytesRead = socket.bytesRead;
  }, stallMs).unref();
  request.once('close', () => clearInterval(timer));
}
