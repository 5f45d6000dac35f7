// What is known about a connection's client. `access-rules.ts` decides what follows from it.
import type { IncomingMessage } from 'node:http';
import type { Server, Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { unmappedIp } from '@lockstep/model';
import type { Caller } from './access-rules.ts';

/** A missing address does not imply a Unix socket: a TCP socket that was reset has none either. */
const unixSockets = new WeakSet<Socket>();

/** Trusts the clients of a server that listens on a Unix socket. */
export function trustUnixServer(server: Server): void {
  server.prependListener('connection', (socket) => unixSockets.add(socket));
}

interface VerifiedCertificate {
  readonly name: string;
  readonly isAdministrator: boolean;
}

/** As of the first handshake: a renegotiation could bring a certificate that nobody verified. */
const certificates = new WeakMap<Socket, VerifiedCertificate>();

export function noteCertificate(socket: Socket, certificate: VerifiedCertificate): void {
  certificates.set(socket, certificate);
}

/** The common name of the client's certificate, if a trusted CA has signed it. */
export const certificateNameOf = (socket: Socket): string | undefined =>
  certificates.get(socket)?.name;

export const isLoopbackSocket = ({ remoteAddress = '' }: Socket): boolean =>
  /^(?:::ffff:)?127\.|^::1$/.test(remoteAddress);

/** Whether the client presented an admin certificate, or may open the member's Unix socket. */
export const isAdministratorSocket = (socket: Socket): boolean =>
  unixSockets.has(socket) || certificates.get(socket)?.isAdministrator === true;

/** The client's address and the name in its certificate, for the audit log. */
export function describeSocket(socket: Socket): string {
  if (unixSockets.has(socket)) return 'a Unix socket';
  const address = unmappedIp(socket.remoteAddress ?? 'unknown');
  const name = certificates.get(socket)?.name;
  return name === undefined ? address : `${address} with certificate ${JSON.stringify(name)}`;
}

export const callerOn = (socket: Socket): Caller => ({
  isNamedAdministrator: isAdministratorSocket(socket),
  isLocal: isLoopbackSocket(socket),
  hasCertificate: (socket as Partial<TLSSocket>).authorized === true,
});

/** Whether a browser sent the request for a page that this server did not serve. */
export function isFromForeignPage({ headers }: IncomingMessage): boolean {
  const site = headers['sec-fetch-site'];
  if (site !== undefined) return site !== 'same-origin' && site !== 'none';
  // Browsers send Sec-Fetch-Site to https and localhost only.
  const page = headers.origin ?? headers.referer;
  if (page === undefined) return false;
  return !URL.canParse(page) || new URL(page).host !== headers.host?.toLowerCase();
}
