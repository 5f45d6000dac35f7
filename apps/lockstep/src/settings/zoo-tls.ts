// The TLS port of a zoo.cfg.
import { readFileSync } from 'node:fs';
import type { JavaProperties } from './java-properties.ts';
import { formatAddress, parseList } from './option-value.ts';
import { listenAddress, type ZooOptions } from './zoo-servers.ts';

const STORES = ['ssl.keyStore', 'ssl.trustStore'] as const;

/** The stores must be PEM files. The key store holds both the certificate and the key. */
export function readTls(file: JavaProperties): { options: ZooOptions; notes: string[] } {
  if (file.flag('sslQuorum') === true) {
    throw file.refusal('sslQuorum', 'encrypt peer connections with --peer-cert-file instead');
  }
  const address = listenAddress(file, 'secureClientPort');
  const [own, trusted] = STORES.map((store) => file.text(`${store}.location`) || undefined);
  for (const store of STORES) file.text(`${store}.type`);
  const clientAuth = file.text('ssl.clientAuth')?.toLowerCase() || 'need';
  const protocols = parseList(file.text('ssl.enabledProtocols') ?? '');
  if (address === undefined) return { options: {}, notes: [] };
  for (const store of STORES) requirePem(file, store);
  if (own !== undefined && isEncrypted(own)) {
    const why = 'an encrypted key is not supported; decrypt it with `openssl pkey`';
    throw file.refusal('ssl.keyStore.location', why);
  }
  const versions = ['1.2', '1.3'].filter((version) => protocols.includes(`TLSv${version}`));
  const options = {
    'listen-zookeeper-tls': formatAddress(address),
    'zookeeper-client-auth': clientAuth,
    ...(own !== undefined && { 'cert-file': own, 'key-file': own }),
    ...(trusted !== undefined && {
      'trusted-ca-file': trusted,
      'client-cert-auth': String(clientAuth === 'need'),
    }),
    ...(versions.length > 0 && {
      'tls-min-version': `TLS${versions[0]}`,
      'tls-max-version': `TLS${versions.at(-1)}`,
    }),
  };
  const unverified =
    `${file.originOf('secureClientPort')}: clients are asked for a certificate only when ` +
    'ssl.trustStore.location or --trusted-ca-file names a CA.';
  return { options, notes: trusted === undefined && clientAuth !== 'none' ? [unverified] : [] };
}

/** As in ZooKeeper, the extension decides only when no type is given. */
function requirePem(file: JavaProperties, store: (typeof STORES)[number]): void {
  const location = file.text(`${store}.location`);
  const type = file.text(`${store}.type`);
  if (!location || (type ? /^pem$/i.test(type) : /\.pem$/i.test(location))) return;
  const why = 'accepts stores in PEM; JKS, PKCS12 and BCFKS are not supported';
  throw file.refusal(type ? `${store}.type` : `${store}.location`, why);
}

/** A file that cannot be read is reported when the certificate is loaded. */
function isEncrypted(path: string): boolean {
  try {
    return /BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(readFileSync(path, 'latin1'));
  } catch {
    return false;
  }
}
