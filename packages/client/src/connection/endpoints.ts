import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import {
  type ConnectionOptions,
  checkServerIdentity,
  createSecureContext,
  type SecureContext,
} from 'node:tls';
import { inspect } from 'node:util';
import type { ConnectOptions, TlsOptions } from '../api.ts';
import { checkOptions, checkText } from '../arguments.ts';

export interface Endpoint {
  /** `host:port` */
  readonly address: string;
  readonly host: string;
  readonly port: number;
  /** Undefined without TLS. */
  readonly security?: ConnectionOptions;
}

const ENDPOINT = /^(?:(https?):\/\/)?([\w.-]+|\[[\da-f:.]+\])(?::(\d+))?\/?$/i;

export function endpointsOf({ endpoints = '127.0.0.1:2379', tls }: ConnectOptions): Endpoint[] {
  const texts = [endpoints]
    .flat()
    .flatMap((each) => checkText('An endpoint', each).split(/[\s,]/))
    .filter((text) => text !== '');
  if (texts.length === 0) throw new TypeError('endpoints is empty; give at least one host:port');
  const tlsOptions = tls === undefined || typeof tls === 'boolean' ? {} : tls;
  checkOptions(tlsOptions, ['ca', 'cert', 'key', 'servername']);
  let context: SecureContext | undefined;
  return texts.map((text) => {
    // The message below would print the password.
    if (text.includes('@')) throw new TypeError('Give user and password as options, not in a URL');
    const [, scheme, host, port = '2379'] = ENDPOINT.exec(text.toLowerCase()) ?? [];
    if (host === undefined || Number(port) < 1 || !URL.canParse(`http://${host}:${port}`)) {
      throw new TypeError(`Endpoint ${inspect(text)} must be host:port or https://host:port`);
    }
    if ((scheme === 'http' && tls) || (scheme === 'https' && tls === false)) {
      throw new TypeError(`Endpoint ${inspect(text)} contradicts the option tls`);
    }
    const plain = {
      address: `${host}:${port}`,
      host: host.replace(/^\[|\]$/g, ''),
      port: Number(port),
    };
    if (!tls && scheme !== 'https') return plain;
    context ??= secureContextOf(tlsOptions);
    const expected = tlsOptions.servername ?? plain.host;
    const security: ConnectionOptions = {
      secureContext: context,
      rejectUnauthorized: true,
      checkServerIdentity: (_, certificate) => checkServerIdentity(expected, certificate),
      // TLS does not allow an IP address as the server's name.
      ...(isIP(expected) === 0 && { servername: expected }),
    };
    return { ...plain, security };
  });
}

function secureContextOf(options: TlsOptions): SecureContext {
  const [ca, cert, key] = (['ca', 'cert', 'key'] as const).map((name) => {
    if (options[name] === undefined) return undefined;
    const pem = Buffer.from(options[name]);
    if (pem.includes('-----BEGIN ')) return pem;
    throw new TypeError(`tls.${name} must be the contents of a PEM file, not its name`);
  });
  if ((cert === undefined) !== (key === undefined)) {
    throw new TypeError('tls.cert and tls.key must be given together');
  }
  try {
    // The TLS library does not notice a key of another type.
    if (cert && key && !new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
      throw new Error('key values mismatch');
    }
    // As in etcd's client, a CA is trusted also without its root.
    return createSecureContext({ ca, cert, key, allowPartialTrustChain: ca !== undefined });
  } catch (cause) {
    throw new TypeError(`tls.cert or tls.key is invalid: ${(cause as Error).message}`, { cause });
  }
}
