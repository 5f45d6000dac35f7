import type { Server } from 'node:net';
import { HandshakePool } from './handshakes.ts';
import { openFilesMax } from './open-files.ts';

/** For the log, the state, the other members and whoever looks after this one. */
const OWN_FILES = 256;

/** Connections of each port that is open to clients. */
const ports = new Map<Server, number>();
let clientsMax: number | undefined;

/** With fewer files left, an unfinished TLS handshake gives way to each new connection. */
const SPARE_FILES = 16;
const handshakes = new HandshakePool();

/** Undefined for a server whose connections do not count as clients. */
export const clientHandshakesOf = (server: Server): HandshakePool | undefined =>
  ports.has(server) ? handshakes : undefined;

/**
 * Keeps files of this process free of clients. When another member goes, all of its clients come
 * here; one that then cannot open the next segment of its log stops, and they all go on to the
 * last member. Connections beyond are closed at once, so that their clients try elsewhere.
 */
export function keepFilesFree(server: Server): void {
  const count = (change: number): void => {
    const clients = ports.get(server);
    if (clients === undefined) return;
    ports.set(server, clients + change);
    if (share() < SPARE_FILES && change > 0) handshakes.makeRoom();
  };
  server.on('listening', () => ports.set(server, 0));
  server.on('connection', (socket) => {
    count(1);
    socket.once('close', () => count(-1));
  });
  server.on('close', () => ports.delete(server));
}

/** Whatever one port does not use, the others may. Returns how many files are left. */
function share(): number {
  clientsMax ??= clientFilesMax();
  let left = clientsMax;
  for (const clients of ports.values()) left -= clients;
  // Node takes 0 for no limit.
  for (const [server, clients] of ports) server.maxConnections = Math.max(1, clients + left);
  return left;
}

function clientFilesMax(): number {
  const files = openFilesMax();
  return Math.max(files / 2, files - OWN_FILES);
}
