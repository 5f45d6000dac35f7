import { constants, randomBytes } from 'node:crypto';
import type { PeerCertificate, Server, TLSSocket, TlsOptions } from 'node:tls';
import { unmappedIp } from '@lockstep/model';
import { commonNameOf } from './certificate-name.ts';
import { presentedChain } from './chain.ts';
import { clientHandshakesOf } from './client-files.ts';
import type { Credentials } from './credentials.ts';
import { HandshakePool, type OnHandshake, watchHandshakes } from './handshakes.ts';
import { trustIntermediates } from './node-internals.ts';
import { openFilesMax } from './open-files.ts';
import { RefusalLog } from './refusal-log.ts';
import { noteCertificate } from './trust.ts';

/** Limits on unfinished handshakes of a non-client port: a count, and a share of descriptors. */
const OWN_HANDSHAKES_MAX = 128;
const OWN_HANDSHAKES_SHARE = 1 / 16;
const TICKET_KEYS_BYTES = 48;

/** Whether a connection whose certificate has passed all checks is served. */
export type Admit = (socket: TLSSocket, certificate: PeerCertificate) => boolean;

interface SecureHooks {
  readonly onHandshake?: OnHandshake | undefined;
  readonly admit?: Admit | undefined;
}

/** Options for creating a TLS server that is then passed to `secure`. */
export function tlsOptions(credentials: Credentials): TlsOptions {
  // A renegotiation could replace the certificate that was checked.
  const { SSL_OP_NO_RENEGOTIATION, SSL_OP_NO_TICKET } = constants;
  return {
    ...credentials.secrets,
    secureOptions: SSL_OP_NO_RENEGOTIATION | (credentials.needsChain ? SSL_OP_NO_TICKET : 0),
    requestCert: credentials.asksClients || credentials.isCertificateOptional,
    rejectUnauthorized: !credentials.isCertificateOptional,
  };
}

/** Makes a server reload renewed certificates, refuse disallowed clients and log refusals. */
export function secure<S extends Server>(
  server: S,
  credentials: Credentials,
  { onHandshake, admit }: SecureHooks = {},
): S {
  const refusals = new RefusalLog(credentials.log, () => performance.now());
  const refused = (address: string | undefined, reason: string): void =>
    refusals.add(`${unmappedIp(address ?? 'a client')} was refused: ${reason}`);
  followRenewals(server, credentials);
  const hasExpired = endSessionsAtExpiry(server);
  const serve = server.listeners('secureConnection');
  server.removeAllListeners('secureConnection');
  server.on('secureConnection', (socket: TLSSocket) => {
    const certificate = socket.getPeerCertificate(true);
    // Node.js reports a resumed TLS 1.3 session as authorized even if it has no certificate.
    if (certificate?.raw === undefined) socket.authorized = false;
    let refusal: string | undefined;
    if (socket.authorized) {
      refusal = hasExpired(certificate) ? 'CERT_HAS_EXPIRED' : credentials.revocation(certificate);
      if (refusal !== undefined) socket.authorized = false;
    }
    if (credentials.isCertificateOptional && !socket.authorized) refusal = undefined;
    else refusal ??= credentials.refusal(certificate);
    if (refusal === undefined && admit?.(socket, certificate) !== false) {
      if (socket.authorized) {
        const isAdministrator = credentials.isAdministrator(certificate);
        noteCertificate(socket, { name: commonNameOf(certificate) ?? '', isAdministrator });
      }
      for (const listener of serve) listener.call(server, socket);
      return;
    }
    if (refusal !== undefined) refused(socket.remoteAddress, refusal);
    // A refused socket can still emit an error, which would end the process without a listener.
    socket.on('error', () => {});
    socket.destroy();
  });
  // An HTTPS server would report TLS errors as HTTP client errors.
  server.removeAllListeners('tlsClientError');
  server.on('tlsClientError', (error: Error & { reason?: string; code?: string }, socket) => {
    // For an untrusted certificate, `error` reports only that the connection was closed.
    const { authorizationError, remoteAddress } = socket;
    socket.destroy();
    // Do not log health checks that only test whether the port is open.
    if (!authorizationError && error.code === 'ECONNRESET') return;
    refused(remoteAddress, String(authorizationError ?? error.reason ?? error.message));
  });
  const own = new HandshakePool(
    Math.min(OWN_HANDSHAKES_MAX, openFilesMax() * OWN_HANDSHAKES_SHARE),
  );
  watchHandshakes(server, () => clientHandshakesOf(server) ?? own, refused, onHandshake);
  return server;
}

/** A new context has new ticket keys, so no session outlives the files that admitted it. */
function followRenewals(server: Server, credentials: Credentials): void {
  let inForce = credentials.secrets;
  if (inForce.allowPartialTrustChain) trustIntermediates(server);
  server.prependListener('connection', () => {
    const { secrets } = credentials;
    if (secrets === inForce) return;
    inForce = secrets;
    server.setSecureContext(tlsOptions(credentials));
    if (secrets.allowPartialTrustChain) trustIntermediates(server);
  });
}

/**
 * OpenSSL does not check certificates when it resumes a session, so all tickets are invalidated
 * when the first of their certificates expires. The returned function records a certificate, and
 * returns true if it has expired.
 */
function endSessionsAtExpiry(server: Server): (certificate: PeerCertificate) => boolean {
  let firstExpiryMs = Number.POSITIVE_INFINITY;
  server.prependListener('connection', () => {
    if (Date.now() < firstExpiryMs) return;
    firstExpiryMs = Number.POSITIVE_INFINITY;
    server.setTicketKeys(randomBytes(TICKET_KEYS_BYTES));
  });
  return (certificate) => {
    const expiries = presentedChain(certificate).map(({ valid_to }) => Date.parse(valid_to) || 0);
    firstExpiryMs = Math.min(firstExpiryMs, ...expiries);
    return Date.parse(certificate.valid_to) < Date.now();
  };
}
