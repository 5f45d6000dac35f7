import { type Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

export interface Upgrade {
  readonly socket: Socket;
  readonly head: Buffer;
}

const upgrades = new WeakMap<ServerResponse, Upgrade>();

/**
 * Passes WebSocket requests to the server's request handler, so that they meet the same access
 * checks as any other. Returns a function that closes their connections.
 */
export function acceptUpgrades(server: Server): () => void {
  const sockets = new Set<Socket>();
  server.on('upgrade', (request, duplex, head) => {
    const socket = duplex as Socket;
    sockets.add(socket);
    socket.on('error', () => socket.destroy()).once('close', () => sockets.delete(socket));
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    response.assignSocket(socket);
    response.once('finish', () => socket.destroySoon());
    upgrades.set(response, { socket, head });
    server.emit('request', request, response);
  });
  return () => {
    for (const socket of sockets) socket.destroy();
  };
}

/** Takes over the connection of a WebSocket request; undefined for any other request. */
export function takeUpgrade(response: ServerResponse): Upgrade | undefined {
  const upgrade = upgrades.get(response);
  if (upgrade !== undefined) response.detachSocket(upgrade.socket);
  return upgrade;
}
