import { listEtcdLocks, startEtcdDoor } from '@lockstep/adapter-etcd';
import { listRedisLocks, REDLOCK_INSTANCES_MAX, startRedisDoor } from '@lockstep/adapter-redis';
import { listZookeeperLocks, startZookeeperDoor } from '@lockstep/adapter-zookeeper';
import { type Metrics, startAdmin } from '@lockstep/admin';
import { LockstepError } from '@lockstep/model';
import type { MemberReplica } from '@lockstep/replica';
import type { LockRow } from '@lockstep/state-machine';
import type { Logger } from 'pino';
import { isUnspecified } from '../member/formation.ts';
import { doorScheduler, nodeClock, nodeRandom } from '../member/node-ports.ts';
import type { Door } from '../member/shutdown.ts';
import {
  addressesOf,
  formatAddress,
  isSocket,
  parseAddress,
  parseDuration,
} from '../settings/option-value.ts';
import { placesOf, type Security, secureAddress, speaksTls } from '../settings/security.ts';
import type { Settings } from '../settings/settings.ts';
import type { ZooCfg } from '../settings/zoo-cfg.ts';
import { VERSION } from '../version.ts';
import { etcdAuthOf, wantsLogins } from './etcd-auth.ts';

/** Everything that a door may be opened with. */
interface Surroundings {
  readonly settings: Settings;
  readonly security: Security;
  readonly replica: MemberReplica;
  readonly metrics: Metrics;
  readonly log: Logger;
  /** What only zoo.cfg can set. */
  readonly zookeeper: ZooCfg['door'];
}

type Opened = (error: Error | undefined, door?: Door) => void;

const PORTS = { clock: nodeClock, random: nodeRandom, scheduler: doorScheduler };

/** Opens a member's doors, one after the other; those that are closed are left out. */
export async function openDoors(
  settings: Settings,
  security: Security,
  replica: MemberReplica,
  metrics: Metrics,
  log: Logger,
  zookeeper: ZooCfg['door'],
): Promise<Door[]> {
  const surroundings = { settings, security, replica, metrics, log, zookeeper };
  const open: Door[] = [];
  for (const start of [openEtcd, openZookeeper, openRedis, openAdmin]) {
    const door = await new Promise<Door | undefined>((resolve, reject) =>
      start(surroundings, (error, opened) => (error ? reject(error) : resolve(opened))),
    );
    if (door !== undefined) open.push(door);
  }
  return open;
}

function openEtcd({ settings, security, replica, metrics }: Surroundings, done: Opened): void {
  const [first, ...others] = placesOf(settings, 'listen-etcd', security);
  if (first === undefined) {
    done(undefined);
    return;
  }
  const auth = etcdAuthOf(settings);
  startEtcdDoor(
    {
      ...{ replica, ports: PORTS, ...first, others, jwt: auth.jwt },
      metricsAddresses: placesOf(settings, 'listen-metrics', security),
      settings: {
        ...auth.settings,
        electionTimeoutMs: parseDuration(settings['election-timeout']) ?? 1000,
        peerScheme: security.peers === undefined ? 'http' : 'https',
        requestBytesMax: Number(settings['max-request-bytes']),
        timesCalls: settings.metrics === 'extensive',
        corsOrigins: settings.cors.split(','),
        hosts: settings['host-whitelist'].split(','),
        txnOperationsMax: Number(settings['max-txn-ops']),
        watchProgressIntervalMs: parseDuration(settings['watch-progress-notify-interval'])!,
      },
      metrics: (answer) =>
        void metrics.text().then(
          (text) => answer(undefined, text),
          (error: Error) => answer(error, ''),
        ),
    },
    done,
  );
}

function openZookeeper(surroundings: Surroundings, done: Opened): void {
  const { settings, security, replica, metrics, zookeeper } = surroundings;
  const address = plainAddress(settings['listen-zookeeper']);
  const secure = secureAddress(settings, 'listen-zookeeper-tls', security);
  if (address === undefined && secure === undefined) {
    done(undefined);
    return;
  }
  const electionTimeoutMs = parseDuration(settings['election-timeout']) ?? 1000;
  const dataDirectory = settings['data-dir'];
  const own = { replica, address, secure, ...PORTS, electionTimeoutMs, dataDirectory };
  const memberMetrics = (): Promise<string> => metrics.text();
  startZookeeperDoor({ ...zookeeper, ...own, memberMetrics }, done);
}

/** Levels of redis.log. */
const SCRIPT_LOG_LEVELS = ['debug', 'debug', 'info', 'warn'] as const;

function openRedis({ settings, security, replica, log }: Surroundings, done: Opened): void {
  const places = {
    address: plainAddress(settings['listen-redis']),
    secure: secureAddress(settings, 'listen-redis-tls', security),
    sentinelAddress: plainAddress(settings['listen-redis-sentinel']),
    clusterAddress: plainAddress(settings['listen-redis-cluster']),
  };
  const instances = redlockAddresses(settings['listen-redis-redlock']);
  if (instances.length === 0 && Object.values(places).every((place) => place === undefined)) {
    done(undefined);
    return;
  }
  startRedisDoor(
    {
      ...{ replica, ...places, redlockAddresses: instances, ...PORTS },
      sentinelName: settings['redis-sentinel-name'],
      log: (level, text) => log[SCRIPT_LOG_LEVELS[level] ?? 'info'](`redis: ${text}`),
      requirepass: settings['redis-password'],
    },
    done,
  );
}

function openAdmin({ settings, security, replica, metrics }: Surroundings, done: Opened): void {
  const [place] = placesOf(settings, 'listen-admin', security);
  if (place === undefined) {
    done(undefined);
    return;
  }
  const { host, port } = parseAddress(place.address)!;
  const locks = (clusterMs: number): LockRow[] => listLocks(replica, clusterMs);
  const { credentials } = place;
  const known = [
    ...addressesOf(settings['listen-admin']),
    ...addressesOf(settings['advertise-admin']),
  ];
  const names = known.map((text) => parseAddress(text)!.host);
  const options = { replica, version: VERSION, host, port, credentials, names, ports: PORTS };
  const peersSecured = security.peers !== undefined;
  const isOpen = settings['open-admin'] === 'true';
  const guarded = (): boolean => !isOpen && wantsLogins(settings, replica.state);
  startAdmin({ ...options, peersSecured, metrics, locks, guarded }, done);
}

function redlockAddresses(text: string): string[] {
  const addresses = addressesOf(text);
  if (addresses.length <= REDLOCK_INSTANCES_MAX) return addresses;
  const why = `accepts ${REDLOCK_INSTANCES_MAX} addresses at most`;
  throw new LockstepError('INVALID_OPTION', '--listen-redis-redlock', `'${text}'`, why);
}

function plainAddress(text: string): string | undefined {
  const address = parseAddress(text);
  return address && formatAddress(address);
}

/** Locks of all doors in one list, by name. */
function listLocks(replica: MemberReplica, clusterMs: number): LockRow[] {
  const { state } = replica;
  const rows = [
    ...listEtcdLocks(state),
    ...listZookeeperLocks(state),
    ...listRedisLocks(state, { clusterMs }),
  ];
  return rows.sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
}

const PUBLISHED = [
  ...(['etcd', 'zookeeper', 'redis', 'admin'] as const),
  ...(['redis-sentinel', 'redis-cluster'] as const),
] as const;

/** What other members and clients are told: the advertised address, or a usable listener's. */
export function publishedAddresses(settings: Settings): Record<string, string> {
  const addresses: Record<string, string> = {};
  for (const door of PUBLISHED) {
    const listened = addressesOf(settings[`listen-${door}`]);
    if (listened.length === 0) continue;
    const advertised = addressesOf(settings[`advertise-${door}`]);
    // A socket is of no use to other machines: it is told only to whoever wants nothing else told.
    if (advertised.length > 0 && advertised.every(isSocket)) {
      addresses[door] = advertised[0]!;
      continue;
    }
    const given = [...advertised, ...listened.filter(isElsewhere), ...listened];
    const text = given.find((one) => !isSocket(one) && !isUnspecified(one));
    const address = text === undefined ? undefined : parseAddress(text);
    if (text === undefined || address === undefined) continue;
    const secure =
      (door === 'etcd' || door === 'admin') && speaksTls(settings, `listen-${door}`, text);
    addresses[door] = `${secure ? 'https://' : ''}${formatAddress(address)}`;
  }
  return addresses;
}

/** An address of use to other machines, of a listener that has several. */
const isElsewhere = (text: string): boolean =>
  !isUnspecified(text) && !/^(localhost|127\..*|::1)$/.test(parseAddress(text)?.host ?? '');
