import type { SecureVersion } from 'node:tls';
import {
  type CredentialOptions,
  Credentials,
  LocalSecret,
  RefusalLog,
  type Secrets,
  type SecureAddress,
  type TlsFile,
  TlsFileError,
} from '@lockstep/listener';
import { LockstepError } from '@lockstep/model';
import { openAdminToken } from './admin-token.ts';
import { cipherSuites } from './cipher-suites.ts';
import {
  addressesOf,
  formatAddress,
  isSocket,
  parseAddress,
  parseCluster,
  parseList,
} from './option-value.ts';
import type { OptionName } from './options.ts';
import type { SettingsLog } from './secret-file.ts';
import { ownPeerListener, type Settings } from './settings.ts';
import { expandHome } from './text-file.ts';
import type { KeyStores } from './zoo-tls.ts';

/** The options of one certificate. */
interface Names {
  readonly cert: OptionName;
  readonly key: OptionName;
  readonly clientCert?: OptionName;
  readonly clientKey?: OptionName;
  readonly trustedCa: OptionName;
  readonly auth: OptionName;
  readonly revoked: OptionName;
  readonly allowedNames?: OptionName;
  readonly allowedHosts: OptionName;
}

const CLIENTS: Names = {
  cert: 'cert-file',
  key: 'key-file',
  trustedCa: 'trusted-ca-file',
  auth: 'client-cert-auth',
  revoked: 'client-crl-file',
  allowedHosts: 'client-cert-allowed-hostname',
};

const PEERS: Names = {
  cert: 'peer-cert-file',
  key: 'peer-key-file',
  clientCert: 'peer-client-cert-file',
  clientKey: 'peer-client-key-file',
  trustedCa: 'peer-trusted-ca-file',
  auth: 'peer-client-cert-auth',
  revoked: 'peer-crl-file',
  allowedNames: 'peer-cert-allowed-cn',
  allowedHosts: 'peer-cert-allowed-hostname',
};

/** etcd writes `TLS1.2`, and Node expects `TLSv1.2`. */
const versionOf = (text: string) => text.replace('TLS', 'TLSv') as SecureVersion;

/** Certificates of a member; undefined where it has none. */
export interface Security {
  /** Presented to clients. */
  readonly clients: Credentials | undefined;
  /** Presented to the other members, on incoming and outgoing connections. */
  readonly peers: Credentials | undefined;
  /** `clients` for the admin port, if that must admit callers without a client certificate. */
  readonly admin?: Credentials | undefined;
  readonly adminToken?: string | Secrets | undefined;
  /** Whether there is an admin token, CA or name list. */
  readonly namesAdministrators?: boolean;
  /** Undefined if the member names its administrators, or has no admin port. */
  readonly localSecret?: LocalSecret | undefined;
}

/** Reads the certificates that the options name. Throws INVALID_OPTION. */
export function openSecurity(
  settings: Settings,
  log: SettingsLog,
  stores: KeyStores = {},
): Security {
  enforceTlsOnly(settings);
  const adminToken = openAdminToken(settings, process.env, log);
  const administrators = adminCertificates(settings);
  const hasCertificates =
    administrators.adminCaFile !== undefined || settings['admin-names'] !== '';
  const clients = open(settings, CLIENTS, log, stores, administrators);
  const isOptional =
    clients?.asksClients === true ? adminToken !== undefined : settings['admin-ca-file'] !== '';
  const namesAdministrators = hasCertificates || adminToken !== undefined;
  const security = {
    clients,
    peers: open(settings, PEERS, log, stores, { member: { clients, host: peerHostOf(settings) } }),
    admin: isOptional ? clients?.withOptionalCertificate() : undefined,
    adminToken,
    namesAdministrators,
    localSecret: namesAdministrators ? undefined : localSecretOf(settings, log),
  };
  const isPlain = /^(?!https:|none$)/.test(settings['listen-admin']);
  if (hasCertificates && adminToken === undefined && isPlain) {
    log.warn(
      'Nobody can administer through the admin port: it has no TLS for admin certificates. ' +
        'Prefix --listen-admin with https://, or set --admin-token-file.',
    );
  }
  if (security.peers !== undefined) return security;
  for (const name of ['listen-peer', 'advertise-peer', 'initial-cluster'] as const) {
    if (!settings[name].includes('https://')) continue;
    const why = 'TLS between members needs --peer-cert-file';
    throw new LockstepError('INVALID_OPTION', `--${name}`, settings[name], why);
  }
  return security;
}

function localSecretOf(settings: Settings, log: SettingsLog): LocalSecret | undefined {
  if (settings['listen-admin'] === 'none') return undefined;
  const warnings = new RefusalLog(
    (text) => log.warn(text),
    () => performance.now(),
  );
  const directory = settings['local-secret-dir'] || settings['data-dir'];
  return new LocalSecret(directory, (text) => warnings.add(text));
}

/** Undefined if the flags give only a wildcard address. */
function peerHostOf(settings: Settings): string | undefined {
  const { host } =
    parseAddress(settings['advertise-peer']) ??
    parseCluster(settings['initial-cluster'])?.get(settings.name) ??
    parseAddress(ownPeerListener(settings)) ??
    {};
  return host === undefined || /^[0:.]*$/.test(host) ? undefined : host;
}

type AdminCertificates = Pick<CredentialOptions, 'adminCaFile' | 'adminNames'>;

function adminCertificates(settings: Settings): AdminCertificates {
  const { 'admin-ca-file': caFile, 'admin-names': names } = settings;
  const refusal = (flag: OptionName, why: string): LockstepError =>
    new LockstepError('INVALID_OPTION', `--${flag}`, settings[flag], why);
  if (names !== '' && caFile === '' && settings['trusted-ca-file'] === '') {
    throw refusal('admin-names', 'it needs --trusted-ca-file or --admin-ca-file');
  }
  if (caFile === '') return { adminNames: parseList(names) };
  if (settings['cert-file'] === '') throw refusal('admin-ca-file', 'it needs --cert-file');
  return { adminCaFile: caFile, adminNames: parseList(names) };
}

function open(
  settings: Settings,
  names: Names,
  log: SettingsLog,
  stores: KeyStores,
  more: Partial<CredentialOptions>,
): Credentials | undefined {
  const given = (name: OptionName | undefined): string | undefined =>
    name === undefined || settings[name] === 'false' ? undefined : settings[name] || undefined;
  const needs = (name: OptionName, other: OptionName): void => {
    if (given(name) === undefined || given(other) !== undefined) return;
    throw new LockstepError('INVALID_OPTION', `--${name}`, settings[name], `it needs --${other}`);
  };
  const { cert, key, clientCert, clientKey, trustedCa, auth, revoked } = names;
  const { allowedNames, allowedHosts } = names;
  needs(cert, key);
  for (const name of [key, trustedCa, auth]) needs(name, cert);
  if (clientCert !== undefined && clientKey !== undefined) {
    for (const name of [clientKey, cert]) needs(clientCert, name);
    needs(clientKey, clientCert);
  }
  // Without a CA, any certificate would be accepted.
  for (const name of [auth, revoked, allowedNames, allowedHosts]) {
    if (name !== undefined) needs(name, trustedCa);
  }
  // Members always authenticate each other.
  if (names === PEERS) needs(cert, trustedCa);
  if (given(cert) === undefined) return undefined;
  const flags: Record<TlsFile, OptionName | undefined> = {
    ...{ certFile: cert, keyFile: key, clientCertFile: clientCert, clientKeyFile: clientKey },
    ...{ trustedCaFile: trustedCa, adminCaFile: 'admin-ca-file', revokedFile: revoked },
  };
  const refusal = (flag: OptionName, why: string): LockstepError =>
    new LockstepError('INVALID_OPTION', `--${flag}`, settings[flag], why);
  const ciphers = cipherSuites(settings['cipher-suites'], (text) => log.warn(text));
  const [min, max] = [settings['tls-min-version'], settings['tls-max-version']];
  if (min > max) throw refusal('tls-min-version', `it is above --tls-max-version ${max}`);
  // A flag may have replaced the file that zoo.cfg names.
  const containers = Object.entries(flags).flatMap(([file, flag]) => {
    const store = flag && stores[flag];
    const isUsed = store && expandHome(store.location) === expandHome(settings[flag]);
    return isUsed ? [[file, store] as const] : [];
  });
  let credentials: Credentials;
  try {
    credentials = new Credentials({
      ...more,
      certFile: settings[cert],
      keyFile: settings[key],
      clientCertFile: given(clientCert),
      clientKeyFile: given(clientKey),
      trustedCaFile: given(trustedCa),
      revokedFile: given(revoked),
      containers: Object.fromEntries(containers),
      allowedNames: parseList(given(allowedNames) ?? ''),
      allowedHosts: parseList(given(allowedHosts) ?? ''),
      minVersion: versionOf(min),
      maxVersion: versionOf(max),
      ciphers,
      log: (text) => log.warn(text),
    });
  } catch (error) {
    if (!(error instanceof TlsFileError)) throw refusal(cert, (error as Error).message);
    throw refusal(flags[error.file]!, `it ${error.problem}`);
  }
  for (const { file, problem, message } of credentials.files.problems) {
    if (file === 'adminCaFile') throw refusal('admin-ca-file', `it ${problem}`);
    log.warn(`--${trustedCa} ${message}. Certificates from a CA that it lacks are refused.`);
  }
  return credentials;
}

/** An address to listen on. It uses TLS if it has credentials. */
export interface ListenAddress {
  readonly address: string;
  readonly credentials?: Credentials | undefined;
}

export type ListenerFlag = Extract<OptionName, `listen-${string}`>;

const hasCertificate = (settings: Settings): boolean => settings['cert-file'] !== '';
export const isTlsOnly = (settings: Settings): boolean => settings['tls-only'] === 'true';

/** `fixed` decides alone. `usual` decides for an address without a scheme. */
type TlsRule = Partial<Record<'fixed' | 'usual', (settings: Settings) => boolean>>;

/** Which ports use TLS. A `--listen-*` flag without a row does not compile. */
const TLS_RULES: Readonly<Record<ListenerFlag, TlsRule>> = {
  'listen-peer': { fixed: (settings) => settings['peer-cert-file'] !== '' },
  'listen-etcd': { usual: hasCertificate },
  'listen-zookeeper': { fixed: () => false },
  'listen-zookeeper-tls': { fixed: () => true },
  'listen-redis': { fixed: () => false },
  'listen-redis-tls': { fixed: () => true },
  'listen-redis-sentinel': { usual: (settings) => settings['listen-redis'] === 'none' },
  'listen-redis-cluster': { usual: isTlsOnly },
  'listen-redis-redlock': { usual: isTlsOnly },
  'listen-consul': { usual: hasCertificate },
  'listen-admin': { usual: isTlsOnly },
  'listen-metrics': { usual: isTlsOnly },
};

export const LISTENER_FLAGS = Object.keys(TLS_RULES) as readonly ListenerFlag[];

export function speaksTls(settings: Settings, listener: ListenerFlag, address: string): boolean {
  const { fixed, usual } = TLS_RULES[listener];
  if (fixed !== undefined) return fixed(settings);
  return address.includes('://') ? address.startsWith('https://') : usual!(settings);
}

/** The open TCP addresses without TLS. */
export const plainListeners = (settings: Settings): [flag: ListenerFlag, address: string][] =>
  LISTENER_FLAGS.flatMap((flag) =>
    addressesOf(settings[flag])
      .filter((address) => !isSocket(address) && !speaksTls(settings, flag, address))
      .map((address): [ListenerFlag, string] => [flag, address]),
  );

function enforceTlsOnly(settings: Settings): void {
  if (!isTlsOnly(settings)) return;
  if (!hasCertificate(settings) || settings['peer-cert-file'] === '') {
    const why = 'it needs --cert-file and --peer-cert-file';
    throw new LockstepError('INVALID_OPTION', '--tls-only', 'true', why);
  }
  for (const [flag, address] of plainListeners(settings)) {
    const fix =
      `${flag}-tls` in TLS_RULES ? `set it to none and use --${flag}-tls` : 'remove http://';
    const why = `--tls-only allows no plain port; ${fix}`;
    throw new LockstepError('INVALID_OPTION', `--${flag}`, `'${address}'`, why);
  }
}

/** Where a listener listens; empty when it is closed. Throws INVALID_OPTION. */
export function listenAddressesOf(
  settings: Settings,
  listener: ListenerFlag,
  security: Security,
): readonly ListenAddress[] {
  return addressesOf(settings[listener]).map((given) => ({
    address: isSocket(given) ? given : formatAddress(parseAddress(given)!),
    credentials: speaksTls(settings, listener, given)
      ? demand(settings, listener, security)
      : undefined,
  }));
}

/** An adapter's TLS-only port; undefined when it is closed. Throws INVALID_OPTION. */
export function secureAddress(
  settings: Settings,
  listener: 'listen-zookeeper-tls' | 'listen-redis-tls',
  security: Security,
): SecureAddress | undefined {
  return listenAddressesOf(settings, listener, security)[0] as SecureAddress | undefined;
}

function demand(
  settings: Settings,
  listener: OptionName,
  { clients, admin, peers }: Security,
): Credentials {
  if (listener === 'listen-peer') return peers!;
  if (listener === 'listen-admin' && admin !== undefined) return admin;
  if (clients !== undefined) return clients;
  const why = 'TLS needs --cert-file and --key-file';
  throw new LockstepError('INVALID_OPTION', `--${listener}`, settings[listener], why);
}
