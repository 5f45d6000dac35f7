// Node.js reports a failed connection as a code such as ECONNRESET. Users need the likely cause.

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
  if (UNTRUSTED.test(code)) return 'its certificate is not trusted: pass its CA with --cacert';
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return 'its certificate is for another host';
  if (code.endsWith('CERTIFICATE_REQUIRED')) {
    return 'it requires a client certificate: pass --cert and --key';
  }
  if (/wrong version number|packet length too long/.test(message)) {
    return `the port does not use TLS: remove ${scheme}`;
  }
  if (CLOSED.test(code)) return "it may have refused --cert: see the member's log";
  return undefined;
}

/** Whether the error is, or may be, a mistake in the TLS settings of either side. */
export function isTlsFailure(error: unknown): boolean {
  const code = String((error as NodeJS.ErrnoException).code);
  return UNTRUSTED.test(code) || CLOSED.test(code) || /CERT|SSL|TLS|^EPROTO$/.test(code);
}
