// TLS towards the server that an import reads.
import { readFileSync } from 'node:fs';
import { createSecureContext, type SecureContext } from 'node:tls';
import { LockstepError } from '@lockstep/model';

export interface SourceTlsFlags {
  readonly sourceTls?: true;
  readonly sourceCacert?: string;
  readonly sourceCert?: string;
  readonly sourceKey?: string;
}

/** The cause and next step for an error code of TLS; undefined for any other code. */
export function explainSourceTls(code: string): string | undefined {
  if (/SELF_SIGNED|UNABLE_TO_|CERT_SIGNATURE/.test(code)) {
    return 'its certificate is not trusted; pass its CA with --source-cacert';
  }
  if (/CERTIFICATE_REQUIRED|BAD_CERTIFICATE|CERTIFICATE_UNKNOWN|UNKNOWN_CA/.test(code)) {
    return 'it requires a client certificate that it trusts; pass --source-cert and --source-key';
  }
  if (code === 'ERR_SSL_WRONG_VERSION_NUMBER') return 'the port does not use TLS';
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    return 'its certificate is for another host; use a name or address that it lists';
  }
  return undefined;
}

/** Undefined when no flag asks for TLS. Throws INVALID_OPTION. */
export function secureContextOf(flags: SourceTlsFlags): SecureContext | undefined {
  const { sourceTls, sourceCacert, sourceCert, sourceKey } = flags;
  if ((sourceTls ?? sourceCacert ?? sourceCert ?? sourceKey) === undefined) return undefined;
  const ca = readPem('--source-cacert', sourceCacert);
  const cert = readPem('--source-cert', sourceCert);
  const key = readPem('--source-key', sourceKey);
  const invalid = (why: string): LockstepError =>
    new LockstepError('INVALID_OPTION', '--source-cert', sourceCert ?? "''", why);
  if ((cert === undefined) !== (key === undefined)) throw invalid('pass it with --source-key');
  try {
    return createSecureContext({ ca, cert, key });
  } catch (error) {
    const { reason, message } = error as Error & { reason?: string };
    throw invalid(`with --source-key ${sourceKey}: ${reason ?? message}`);
  }
}

function readPem(flag: string, path: string | undefined): Buffer | undefined {
  if (path === undefined) return undefined;
  let why = 'it is not a PEM file; convert a Java key store with keytool and openssl';
  try {
    const bytes = readFileSync(path);
    if (bytes.includes('-----BEGIN ')) return bytes;
  } catch (error) {
    why = (error as Error).message;
  }
  throw new LockstepError('INVALID_OPTION', flag, path, why);
}
