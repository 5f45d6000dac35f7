import type { Socket } from 'node:net';
import { HTTP2_LIMITS } from './limits.ts';

const CHECK_MS = 60_000;

/**
 * Calls `silent` when the socket has had no traffic for `silenceMsMax`, up to a minute late. A
 * socket's own timeout is exact, but restarts a timer for every read and write.
 */
export function onSilence(socket: Socket, silent: () => void): void {
  let seenBytes = 0;
  let silentMs = 0;
  const timer = setInterval(() => {
    const bytes = socket.bytesRead + socket.bytesWritten;
    silentMs = bytes === seenBytes ? silentMs + CHECK_MS : 0;
    seenBytes = bytes;
    if (silentMs >= HTTP2_LIMITS.silenceMsMax) silent();
  }, CHECK_MS).unref();
  socket.once('close', () => clearInterval(timer));
}
