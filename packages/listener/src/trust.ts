// What is known about a connection's client, and so whether it may change the cluster as a whole:
// its members, leader, alarms, options and users, or download a snapshot of it.
import type { IncomingMessage } from 'node:http';
import type { Server, Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { unmappedIp } from '@lockstep/model';
import { type Caller, type ClusterAccess, isAdministrator } from './access-rules.ts';
import { isKnownOwnUser, isLoopbackSocket } from './local-user.ts';

/** Whether any protocol has a login or ACLs at present. */
export type IsProtected = () => boolean;

export interface ClientTrust {
  /** See `isTrustedSocket`. Left out: not trusted. */
  readonly trusted?: boolean | undefined;
  /** The client proved a secret by its protocol's own means, which also decide what it may do. */
  readonly authenticated?: boolean;
}

/** As on the original servers, any client of a port may administer until something is protected. */
export function mayAdminister(client: ClientTrust, isProtected?: IsProtected): boolean {
  if (client.trusted === true || client.authenticated === true) return true;
  return !isRestricted && isProtected?.() !== true;
}

export const ADMINISTRATION_REFUSED =
  'this cluster requires authentication, and this request affects the whole cluster; ' +
  'log in, or present a certificate that is in --admin-names; a member that names no ' +
  "administrators also accepts root and its own user on the member's machine";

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

export const callerOn = (socket: Socket): Caller => ({
  isNamedAdministrator: isAdministratorSocket(socket),
  isLocal: isLoopbackSocket(socket),
  isOwner: isKnownOwnUser(socket),
  hasCertificate: (socket as Partial<TLSSocket>).authorized === true,
});

/** A server that enforces no policy knows of no login. */
const withoutLogins = (): ClusterAccess => ({
  namesAdministrators: isRestricted,
  requiresCertificates: false,
  logins: [],
  acls: [],
});

let currentAccess = withoutLogins;

export function setClusterAccess(source: (() => ClusterAccess) | undefined): void {
  currentAccess = source ?? withoutLogins;
}

export const clusterAccess = (): ClusterAccess => currentAccess();

/** `admit` keeps these current, so that a request costs one look-up. */
const trust = new WeakMap<Socket, boolean>();

export function setTrust(socket: Socket, isTrusted: boolean): void {
  trust.set(socket, isTrusted);
}

/** Whether the client is an administrator without a password; see `access-rules.ts`. */
export const isTrustedSocket = (socket: Socket): boolean =>
  trust.get(socket) ?? isAdministrator(clusterAccess(), callerOn(socket));

/** Whether a browser sent the request for a page that this server did not serve. */
export function isFromForeignPage({ headers }: IncomingMessage): boolean {
  const site = headers['sec-fetch-site'];
  if (site !== undefined) return site !== 'same-origin' && site !== 'none';
  // Browsers send Sec-Fetch-Site to https and localhost only.
  const page = headers.origin ?? headers.referer;
  if (page === undefined) return false;
  return !URL.canParse(page) || new URL(page).host !== headers.host?.toLowerCase();
}
