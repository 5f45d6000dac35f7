import type { Server, Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import { HandshakePool } from './handshakes.ts';
import { clientOn, countRefusal } from './limit-refusals.ts';
import { openFilesMax } from './open-files.ts';
import { turnAway } from './turn-away.ts';

/** File descriptors reserved for the log, the checkpoint, peers and the admin port. */
const OWN_FILES = 256;

/** Connections of each port that is open to clients. */
const ports = new Map<Server, number>();
/** The ports that accept an excess connection in order to send it an error. */
const answering = new WeakSet<Server>();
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

/** What a port does with a connection for which no descriptor is left. */
export interface WhenFull {
  /** The protocol's error. It is not sent over TLS, where it would need a handshake. */
  readonly reply?: string;
  readonly onRefusal?: () => void;
}

/**
 * Keeps clients from using up the file descriptors. When a member fails, its clients move to the
 * others, and a member that cannot open its next log segment stops too. Excess connections are
 * closed at once, so that their clients try another member. Add the connection listeners first.
 */
export function limitClients(server: Server, port: string, whenFull: WhenFull = {}): void {
  const refused = (host: string | undefined): void => {
    countRefusal('open-files', clientOn(port, host));
    whenFull.onRefusal?.();
  };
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
  server.on('drop', (connection) => refused(connection?.remoteAddress));
  const { reply } = whenFull;
  if (reply === undefined || server instanceof TlsServer) return;
  answering.add(server);
  const serve = server.listeners('connection');
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => {
    if (filesLeft() > 0 || ports.get(server) === 0) {
      for (const listener of serve) listener.call(server, socket);
      return;
    }
    refused(socket.remoteAddress);
    turnAway(socket, reply);
  });
}

function filesLeft(): number {
  clientsMax ??= clientFilesMax();
  let left = clientsMax;
  for (const clients of ports.values()) left -= clients;
  return left;
}

/** Lets each port use the descriptors that the others do not. */
function limitPorts(left: number): void {
  for (const [server, clients] of ports) {
    // Node.js treats 0 as no limit.
    if (!answering.has(server)) server.maxConnections = Math.max(1, clients + left);
  }
}

/** How many connections the client ports keep without closing any. */
export const clientPlaces = (): number => clientFilesMax() - SPARE_FILES;

function clientFilesMax(): number {
  const files = openFilesMax();
  return Math.max(files / 2, files - OWN_FILES);
}
