import { join } from 'node:path';
import { enforceQuota, type ZooKeeperDoorOptions } from '@lockstep/adapter-zookeeper';
import { JavaProperties } from './java-properties.ts';
import type { Seeds } from './option-seeds.ts';
import type { OptionName } from './options.ts';
import { expandHome, readTextFile } from './text-file.ts';
import { doorOptions, FRAME_BYTES_MAX } from './zoo-behaviour.ts';
import { readServers } from './zoo-servers.ts';
import { readTls } from './zoo-tls.ts';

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
    ...['initLimit', 'syncLimit', 'electionAlg', 'peerType', 'leaderServes', 'syncEnabled'],
    ...['observerMasterPort', 'connectToLearnerMasterLimit', 'quorum.cnxn', 'localSessions'],
    ...['serverCnxnFactory', 'nio', 'commitProcessor', 'clientPortListenBacklog'],
    ...['closeSessionTxn', 'audit', 'extendedTypesEnabled', 'maxResponseCacheSize'],
    ...['admin.commandURL', 'metricsProvider', 'authProvider'],
  ].join('|')})`,
);

/** Reads `zoo.cfg`, with the `myid` file of its data directory when it lists servers. */
export function readZooCfg(path: string): ZooCfg {
  const file = new JavaProperties(path, readTextFile('--zoo-cfg', path), 'zookeeper.');
  const dataDir = directoryOf(file, 'dataDir');
  const servers = readServers(file, dataDir ?? '.');
  const tls = readTls(file);
  const options = {
    ...(dataDir !== undefined && { 'data-dir': join(dataDir, 'lockstep') }),
    ...servers.options,
    ...tls.options,
  };
  const enforcesQuota = file.systemFlag('enforceQuota', /^true$/i, 'true') === true;
  const seeds = new Map(enforcesQuota ? [[enforceQuota.name, true]] : []);
  const door = {
    ...doorOptions(file),
    ensemble: servers.ensemble,
    initialConfiguration: withoutSecrets(file),
  };
  const dataDirectories = [dataDir, directoryOf(file, 'dataLogDir')].filter(
    (one) => one !== undefined,
  );
  const notes = [...notesOn(file, options), ...servers.notes, ...tls.notes];
  const placeOf = (name: string): string => {
    const key = SOURCE_KEYS[name];
    return key === undefined ? (servers.own?.place ?? path) : file.placeOf(key);
  };
  const places = Object.fromEntries(Object.keys(options).map((name) => [name, placeOf(name)]));
  return { options, places, door, seeds, dataDirectories, notes };
}

/** The key behind each option that a bad value can reach; the others come from `server.N`. */
const SOURCE_KEYS: Readonly<Record<string, string>> = {
  'data-dir': 'dataDir',
  'listen-zookeeper': 'clientPortAddress',
  'listen-zookeeper-tls': 'secureClientPortAddress',
  'zookeeper-client-auth': 'ssl.clientAuth',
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

/** Features that Lockstep lacks, by the `key=value` that turns one on, and what happens instead. */
const LACKING: readonly (readonly [setting: RegExp, note: string])[] = [
  [/^(group|weight)\./, 'hierarchical quorums are not supported; a simple majority decides'],
  [/^oraclePath=/, 'an oracle is not supported; a simple majority decides'],
  [
    /^quorum\.auth\.enableSasl=true$/i,
    'SASL between servers is not supported; authenticate peers with --peer-cert-file',
  ],
  [
    /^client\.portUnification=true$/i,
    'one port for plain and TLS clients is not supported; TLS clients need secureClientPort',
  ],
  [
    /^authProvider\.[^=]*=(?!org\.apache\.zookeeper\.server\.auth\.(SASL|X509|Digest|IP))/,
    'custom authentication providers are not supported',
  ],
];

function notesOn(file: JavaProperties, options: ZooCfg['options']): string[] {
  const notes = file.warnings();
  if ((file.systemNumber('jute.maxbuffer') ?? 0) > FRAME_BYTES_MAX) {
    notes.push(`${file.placeOf('jute.maxbuffer')} is limited to ${FRAME_BYTES_MAX} bytes.`);
  }
  const unknown: string[] = [];
  const unread = file.keysNotAsked().map((key) => ({ key, meant: file.suggestionFor(key) }));
  for (const { key, meant } of unread) {
    const lacking = LACKING.find(([setting]) => setting.test(`${key}=${file.text(key)}`));
    if (lacking !== undefined) notes.push(`${file.placeOf(key)}: ${lacking[1]}.`);
    else if (MEANINGLESS.test(key)) continue;
    else if (meant === undefined) unknown.push(key);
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
