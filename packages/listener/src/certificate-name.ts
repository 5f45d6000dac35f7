import type { PeerCertificate, TLSSocket } from 'node:tls';

/**
 * The certificate's common name; the last of several, as in Go. Node.js gives null for a closed
 * socket, and an empty object for a socket without a certificate.
 */
export function commonNameOf(certificate: Partial<PeerCertificate> | null): string | undefined {
  const name = certificate?.subject?.CN as string | string[] | undefined;
  return Array.isArray(name) ? name.at(-1) : name;
}

/** The whole subject of the client's certificate as RFC 2253 writes it: `CN=me,O=Acme,C=DE`. */
export function distinguishedNameOf(socket: TLSSocket): string | undefined {
  const subject = socket.getPeerX509Certificate()?.subject;
  return subject?.split('\n').reverse().join(',');
}
