import type { Socket } from 'node:net';
import {
  admitPlacement,
  certificateNameOf,
  httpBytesOf,
  isAdministratorSocket,
  mayLockIn,
  mayReadProtocol,
} from '@lockstep/listener';
import { unmappedIp } from '@lockstep/model';
import type { EtcdServer } from '../local/server.ts';
import type { ClientConnection } from '../wire/connection.ts';

const connections = new WeakMap<Socket, ClientConnection>();

/** Makes an accepted socket a client of the scheduler until it closes. */
export function register(server: EtcdServer, socket: Socket): ClientConnection {
  const host = unmappedIp(socket.remoteAddress ?? 'unix');
  const certificateName = certificateNameOf(socket);
  const connection: ClientConnection = server.connect({
    host,
    port: socket.remotePort,
    certificateName,
    heldBytes: () => connection.heldBytes + httpBytesOf(socket),
    close: () => socket.destroy(),
  });
  connection.certificateName = certificateName;
  connection.isAdministrator = isAdministratorSocket(socket);
  connection.mayLockIn = (protocol) => mayLockIn(socket, protocol);
  connection.mayReadProtocol = (protocol) => mayReadProtocol(socket, protocol);
  connection.admitPlacement = (address, isRoot) => admitPlacement(socket, 'etcd', address, isRoot);
  if (connection.isAdministrator) server.identity.gate.exempt(connection.client);
  connections.set(socket, connection);
  connection.client.mayHangUp = true;
  socket.prependListener('end', () => connection.client.hungUp());
  socket.once('close', () => connection.hungUp());
  return connection;
}

/** For Node's HTTP server, whose requests name only their socket. */
export const connectionOf = (socket: Socket): ClientConnection => connections.get(socket)!;
