// Node.js reports a failed connection as a code such as ECONNRESET. Users need the likely cause.
import { X509Certificate } from 'node:crypto';
import { clientUsageFault } from '@lockstep/listener';
import { memberSecurity } from './credentials.ts';

const UNTRUSTED = /SELF_SIGNED|UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|CERT_SIGNATURE_FAILURE/;
const CLOSED = /^(ECONNRESET|EPIPE)$/;

/**
 * The error's code or message, and the next step where one is known. `secure` says whether the
 * connection used TLS; `scheme` is how an address asks for TLS on this port.
 */
export function explainFailure(error: unknown, secure: boolean, scheme: string): string {
  const { code, message } = error as NodeJS.ErrnoException;
  if (typeof code !== 'string') return message;
  const advice = adviceFor(code, message, secure, scheme);
  return advice === undefined ? code : `${code}, ${advice}`;
}

function adviceFor(code: string, message: string, secure: boolean, scheme: string) {
  if (code.startsWith('HPE_')) return 'this is not a Lockstep admin port';
  if (!secure) {
    return CLOSED.test(code) ? `if the port uses TLS, begin the address with ${scheme}` : undefined;
  }
  if (UNTRUSTED.test(code)) {
    return memberSecurity().ca === undefined
      ? 'its certificate is not trusted: pass its CA with --cacert'
      : 'its certificate is not signed by the CA in --cacert';
  }
  if (code === 'CERT_HAS_EXPIRED')
    return 'its certificate has expired: renew it on the member, as with `lockstep init renew`';
  if (code === 'CERT_NOT_YET_VALID') return 'its certificate is not valid yet: check the clocks';
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return 'its certificate is for another host: use a name or address that it lists';
  if (code.endsWith('CERTIFICATE_REQUIRED')) {
    return 'it requires a client certificate: pass --cert and --key';
  }
  if (/wrong version number|packet length too long/.test(message)) {
    return `the port does not use TLS: remove ${scheme}`;
  }
  if (/before secure TLS connection/.test(message)) {
    return `it closed the connection during the TLS handshake: check the port, or remove ${scheme}`;
  }
  const wasRefused = CLOSED.test(code) || /ALERT_(UNKNOWN_CA|\w*CERTIFICATE)/.test(code);
  return wasRefused ? explainRefusal() : undefined;
}

/** A member closes the connection of a client that it does not trust, and gives no reason. */
function explainRefusal(): string {
  const { ca, cert } = memberSecurity();
  if (cert === undefined) return 'it may require a client certificate: pass --cert and --key';
  const own = new X509Certificate(cert);
  if (Date.parse(own.validTo) < Date.now())
    return `it refused --cert, which expired on ${own.validTo}; see \`lockstep init renew\``;
  if (Date.parse(own.validFrom) > Date.now())
    return `it refused --cert, which is not valid until ${own.validFrom}`;
  const fault = clientUsageFault(own.toLegacyObject());
  if (fault !== undefined) return `it refused --cert: ${fault}; issue it again`;
  const authorities = String(ca ?? '').match(
    /-----BEGIN CERTIFICATE[^-]*-----[^-]+-----END CERTIFICATE-----/g,
  );
  if (authorities?.some((pem) => own.verify(new X509Certificate(pem).publicKey)) === false) {
    const issuer = own.issuer.replaceAll('\n', ', ');
    return `it probably refused --cert, which is signed by another CA than --cacert (${issuer})`;
  }
  return "it may have refused --cert: see the member's log";
}

/** Whether the error is, or may be, a mistake in the TLS settings of either side. */
export function isTlsFailure(error: unknown): boolean {
  const code = String((error as NodeJS.ErrnoException).code);
  return UNTRUSTED.test(code) || CLOSED.test(code) || /CERT|SSL|TLS|^EPROTO$/.test(code);
}
