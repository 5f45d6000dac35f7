import type { Socket } from 'node:net';

/** These sockets use descriptors that are reserved for the member, so there are few of them. */
const LINGERING_MAX = 16;
const LINGER_MS = 1000;

/** Oldest first. */
const lingering = new Set<Socket>();

/**
 * Sends an error to a client that has no place, and closes. The socket stays open for a moment:
 * closing it with unread input resets the connection, which can hide the error from the client.
 */
export function turnAway(socket: Socket, reply: string): void {
  const close = (): void => {
    clearTimeout(timer);
    lingering.delete(socket);
    socket.destroy();
  };
  const timer = setTimeout(close, LINGER_MS).unref();
  socket.on('error', close).once('close', close);
  socket.resume().end(reply);
  lingering.add(socket);
  for (const oldest of lingering) {
    if (lingering.size <= LINGERING_MAX) return;
    lingering.delete(oldest);
    oldest.destroy();
  }
}
