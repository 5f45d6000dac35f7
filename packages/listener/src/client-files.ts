import type { Server } from 'node:net';
import { HandshakePool } from './handshakes.ts';
import { openFilesMax } from './open-files.ts';

/** File descriptors reserved for the log, the checkpoint, peers and the admin port. */
const OWN_FILES = 256;

/** Connections of each port that is open to clients. */
const ports = new Map<Server, number>();
let clientsMax: number | undefined;

/** With fewer descriptors left, each new connection evicts an unfinished TLS handshake. */
const SPARE_FILES = 16;
const handshakes = new HandshakePool();

let closeSpareClient: (() => void) | undefined;

/** `close` is asked to free a descriptor when few are left. */
export function whenFilesRunShort(close: () => void): void {
  closeSpareClient = close;
}

/** Undefined for a server whose connections do not count as clients. */
export const clientHandshakesOf = (server: Server): HandshakePool | undefined =>
  ports.has(server) ? handshakes : undefined;

/**
 * Keeps clients from using up the file descriptors. When a member fails, its clients move to the
 * others, and a member that cannot open its next log segment stops too. Excess connections are
 * closed at once, so that their clients try another member.
 */
export function keepFilesFree(server: Server): void {
  const count = (change: number): void => {
    const clients = ports.get(server);
    if (clients === undefined) return;
    ports.set(server, clients + change);
    const left = filesLeft();
    limitPorts(left);
    if (left >= SPARE_FILES || change < 0) return;
    handshakes.makeRoom();
    closeSpareClient?.();
  };
  server.on('listening', () => ports.set(server, 0));
  server.on('connection', (socket) => {
    count(1);
    socket.once('close', () => count(-1));
  });
  server.on('close', () => ports.delete(server));
}

function filesLeft(): number {
  clientsMax ??= clientFilesMax();
  let left = clientsMax;
  for (const clients of ports.values()) left -= clients;
  return left;
}

/** Lets each port use the descriptors that the others do not. */
function limitPorts(left: number): void {
  // Node.js treats 0 as no limit.
  for (const [server, clients] of ports) server.maxConnections = Math.max(1, clients + left);
}

/** How many connections the client ports keep without closing any. */
export const clientPlaces = (): number => clientFilesMax() - SPARE_FILES;

function clientFilesMax(): number {
  const files = openFilesMax();
  return Math.max(files / 2, files - OWN_FILES);
}
