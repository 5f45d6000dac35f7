// The TLS settings of a zoo.cfg: for the secure client port, and between members.
import { decodeText, readSettingFile } from '@lockstep/listener';
import type { JavaProperties } from './java-properties.ts';
import { JavaKeyStore } from './key-store.ts';
import { formatAddress, parseList } from './option-value.ts';
import type { OptionName } from './options.ts';
import { listenAddress, type ZooOptions } from './zoo-servers.ts';

/** The key of zoo.cfg behind each option that names a TLS file. */
export const STORE_KEYS = {
  'cert-file': 'ssl.keyStore.location',
  'key-file': 'ssl.keyStore.location',
  'trusted-ca-file': 'ssl.trustStore.location',
  'peer-cert-file': 'ssl.quorum.keyStore.location',
  'peer-key-file': 'ssl.quorum.keyStore.location',
  'peer-trusted-ca-file': 'ssl.quorum.trustStore.location',
} as const;

/** The stores that are not PEM, by the option that names the file. */
export type KeyStores = Readonly<Partial<Record<OptionName, JavaKeyStore>>>;

export interface ZooTls {
  readonly options: ZooOptions;
  readonly stores: KeyStores;
  readonly notes: readonly string[];
}

const STORES = ['ssl.keyStore', 'ssl.trustStore', 'ssl.quorum.keyStore', 'ssl.quorum.trustStore'];
const NONE: ZooTls = { options: {}, stores: {}, notes: [] };

/** `isGiven`: a setting that takes precedence over zoo.cfg sets the option. */
export function readTls(file: JavaProperties, isGiven: (option: OptionName) => boolean): ZooTls {
  // These keys are known, also if no port uses them.
  for (const store of STORES) {
    for (const key of ['location', 'type', 'password', 'passwordPath'])
      file.text(`${store}.${key}`);
  }
  const [clients, peers] = [clientTls(file), peerTls(file, isGiven)];
  const versions = ({ options }: ZooTls): string =>
    `${options['tls-min-version'] ?? 'TLS1.2'} ${options['tls-max-version'] ?? 'TLS1.3'}`;
  const notes = [...clients.notes, ...peers.notes];
  const { 'tls-min-version': min, 'tls-max-version': _, ...peerFiles } = peers.options;
  if (clients !== NONE && min !== undefined && versions(clients) !== versions(peers)) {
    const origin = file.originOf('ssl.quorum.enabledProtocols');
    notes.push(`${origin}: all ports use the same TLS versions, those of ssl.enabledProtocols.`);
  }
  return {
    options: clients === NONE ? peers.options : { ...peerFiles, ...clients.options },
    stores: { ...clients.stores, ...peers.stores },
    notes,
  };
}

function clientTls(file: JavaProperties): ZooTls {
  const address = listenAddress(file, 'secureClientPort');
  const clientAuth = file.text('ssl.clientAuth')?.toLowerCase() || 'need';
  const versions = versionsOf(file, 'ssl.enabledProtocols');
  if (address === undefined) return NONE;
  const { options, stores } = filesOf(file, '');
  const hasCa = 'trusted-ca-file' in options;
  const unverified =
    `${file.originOf('secureClientPort')}: clients are asked for a certificate only when ` +
    'ssl.trustStore.location or --trusted-ca-file names a CA.';
  return {
    options: {
      'listen-zookeeper-tls': formatAddress(address),
      'zookeeper-client-auth': clientAuth,
      ...options,
      ...(hasCa && { 'client-cert-auth': String(clientAuth === 'need') }),
      ...versions,
    },
    stores,
    notes: hasCa || clientAuth === 'none' ? [] : [unverified],
  };
}

function peerTls(file: JavaProperties, isGiven: (option: OptionName) => boolean): ZooTls {
  const versions = versionsOf(file, 'ssl.quorum.enabledProtocols');
  if (file.flag('sslQuorum') !== true) return NONE;
  const { options, stores } = filesOf(file, 'peer-');
  for (const option of ['peer-cert-file', 'peer-trusted-ca-file'] as const) {
    if (option in options || isGiven(option)) continue;
    throw file.refusal('sslQuorum', `it needs ${STORE_KEYS[option]} in zoo.cfg, or --${option}`);
  }
  return { options: { ...options, ...versions }, stores, notes: [] };
}

function versionsOf(file: JavaProperties, key: string): ZooOptions {
  const protocols = parseList(file.text(key) ?? '');
  const versions = ['1.2', '1.3'].filter((version) => protocols.includes(`TLSv${version}`));
  if (versions.length === 0) return {};
  return { 'tls-min-version': `TLS${versions[0]}`, 'tls-max-version': `TLS${versions.at(-1)}` };
}

/** A key store holds both the certificate and the key. */
function filesOf(file: JavaProperties, prefix: '' | 'peer-'): Omit<ZooTls, 'notes'> {
  const options: Partial<Record<OptionName, string>> = {};
  const stores: Partial<Record<OptionName, JavaKeyStore>> = {};
  for (const names of [['cert-file', 'key-file'], ['trusted-ca-file']] as const) {
    const key = STORE_KEYS[`${prefix}${names[0]}`];
    const location = file.text(key);
    if (!location) continue;
    const store = storeOf(file, key.replace(/\.location$/, ''), location);
    for (const name of names) {
      options[`${prefix}${name}`] = location;
      if (store !== undefined) stores[`${prefix}${name}`] = store;
    }
  }
  return { options, stores };
}

/** Undefined for PEM. As in ZooKeeper, the extension decides only when no type is given. */
function storeOf(file: JavaProperties, name: string, location: string): JavaKeyStore | undefined {
  const type = file.text(`${name}.type`);
  if (type ? /^(jks|pkcs12)$/i.test(type) : /\.(jks|p12)$/i.test(location)) {
    const password = file.text(`${name}.password`) ?? '';
    const passwordPath = file.text(`${name}.passwordPath`) || undefined;
    return new JavaKeyStore({ name, location, password, passwordPath });
  }
  if (type && !/^pem$/i.test(type)) {
    throw file.refusal(`${name}.type`, `${location} must be of the type JKS, PKCS12 or PEM`);
  }
  if (!type && !/\.pem$/i.test(location)) {
    const why = `it does not end in .jks, .p12 or .pem; set ${name}.type to JKS, PKCS12 or PEM`;
    throw file.refusal(`${name}.location`, why);
  }
  if (name.endsWith('keyStore') && isEncrypted(location)) {
    const why = 'an encrypted key is not supported in PEM; decrypt it with `openssl pkey`';
    throw file.refusal(`${name}.location`, why);
  }
  return undefined;
}

/** A file that cannot be read is reported when the certificate is loaded. */
function isEncrypted(path: string): boolean {
  try {
    return /BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(decodeText(readSettingFile(path)));
  } catch {
    return false;
  }
}
