import type { Socket } from 'node:net';

/** How much the other side may still send after this side has ended the connection. */
const LATE_BYTES_MAX = 1 << 20;
const SILENCE_MS_MAX = 10_000;

/**
 * Sends what is left, then closes. Closing with unread input could reset the connection and lose a
 * reply, so late input is read and discarded, up to a limit.
 */
export function endSocket(socket: Socket): void {
  let late = 0;
  socket.on('data', (chunk) => {
    late += chunk.length;
    if (late > LATE_BYTES_MAX) socket.destroy();
  });
  socket.setTimeout(SILENCE_MS_MAX, () => socket.destroy());
  socket.resume();
  socket.end();
}
