// The servers of a zoo.cfg, and this server's own addresses.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  type Ensemble,
  isWildcard,
  parseServer,
  parseServerId,
  type ServerLine,
} from '@lockstep/adapter-zookeeper';
import { LockstepError } from '@lockstep/model';
import { JavaProperties } from './java-properties.ts';
import { formatAddress } from './option-value.ts';
import type { OptionName } from './options.ts';
import { readTextFile } from './text-file.ts';
import { unreadKeys } from './zoo-keys.ts';

export type ZooOptions = Partial<Record<OptionName, string>>;

interface Server extends ServerLine {
  /** The member's name. */
  readonly name: string;
  /** File, line and key. */
  readonly origin: string;
}

export interface ZooServers {
  readonly ensemble: Ensemble;
  /** Undefined in a standalone server. */
  readonly own: Server | undefined;
  readonly options: ZooOptions;
  readonly notes: readonly string[];
  readonly mistakes: readonly string[];
}

/** Reads the `server.N` lines, also of the dynamic file, and the `myid` file in `dataDir`. */
export function readServers(file: JavaProperties, dataDir: string): ZooServers {
  const path = file.text('dynamicConfigFile');
  const dynamic =
    path === undefined
      ? []
      : [
          new JavaProperties(
            path,
            readTextFile(file.originOf('dynamicConfigFile'), path),
            'zookeeper.',
          ),
        ];
  const files = [file, ...dynamic];
  const servers = [...new Map(files.flatMap(serversIn).map((one) => [one.id, one])).values()];
  const standaloneEnabled = file.flag('standaloneEnabled') ?? true;
  const own = ownServer(file, servers, join(dataDir, 'myid'), standaloneEnabled);
  const listensEverywhere = file.flag('quorumListenOnAllIPs') === true;
  const options = {
    ...clientOptions(file, own),
    ...(own !== undefined && peerOptions(own, servers, listensEverywhere)),
  };
  const ensemble =
    own === undefined ? { servers: [], standaloneEnabled: true } : { servers, standaloneEnabled };
  const notes = [...files.flatMap(notesOnServers), ...dynamic.flatMap(notesOnDynamicFile)];
  const mistakes = dynamic.flatMap((one) =>
    unreadKeys(one).misspelt.map(
      ({ key, meant }) => `${one.originOf(key)} is ignored; did you mean ${meant}?`,
    ),
  );
  return { ensemble, own, options, notes, mistakes };
}

const serverKeys = (file: JavaProperties): string[] =>
  file.keys().filter((key) => key.startsWith('server.'));

function serversIn(file: JavaProperties): Server[] {
  return serverKeys(file).map((key) => {
    const number = key.slice('server.'.length);
    const id = parseServerId(number);
    if (id === undefined) throw file.refusal(key, "the id after 'server.' must be a whole number");
    const line = parseServer(id, file.text(key) ?? '');
    if (line === undefined) {
      throw file.refusal(key, 'accepts host:port:port[:participant|:observer][;[host:]port]');
    }
    // Leading zeros stay: data directories are bound to the name.
    return { ...line, name: `n${number.replace('+', '')}`, origin: file.originOf(key) };
  });
}

function ownServer(
  file: JavaProperties,
  servers: readonly Server[],
  path: string,
  standaloneEnabled: boolean,
): Server | undefined {
  // ZooKeeper runs a single server standalone, with or without a myid.
  const isStandalone = servers.length === 1 && standaloneEnabled;
  if (servers.length === 0 || (isStandalone && !existsSync(path))) return undefined;
  const text = readTextFile('myid', path).trim().split('\n')[0]!.trim();
  const own = servers.find(({ id }) => id === parseServerId(text));
  if (own !== undefined || isStandalone) return own;
  const why = `${file.path} lists the servers ${servers.map(({ id }) => id).join(', ')}`;
  throw new LockstepError('INVALID_OPTION', path, `'${text}'`, why);
}

function peerOptions(own: Server, servers: readonly Server[], everywhere: boolean): ZooOptions {
  const entry = ({ name, peer, observer }: Server): string =>
    `${name}=${formatAddress(peer)}:${observer ? 'observer' : 'participant'}`;
  const { host, port } = own.peer;
  const anyHost = host.includes(':') ? '::' : '0.0.0.0';
  return {
    name: own.name,
    'listen-peer': formatAddress({ host: everywhere ? anyHost : host, port }),
    'initial-cluster': servers.map(entry).join(','),
  };
}

/** The address of `clientPort` or `secureClientPort`. The host defaults to all interfaces. */
export function listenAddress(
  file: JavaProperties,
  key: 'clientPort' | 'secureClientPort',
): ServerLine['client'] {
  const port = file.port(key);
  const host = file.text(`${key}Address`)?.replace(/^\[(.*)\]$/, '$1') ?? '0.0.0.0';
  return port === undefined ? undefined : { host: host || 'localhost', port };
}

function clientOptions(file: JavaProperties, own: Server | undefined): ZooOptions {
  const fixed = listenAddress(file, 'clientPort');
  const listed = own?.client;
  const port = fixed?.port ?? listed?.port;
  if (port === undefined) {
    return file.port('secureClientPort') === undefined ? {} : { 'listen-zookeeper': 'none' };
  }
  // A specific host takes precedence over every interface, wherever it is given.
  const given = fixed ?? { host: file.text('clientPortAddress') ?? '0.0.0.0', port };
  const { host } = listed !== undefined && isWildcard(given) ? listed : given;
  return {
    'listen-zookeeper': formatAddress({ host, port }),
    ...(own !== undefined && { 'advertise-zookeeper': formatAddress({ ...own.peer, port }) }),
  };
}

function notesOnServers(file: JavaProperties): string[] {
  return serverKeys(file)
    .filter((key) => /\|./.test(file.text(key) ?? ''))
    .map((key) => `${file.originOf(key)}: only the first address is used.`);
}

function notesOnDynamicFile(file: JavaProperties): string[] {
  const others = file.keysNotAsked().filter((key) => key !== 'version');
  if (others.length === 0) return [];
  const lacking = 'only server.N is read here, and hierarchical quorums are not supported';
  return [`${file.path}: these keys have no effect: ${others.join(', ')}; ${lacking}.`];
}
