// The one rule, for every port, on who may change the cluster as a whole: its members, leader,
// alarms, options and users, or download a snapshot of it.
import type { IncomingMessage } from 'node:http';
import type { Server, Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { unmappedIp } from '@lockstep/model/internal';

const LOOPBACK = /^(?:::ffff:)?127\.|^::1$/;

/** Whether the clients of any protocol must authenticate at present. */
export type IsProtected = () => boolean;

export interface ClientTrust {
  /** See `isTrustedSocket`. Left out: not trusted. */
  readonly trusted?: boolean | undefined;
  /** The client proved a secret by its protocol's own means, which also decide what it may do. */
  readonly authenticated?: boolean;
}

/** Once any protocol requires authentication, unauthenticated remote clients may not administer. */
export function mayAdminister(client: ClientTrust, isProtected?: IsProtected): boolean {
  if (client.trusted === true || client.authenticated === true) return true;
  return !isRestricted && isProtected?.() !== true;
}

export const ADMINISTRATION_REFUSED =
  'this cluster requires authentication, and this request affects the whole cluster; ' +
  'log in, or present an admin certificate; a local connection or any client certificate ' +
  'is enough only if the member has no admin token, --admin-ca-file or --admin-names';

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

let isRestricted = false;

/**
 * Ends the trust in loopback and in ordinary client certificates, for a member that names its
 * administrators. It applies to the whole process, so that no adapter can leave a port out.
 */
export function restrictTrust(restricted = true): void {
  isRestricted = restricted;
}

export const isTrustRestricted = (): boolean => isRestricted;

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

/**
 * Whether the client is on this machine, or presented a certificate that a trusted CA signed.
 * After `restrictTrust`, see `isAdministratorSocket`.
 */
export function isTrustedSocket(socket: Socket): boolean {
  if (isRestricted) return isAdministratorSocket(socket);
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
