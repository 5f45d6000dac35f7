import type { Socket } from 'node:net';
import type { Server, TLSSocket, TlsOptions } from 'node:tls';
import { commonNameOf } from './certificate-name.ts';
import type { Credentials } from './credentials.ts';
import { RefusalLog } from './refusal-log.ts';
import { noteCertificate } from './trust.ts';

/** Whoever says nothing holds one of few places meanwhile; Node would wait two minutes. */
const HANDSHAKE_MS_MAX = 10_000;

/** Is told of each TLS handshake twice: that it has begun, and how it ended. */
export type OnHandshake = (step: 'begun' | 'done' | 'failed') => void;

/** Options with which a TLS server is made that `secure` then watches over. */
export function tlsOptions(credentials: Credentials): TlsOptions {
  return {
    ...credentials.secrets,
    requestCert: credentials.asksClients || credentials.isCertificateOptional,
    rejectUnauthorized: !credentials.isCertificateOptional,
    handshakeTimeout: HANDSHAKE_MS_MAX,
  };
}

/**
 * Keeps a server at the newest certificate, turns away who is not allowed, and says who was. `log`
 * gets few lines, however many come.
 */
export function secure<S extends Server>(
  server: S,
  credentials: Credentials,
  onHandshake?: OnHandshake,
): S {
  const refusals = new RefusalLog(credentials.log, () => performance.now());
  let inForce = credentials.secrets;
  server.prependListener('connection', () => {
    const { secrets } = credentials;
    if (secrets === inForce) return;
    inForce = secrets;
    server.setSecureContext(secrets);
  });
  const serve = server.listeners('secureConnection');
  server.removeAllListeners('secureConnection');
  server.on('secureConnection', (socket: TLSSocket) => {
    const certificate = socket.getPeerCertificate();
    // Node.js reports a resumed TLS 1.3 session as authorized even if it has no certificate.
    if (certificate?.raw === undefined) socket.authorized = false;
    const isAnonymous = credentials.isCertificateOptional && !socket.authorized;
    const refusal = isAnonymous ? undefined : credentials.refusal(certificate);
    if (refusal === undefined) {
      if (socket.authorized) {
        const isAdministrator = credentials.isAdministrator(certificate);
        noteCertificate(socket, { name: commonNameOf(certificate) ?? '', isAdministrator });
      }
      for (const listener of serve) listener.call(server, socket);
      return;
    }
    refusals.add(`${socket.remoteAddress} was refused: ${refusal}`);
    // Nobody else listens to it, and an error without a listener ends the process.
    socket.on('error', () => {});
    socket.destroy();
  });
  // An HTTPS server would tell it as an error of HTTP.
  server.removeAllListeners('tlsClientError');
  server.on('tlsClientError', (error: Error & { reason?: string; code?: string }, socket) => {
    // Of a certificate that is not trusted the library says only that the connection is gone.
    const { authorizationError, remoteAddress } = socket;
    // Whoever merely looks whether the port is open is none to speak of.
    if (!authorizationError && error.code === 'ECONNRESET') return;
    const reason = authorizationError ?? error.reason ?? error.message;
    refusals.add(`${remoteAddress ?? 'a client'} was refused: ${reason}`);
  });
  endHandshakesOnClose(server, onHandshake);
  return server;
}

/** Whoever closes a server ends the connections it was given, and waits for all. */
function endHandshakesOnClose(server: Server, onHandshake?: OnHandshake): void {
  const shaking = new Map<string, Socket>();
  const done = new WeakSet<Socket>();
  const nameOf = (socket: Socket): string => `${socket.remoteAddress} ${socket.remotePort}`;
  server.prependListener('connection', (socket: Socket) => {
    const name = nameOf(socket);
    shaking.set(name, socket);
    onHandshake?.('begun');
    socket.once('close', () => {
      shaking.delete(name);
      if (!done.has(socket)) onHandshake?.('failed');
    });
  });
  server.prependListener('secureConnection', (secured) => {
    const name = nameOf(secured);
    const socket = shaking.get(name);
    if (socket === undefined) return;
    shaking.delete(name);
    done.add(socket);
    onHandshake?.('done');
  });
  const close = server.close.bind(server);
  server.close = (done) => {
    for (const socket of shaking.values()) socket.destroy();
    return close(done);
  };
}
