import { join } from 'node:path';
import { enforceQuota, type ZookeeperServerOptions } from '@lockstep/adapter-zookeeper';
import { LockstepError } from '@lockstep/model';
import type { JaasRules } from './jaas.ts';
import { JavaProperties } from './java-properties.ts';
import type { Seeds } from './option-seeds.ts';
import type { OptionName } from './options.ts';
import { expandHome, NO_SETTINGS, readTextFile } from './text-file.ts';
import { JAAS_KEY, NAME_JAAS, readAuthentication } from './zoo-authentication.ts';
import { FRAME_BYTES_MAX, serverOptions } from './zoo-behaviour.ts';
import { type Environment, findJvmOptions } from './zoo-jvm-options.ts';
import { KERBEROS_KEYS, readKerberos, type ZooKerberos } from './zoo-kerberos.ts';
import { unreadKeys } from './zoo-keys.ts';
import { readServers } from './zoo-servers.ts';
import { type KeyStores, readTls, STORE_KEYS } from './zoo-tls.ts';

/** A zoo.cfg, translated to Lockstep's settings. */
export interface ZooCfg {
  /** Options of `serve`. Flags, variables and the YAML file take precedence over them. */
  readonly options: Partial<Record<OptionName, string>>;
  /** The file, line and key that each option comes from. */
  readonly origins: Readonly<Record<string, string>>;
  readonly server: Partial<ZookeeperServerOptions>;
  /** Where ZooKeeper keeps its snapshots and its log. */
  readonly dataDirectories: readonly string[];
  /** Initial values for cluster options that are still unset. */
  readonly seeds: Seeds;
  readonly jaasRules: JaasRules;
  readonly keyStores: KeyStores;
  readonly kerberos: ZooKerberos;
  /** ZooKeeper's JVM options turn IPv6 off. */
  readonly prefersIpv4: boolean;
  /** One warning for each setting that is not applied as written. */
  readonly notes: readonly string[];
  /** The `notes` that are serious enough to refuse a first start. */
  readonly mistakes: readonly string[];
}

/** The settings from sources other than zoo.cfg. */
export interface Surroundings {
  readonly environment: Environment;
  /** Whether a flag, a variable or the YAML file sets an option. */
  readonly isGiven: (option: OptionName) => boolean;
}

const ALONE: Surroundings = { environment: {}, isGiven: () => false };

/** Reads `zoo.cfg`, with the `myid` file of its data directory when it lists servers. */
export function readZooCfg(path: string, surroundings = ALONE): ZooCfg {
  const file = new JavaProperties(path, readTextFile('--zoo-cfg', path), 'zookeeper.');
  if (file.keys().length === 0)
    throw new LockstepError('INVALID_OPTION', '--zoo-cfg', `'${path}'`, NO_SETTINGS);
  const dataDir = directoryOf(file, 'dataDir');
  const servers = readServers(file, dataDir ?? '.');
  const tls = readTls(file, surroundings.isGiven);
  const authentication = readAuthentication(file, surroundings.isGiven('zookeeper-jaas-file'));
  const { jaasFile, jaasRules } = authentication;
  const jvmOptions = findJvmOptions(path, surroundings.environment);
  const kerberos = readKerberos(file, jvmOptions);
  const options = {
    ...(dataDir !== undefined && { 'data-dir': join(dataDir, 'lockstep') }),
    ...servers.options,
    ...tls.options,
    ...(jaasFile && { 'zookeeper-jaas-file': jaasFile }),
  };
  const enforcesQuota = file.systemFlag('enforceQuota', /^true$/i, 'true') === true;
  const seeds = new Map(enforcesQuota ? [[enforceQuota.name, true]] : []);
  const server = {
    ...serverOptions(file),
    ensemble: servers.ensemble,
    authentication: authentication.options,
    // AdminServer shows it to any client.
    initialConfiguration: file.publicText(),
  };
  const dataDirectories = [dataDir, directoryOf(file, 'dataLogDir')].filter(
    (one) => one !== undefined,
  );
  const unread = unreadKeys(file);
  const lost = lostOptions(file, surroundings);
  const mistakes = [
    ...unread.misspelt.map(
      ({ key, meant }) =>
        `${file.originOf(key)} is ignored; did you mean ${meant}?${inUse(meant, options)}`,
    ),
    ...lost.mistakes,
    ...authentication.mistakes,
    ...servers.mistakes,
  ];
  const notes = [...mistakes, ...file.warnings()];
  if ((file.systemNumber('jute.maxbuffer') ?? 0) > FRAME_BYTES_MAX) {
    notes.push(`${file.originOf('jute.maxbuffer')} is limited to ${FRAME_BYTES_MAX} bytes.`);
  }
  notes.push(...[unread, lost, authentication, servers, tls].flatMap((part) => part.notes));
  const originOf = (name: string): string => {
    const key = { ...SOURCE_KEYS, ...STORE_KEYS }[name];
    return key === undefined ? (servers.own?.origin ?? path) : file.originOf(key);
  };
  const origins = Object.fromEntries(Object.keys(options).map((name) => [name, originOf(name)]));
  const prefersIpv4 = jvmOptions.some(
    ({ key, isTrue }) => key === 'java.net.preferIPv4Stack' && isTrue,
  );
  return {
    options,
    origins,
    server,
    seeds,
    dataDirectories,
    jaasRules,
    keyStores: tls.stores,
    kerberos,
    prefersIpv4,
    notes,
    mistakes,
  };
}

/** The zoo.cfg key behind each option, for errors. Other options come from `server.N`. */
const SOURCE_KEYS: Readonly<Record<string, string>> = {
  'data-dir': 'dataDir',
  'listen-zookeeper': 'clientPortAddress',
  'listen-zookeeper-tls': 'secureClientPortAddress',
  'zookeeper-client-auth': 'ssl.clientAuth',
  'zookeeper-jaas-file': JAAS_KEY,
};

function directoryOf(file: JavaProperties, key: string): string | undefined {
  const text = file.text(key);
  return text === undefined ? undefined : expandHome(text);
}

/** A mistyped address key opens the port to every network, which the warning has to say. */
function inUse(key: string, options: ZooCfg['options']): string {
  const option = Object.keys(SOURCE_KEYS).find((name) => SOURCE_KEYS[name] === key);
  const value = options[option as OptionName];
  return value === undefined ? '' : ` Without it this file sets --${option} ${value}.`;
}

/** The keys that control authentication and authorization. */
const SECURITY_KEY = /auth|sasl|^(superUser|skipACL|4lw\.commands|ssl)/i;
/** Flags that can replace a key. */
const FLAGS: Readonly<Record<string, OptionName>> = {
  [JAAS_KEY]: 'zookeeper-jaas-file',
  'ssl.keyStore.location': 'cert-file',
  'ssl.trustStore.location': 'trusted-ca-file',
  'ssl.quorum.keyStore.location': 'peer-cert-file',
  'ssl.quorum.trustStore.location': 'peer-trusted-ca-file',
  'ssl.clientAuth': 'zookeeper-client-auth',
  'ssl.enabledProtocols': 'tls-min-version',
};

/** Reports JVM options that neither zoo.cfg nor a flag repeats. */
function lostOptions(
  file: JavaProperties,
  { environment, isGiven }: Surroundings,
): Pick<ZooCfg, 'notes' | 'mistakes'> {
  const [notes, mistakes]: [string[], string[]] = [[], []];
  const usesTls = (key: string): boolean =>
    key.startsWith('ssl.quorum.')
      ? file.flag('sslQuorum') === true
      : file.peek('secureClientPort') !== undefined;
  for (const { origin, key } of findJvmOptions(file.path, environment)) {
    // These stop the start of a member that uses Kerberos, and do not matter to another.
    if (KERBEROS_KEYS.includes(key)) continue;
    const flag = FLAGS[key];
    if (file.peek(key) !== undefined || (flag !== undefined && isGiven(flag))) continue;
    if (key.startsWith('ssl.') && (!usesTls(key) || /\.(type|password\w*)$/.test(key))) continue;
    const lost = `${origin} gives ZooKeeper the JVM option ${key}, which Lockstep does not read.`;
    if (!file.keysAsked().includes(key) && !key.startsWith('superUser.')) {
      if (/^(ssl\.|authProvider\.|quorum\.auth\.|kerberos\.)/.test(key)) notes.push(lost);
      continue;
    }
    const remedy = key === JAAS_KEY ? NAME_JAAS : `Set ${key} in zoo.cfg.`;
    (SECURITY_KEY.test(key) ? mistakes : notes).push(`${lost} ${remedy}`);
  }
  return { notes, mistakes };
}
