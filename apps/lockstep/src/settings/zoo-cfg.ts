import { join } from 'node:path';
import {
  type AuthenticationOptions,
  enforceQuota,
  FOUR_LETTER_WORDS,
  type HostPort,
  type ZooKeeperDoorOptions,
} from '@lockstep/adapter-zookeeper';
import { LockstepError } from '@lockstep/model';
import { jaasUsers } from './jaas.ts';
import { JavaProperties } from './java-properties.ts';
import type { Seeds } from './option-seeds.ts';
import { formatAddress, parseAddress } from './option-value.ts';
import type { OptionName } from './options.ts';
import { expandHome, readTextFile } from './text-file.ts';

/** What a ZooKeeper configuration means here. */
export interface ZooCfg {
  /** Options of `serve`; flags, variables and the YAML file come before them. */
  readonly options: Partial<Record<OptionName, string>>;
  /** The file, line and key that each option comes from. */
  readonly places: Readonly<Record<string, string>>;
  readonly door: Partial<ZooKeeperDoorOptions>;
  /** Where ZooKeeper keeps its snapshots and its log. */
  readonly dataDirectories: readonly string[];
  /** For cluster options that nobody has set yet. */
  readonly seeds: Seeds;
  /** What is not done as the file asks, one line each. */
  readonly notes: readonly string[];
}

/** Keys that nobody will miss: how ZooKeeper keeps its own files, sessions, threads and votes. */
const MEANINGLESS = new RegExp(
  `^(${[
    ...['autopurge', 'snap', 'preAllocSize', 'fsync', 'forceSync', 'digest', 'dataLogDir'],
    ...['initLimit', 'syncLimit', 'electionAlg', 'peerType', 'leaderServes', 'standaloneEnabled'],
    ...['observerMasterPort', 'quorumListenOnAllIPs', 'quorum.cnxn', 'localSessions'],
    ...['serverCnxnFactory', 'nio', 'commitProcessor', 'clientPortListenBacklog'],
    ...['closeSessionTxn', 'audit', 'extendedTypesEnabled', 'maxResponseCacheSize'],
    ...['admin.commandURL', 'metricsProvider', 'authProvider'],
  ].join('|')})`,
);

/** Reads `zoo.cfg`, with the `myid` file of its data directory when it lists servers. */
export function readZooCfg(path: string): ZooCfg {
  const file = new JavaProperties(path, readTextFile('--zoo-cfg', path), 'zookeeper.');
  const dataDir = directoryOf(file, 'dataDir');
  const dynamic = file.text('dynamicConfigFile');
  const servers = [...serversOf(file), ...(dynamic === undefined ? [] : serversIn(dynamic))];
  const own = servers.length === 0 ? undefined : ownServer(file, servers, dataDir ?? '.');
  const options = {
    ...(dataDir !== undefined && { 'data-dir': join(dataDir, 'lockstep') }),
    ...clientOptions(file, own),
    ...secureOptions(file),
    ...(own !== undefined && peerOptions(own, servers)),
  };
  const seeds = new Map(file.flag('enforceQuota') === true ? [[enforceQuota.name, true]] : []);
  const door = {
    ...doorOptions(file),
    adminAddresses: adminAddresses(file),
    initialConfiguration: withoutSecrets(file),
  };
  const dataDirectories = [dataDir, directoryOf(file, 'dataLogDir')].filter(
    (one) => one !== undefined,
  );
  const notes = [...notesOn(file, options), ...notesOnObservers(path, servers)];
  const places = Object.fromEntries(
    Object.keys(options).map((name) => [
      name,
      file.placeOf(SOURCE_KEYS[name] ?? `server.${own?.id}`),
    ]),
  );
  return { options, places, door, seeds, dataDirectories, notes };
}

/** The key behind each option that a bad value can reach; the others come from `server.N`. */
const SOURCE_KEYS: Readonly<Record<string, string>> = {
  'data-dir': 'dataDir',
  'listen-zookeeper': 'clientPortAddress',
  'listen-zookeeper-tls': 'secureClientPortAddress',
};

function directoryOf(file: JavaProperties, key: string): string | undefined {
  const text = file.text(key);
  return text === undefined ? undefined : expandHome(text);
}

/** AdminServer shows it to whoever asks: comments and unknown keys may hold anything. */
function withoutSecrets(file: JavaProperties): string {
  const shown = (key: string) => (/pass|secret|digest/i.test(key) ? '(hidden)' : file.text(key));
  const unknown = new Set(file.keysNotAsked());
  const known = file.keys().filter((key) => !unknown.has(key));
  return known.map((key) => `${key}=${shown(key)}\n`).join('');
}

// ---- who the members are -------------------------------------------------------------------

interface Server {
  readonly id: string;
  readonly host: string;
  readonly peerPort: string;
  /** `[host:]port` for clients, as the newer form has it behind a semicolon. */
  readonly client: string | undefined;
  readonly role: string | undefined;
}

/** Where `reconfig` made a server write down who the others are. */
const serversIn = (path: string): Server[] =>
  serversOf(new JavaProperties(path, readTextFile('dynamicConfigFile', path), 'zookeeper.'));

/** `host:2888:3888:participant;host:2181`; only the first two parts must be there. */
const SERVER = /^(\[[^\]]+\]|[^:;]+):(\d+)(?::\d+)?(?::(\w+))?(?:;(.+))?$/;

function serversOf(file: JavaProperties): Server[] {
  const servers: Server[] = [];
  for (const key of file.keys()) {
    const id = /^server\.(\d+)$/.exec(key)?.[1];
    if (id === undefined) continue;
    const value = file.text(key) ?? '';
    const [, host, peerPort, role, client] = SERVER.exec(value) ?? [];
    if (host === undefined || peerPort === undefined)
      throw file.refusal(key, 'accepts host:port:port');
    servers.push({ id, host, peerPort, client, role });
  }
  return servers;
}

function ownServer(file: JavaProperties, servers: readonly Server[], dataDir: string): Server {
  const path = join(dataDir, 'myid');
  const id = readTextFile('myid', path).trim();
  const own = servers.find((server) => server.id === id);
  if (own !== undefined) return own;
  const ids = servers.map((server) => server.id).join(', ');
  throw new LockstepError(
    'INVALID_OPTION',
    path,
    `'${id}'`,
    `${file.path} lists the servers ${ids}`,
  );
}

const nameOf = ({ id }: Server): string => `n${id}`;
const peerOf = ({ host, peerPort }: Server): string => `${host}:${peerPort}`;

function peerOptions(own: Server, servers: readonly Server[]): ZooCfg['options'] {
  return {
    name: nameOf(own),
    'listen-peer': peerOf(own),
    'initial-cluster': servers.map((server) => `${nameOf(server)}=${peerOf(server)}`).join(','),
  };
}

/** Without an address ZooKeeper listens on all, and clients know the server by its host. */
function clientOptions(file: JavaProperties, own: Server | undefined): ZooCfg['options'] {
  const [, host, port] = /^(?:(.*):)?(\d+)$/.exec(own?.client ?? '') ?? [];
  const clientPort = file.port('clientPort') ?? port;
  const clientHost = file.text('clientPortAddress') ?? host ?? '0.0.0.0';
  if (clientPort === undefined) return {};
  const listen =
    parseAddress(`${clientHost}:${clientPort}`) ?? parseAddress(`[${clientHost}]:${clientPort}`);
  return {
    'listen-zookeeper':
      listen === undefined ? `${clientHost}:${clientPort}` : formatAddress(listen),
    ...(own !== undefined && { 'advertise-zookeeper': `${own.host}:${clientPort}` }),
  };
}

/** The TLS port; certificates as PEM files, of which the key store has the key too. */
function secureOptions(file: JavaProperties): ZooCfg['options'] {
  if (file.flag('sslQuorum') === true) {
    throw file.refusal('sslQuorum', 'encrypt peer connections with --peer-cert-file instead');
  }
  const port = file.port('secureClientPort');
  const host = file.text('secureClientPortAddress') ?? '0.0.0.0';
  const own = file.text('ssl.keyStore.location');
  const trusted = file.text('ssl.trustStore.location');
  const asked = file.text('ssl.clientAuth') ?? 'need';
  for (const key of ['ssl.keyStore.type', 'ssl.trustStore.type']) file.text(key);
  if (port === undefined) return {};
  for (const key of ['ssl.keyStore.location', 'ssl.trustStore.location']) {
    if (!/\.pem$/i.test(file.text(key) ?? '.pem')) throw file.refusal(key, 'accepts stores in PEM');
  }
  return {
    'listen-zookeeper-tls': formatAddress({ host, port }),
    ...(own !== undefined && { 'cert-file': own, 'key-file': own }),
    ...(trusted !== undefined && {
      'trusted-ca-file': trusted,
      'client-cert-auth': String(asked === 'need'),
    }),
  };
}

// ---- how the door behaves ------------------------------------------------------------------

/** Larger frames would not fit into an entry of the log. */
const FRAME_BYTES_MAX = 4_000_000;

function doorOptions(file: JavaProperties): Partial<ZooKeeperDoorOptions> {
  const words = file
    .text('4lw.commands.whitelist')
    ?.split(',')
    .map((word) => word.trim());
  const frameBytesMax = file.number('jute.maxbuffer');
  return present({
    tickMs: file.number('tickTime'),
    sessionTimeoutMinMs: file.number('minSessionTimeout'),
    sessionTimeoutMaxMs: file.number('maxSessionTimeout'),
    connectionsPerAddressMax: file.number('maxClientCnxns'),
    connectionsMax: file.number('maxCnxns'),
    connectionThrottle: connectionThrottle(file),
    outstandingMax: outstandingMax(file),
    throttledWaitMs: file.number('throttled_op_wait_time'),
    reapIntervalMs: file.number('znode.container.checkIntervalMs'),
    frameBytesMax: frameBytesMax && Math.min(frameBytesMax, FRAME_BYTES_MAX),
    words: words && new Set(words.includes('*') ? FOUR_LETTER_WORDS : words),
    reconfigEnabled: file.flag('reconfigEnabled'),
    readOnlyMode: file.flag('readonlymode.enabled'),
    linearizableReads: file.flag('lockstep.linearizableReads'),
    authentication: authenticationOptions(file),
  });
}

function connectionThrottle(file: JavaProperties): ZooKeeperDoorOptions['connectionThrottle'] {
  const refillMs = file.number('connection_throttle_fill_time') ?? 1;
  const refillTokens = file.number('connection_throttle_fill_count') ?? 1;
  const tokens = file.number('connection_throttle_tokens');
  return tokens === undefined
    ? undefined
    : { tokens, refillMs: Math.max(1, refillMs), refillTokens };
}

/** Either makes a server that has too much to do read less. */
function outstandingMax(file: JavaProperties): number | undefined {
  const limits = [
    file.number('globalOutstandingLimit'),
    file.number('request_throttle_max_requests'),
  ].filter((limit) => limit !== undefined && limit > 0) as number[];
  return limits.length === 0 ? undefined : Math.min(...limits);
}

function authenticationOptions(file: JavaProperties): AuthenticationOptions {
  const jaas = file.text('java.security.auth.login.config');
  const requiresSasl = file.flag('sessionRequireClientSASLAuth') ?? false;
  const enforced = file.flag('enforce.auth.enabled') ?? false;
  const schemes = (file.text('enforce.auth.schemes') ?? '').split(',').map((name) => name.trim());
  const required = [...(requiresSasl ? ['sasl'] : []), ...(enforced ? schemes : [])];
  return present({
    superDigest: file.text('DigestAuthenticationProvider.superDigest'),
    digestAlgorithm: file.text('DigestAuthenticationProvider.digestAlg')?.toLowerCase(),
    saslUsers: jaas === undefined ? undefined : jaasUsers(readTextFile('JAAS file', jaas)),
    saslSuperUser: file.text('superUser'),
    x509SuperUser: file.text('X509AuthenticationProvider.superUser'),
    requiredSchemes: required.length === 0 ? undefined : required,
    allowsFailedSasl: file.flag('allowSaslFailedClients'),
    everybodyIsSuper: file.flag('skipACL'),
  });
}

/** Without the keys that the file does not have, so that defaults hold. */
function present<T extends object>(values: T): { [K in keyof T]?: NonNullable<T[K]> } {
  const given = Object.entries(values).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given) as { [K in keyof T]?: NonNullable<T[K]> };
}

/** HTTP ports are opened only where the file names them: the default one is often taken. */
function adminAddresses(file: JavaProperties): HostPort[] {
  const port = file.port('admin.serverPort');
  const host = file.text('admin.serverAddress') ?? '0.0.0.0';
  const enabled = file.flag('admin.enableServer') ?? port !== undefined;
  const exports = file.text('metricsProvider.className')?.includes('Prometheus') === true;
  const metrics = {
    host: file.text('metricsProvider.httpHost') ?? '0.0.0.0',
    port: file.port('metricsProvider.httpPort') ?? 7000,
  };
  return [...(enabled ? [{ host, port: port ?? 8080 }] : []), ...(exports ? [metrics] : [])];
}

// ---- what is left --------------------------------------------------------------------------

function notesOnObservers(path: string, servers: readonly Server[]): string[] {
  const observers = servers.filter(({ role }) => role === 'observer');
  if (observers.length === 0) return [];
  const names = observers.map(({ id }) => `server.${id}`).join(', ');
  return [`${path}: ${names}: votes here, as all initial members do; add observers with reconfig`];
}

function notesOn(file: JavaProperties, options: ZooCfg['options']): string[] {
  const notes = file.warnings();
  if ((file.number('jute.maxbuffer') ?? 0) > FRAME_BYTES_MAX) {
    notes.push(`${file.placeOf('jute.maxbuffer')} is limited to ${FRAME_BYTES_MAX} bytes.`);
  }
  const unknown: string[] = [];
  for (const key of file.keysNotAsked().filter((one) => !MEANINGLESS.test(one))) {
    const meant = file.suggestionFor(key);
    if (meant === undefined) unknown.push(key);
    else
      notes.push(`${file.placeOf(key)} is ignored; did you mean ${meant}?${inUse(meant, options)}`);
  }
  if (unknown.length > 0)
    notes.push(`${file.path}: these keys have no effect: ${unknown.join(', ')}`);
  return notes;
}

/** A mistyped address key opens the port to every network, which the warning has to say. */
function inUse(key: string, options: ZooCfg['options']): string {
  const option = Object.keys(SOURCE_KEYS).find((name) => SOURCE_KEYS[name] === key);
  const value = options[option as OptionName];
  return value === undefined ? '' : ` Without it this file sets --${option} ${value}.`;
}
