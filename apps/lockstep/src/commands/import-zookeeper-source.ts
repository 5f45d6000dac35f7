import { readFileSync } from 'node:fs';
import { connect, isIP } from 'node:net';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';
import { SourceConnection, SourceError } from '@lockstep/adapter-zookeeper';
import { LockstepError } from '@lockstep/model';
import { type Address, formatAddress } from '../settings/option-value.ts';

export interface SourceFlags {
  readonly sourceUser?: string;
  readonly sourcePassword?: string;
  readonly sourceTls?: true;
  readonly sourceCacert?: string;
  readonly sourceCert?: string;
  readonly sourceKey?: string;
}

const CONNECT_MS_MAX = 15_000;

/** Opens a session at the first server that grants one. */
export async function connectToSource(
  servers: readonly Address[],
  flags: SourceFlags,
): Promise<{ source: SourceConnection; address: string }> {
  const digest = digestOf(flags);
  const secureContext = secureContextOf(flags);
  const failures: string[] = [];
  for (const server of servers) {
    const { host, port } = server;
    const address = formatAddress(server);
    const open = async (): Promise<SourceConnection> => {
      const name = isIP(host) === 0 && { servername: host };
      const connection = new SourceConnection(
        secureContext === undefined
          ? connect({ host, port })
          : connectTls({ host, port, secureContext, ...name }),
      );
      await connection.open(digest, CONNECT_MS_MAX);
      return connection;
    };
    try {
      const trial = await open();
      const hasMultiRead = await trial.tryMultiRead();
      if (!hasMultiRead) await trial.close();
      const source = hasMultiRead ? trial : await open();
      source.hasMultiRead = hasMultiRead;
      return { source, address };
    } catch (error) {
      if (!(error instanceof SourceError)) throw error;
      failures.push(`${address}: ${explain(error, secureContext !== undefined)}`);
    }
  }
  throw new Error(`cannot connect to ZooKeeper at ${failures.join('; ')}`);
}

function explain({ message, cause }: SourceError, secure: boolean): string {
  const code = (cause as NodeJS.ErrnoException).code ?? '';
  if (/SELF_SIGNED|UNABLE_TO_|CERT_SIGNATURE/.test(code)) {
    return 'its certificate is not trusted; pass its CA with --source-cacert';
  }
  if (/CERTIFICATE_REQUIRED|BAD_CERTIFICATE|CERTIFICATE_UNKNOWN|UNKNOWN_CA/.test(code)) {
    return 'it requires a client certificate that it trusts; pass --source-cert and --source-key';
  }
  if (code === 'ERR_SSL_WRONG_VERSION_NUMBER') return 'the port does not use TLS';
  if (code !== 'ECONNRESET' && !message.includes('closed the connection')) return message || code;
  const tls = secure
    ? 'the port may not use TLS, or may require --source-cert'
    : 'the port may require --source-tls';
  return `it closed the connection; ${tls}, or the server has no quorum or too many connections`;
}

function digestOf({ sourceUser, sourcePassword }: SourceFlags): string | undefined {
  const password = sourcePassword ?? (process.env.LOCKSTEP_SOURCE_PASSWORD || undefined);
  if (sourceUser === undefined && sourcePassword === undefined) return undefined;
  if (sourceUser === undefined) {
    throw new LockstepError('INVALID_OPTION', '--source-password', '…', 'it needs --source-user');
  }
  if (password !== undefined) return `${sourceUser}:${password}`;
  const why = 'pass its password with --source-password or LOCKSTEP_SOURCE_PASSWORD';
  throw new LockstepError('INVALID_OPTION', '--source-user', sourceUser.split(':')[0]!, why);
}

function secureContextOf(flags: SourceFlags): SecureContext | undefined {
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
