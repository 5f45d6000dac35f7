// The one rule, for every port, on who may change the cluster as a whole: its members, leader,
// alarms, options and users, or download a snapshot of it.
import type { IncomingMessage } from 'node:http';
import type { Server, Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';

const LOOPBACK = /^(?:::ffff:)?127\.|^::1$/;

/** Whether the clients of any protocol must authenticate at present. */
export type IsProtected = () => boolean;

export interface ClientStanding {
  /** See `isTrustedSocket`. Left out: not trusted. */
  readonly trusted?: boolean | undefined;
  /** The client proved a secret by its protocol's own means, which also decide what it may do. */
  readonly authenticated?: boolean;
}

/** Once any protocol requires authentication, unauthenticated remote clients may not administer. */
export function mayAdminister(client: ClientStanding, isProtected?: IsProtected): boolean {
  return client.trusted === true || client.authenticated === true || isProtected?.() !== true;
}

export const ADMINISTRATION_REFUSED =
  'this cluster requires authentication, and this request affects the whole cluster; ' +
  "authenticate, present a client certificate, or connect from the member's own machine";

/** A missing address does not show a Unix socket: a TCP socket that was reset has none either. */
const unixSockets = new WeakSet<Socket>();

/** Trusts the clients of a server that listens on a Unix socket. */
export function trustUnixServer(server: Server): void {
  server.prependListener('connection', (socket) => unixSockets.add(socket));
}

/** Whether the client is on this machine, or presented a certificate that a trusted CA signed. */
export function isTrustedSocket(socket: Socket): boolean {
  if ((socket as Partial<TLSSocket>).authorized === true) return true;
  return unixSockets.has(socket) || LOOPBACK.test(socket.remoteAddress ?? '');
}

/** Whether a browser sent the request for a page that this server did not serve. */
export function isFromForeignPage({ headers }: IncomingMessage): boolean {
  const site = headers['sec-fetch-site'];
  if (site !== undefined) return site !== 'same-origin' && site !== 'none';
  // Browsers send Sec-Fetch-Site to https and localhost only.
  const page = headers.origin ?? headers.referer;
  if (page === undefined) return false;
  return !URL.canParse(page) || new URL(page).host !== headers.host?.toLowerCase();
}
