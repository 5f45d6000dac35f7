import { isDeepStrictEqual } from 'node:util';
import {
  type AuthenticationOptions,
  type ClientAuth,
  childrenIndex,
  Distribution,
  ReplicationMeasures,
  zookeeperAdapter,
} from '@lockstep/adapter-zookeeper';
import type { Alarm } from '@lockstep/admin/api';
import { RefusalLog } from '@lockstep/listener';
import { fromByteString, LockstepError, printable, utf8Text } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import { type JaasLogins, readJaasLogins } from '../settings/jaas.ts';
import { parseDuration } from '../settings/option-value.ts';
import { followFiles } from '../settings/secret-file.ts';
import { isTlsOnly, secureAddress } from '../settings/security.ts';
import type { Settings } from '../settings/settings.ts';
import { WITHOUT_ZOO_CFG } from '../settings/zoo-kerberos.ts';
import { zookeeperWordsOf } from '../settings/zookeeper-words.ts';
import { withHosts } from './host-names.ts';
import { Kerberos } from './kerberos/kerberos.ts';
import { type Port, plainAddress, publishedPortOf, tlsPortOf } from './port.ts';
import type { PreparedAdapter, StartContext } from './registration.ts';
import { ADAPTER_PORTS, openWith, type Registration } from './registration.ts';
import { importRoutes } from './zookeeper-import.ts';

export const zookeeper: Registration = {
  adapter: zookeeperAdapter,
  ports: (settings) => [publishedPortOf(settings, 'zookeeper'), securePort(settings)],
  requiresAuthentication: (_settings, _state, zoo) =>
    zoo?.server.authentication?.requiredSchemes !== undefined,
  hasAcls: (state, zoo) =>
    zoo?.server.authentication?.everybodyIsSuper !== true && childrenIndex(state).hasAcls,
  routes: ({ replica }) => importRoutes(replica),
  prepare,
};

function securePort(settings: Settings): Port {
  const port = tlsPortOf(settings, 'zookeeper');
  const isNeeded = settings['zookeeper-client-auth'] === 'need';
  return isNeeded ? port : { ...port, requiresCertificate: false };
}

interface Authentication {
  readonly options: AuthenticationOptions;
  readonly kerberos?: Kerberos;
}

function authenticationOf({ settings, zoo, log }: StartContext): Authentication {
  const warn = (text: string): void => log.warn(text);
  const failures = new RefusalLog(warn, () => performance.now());
  const options = {
    ...zoo?.server.authentication,
    onFailure: (text: string) => failures.add(text),
  };
  const [flag, path] = ['--zookeeper-jaas-file', settings['zookeeper-jaas-file']];
  if (path === '') return { options };
  let first: JaasLogins | undefined;
  const read = (): JaasLogins => {
    const logins = readJaasLogins(flag, path, zoo?.jaasRules ?? {}, warn);
    first ??= logins;
    if (isDeepStrictEqual(logins.kerberos, first.kerberos)) return logins;
    const why = 'its Kerberos settings have changed, which takes effect after a restart';
    throw new LockstepError('INVALID_OPTION', flag, `'${path}'`, why);
  };
  const logins = followFiles(
    {
      name: `the JAAS file ${path}`,
      files: [path],
      read,
      describe: ({ users: { size } }) => (size === 1 ? '1 user' : `${size} users`),
    },
    log,
  );
  const { users, kerberos: login } = logins.latest;
  const keys = zoo?.kerberos ?? WITHOUT_ZOO_CFG;
  if (login !== undefined) {
    const kerberos = new Kerberos(login, keys.settings(), path);
    for (const text of keys.doubts) warn(text);
    const newSaslExchange = () => kerberos.newExchange();
    return { options: { ...options, saslUsers: users, newSaslExchange }, kerberos };
  }
  for (const text of keys.unused) warn(text);
  return {
    options: {
      ...options,
      get saslUsers() {
        return logins.value.users;
      },
    },
  };
}

/** ZooKeeper's monitoring commands cover the member's start, so measuring begins before it. */
function prepare(start: StartContext): PreparedAdapter {
  const { instruments, meter, zoo } = start;
  const { options: authentication, kerberos } = authenticationOf(start);
  const logSyncs = new Distribution();
  instruments.onLogSync = (seconds) => logSyncs.add(Math.round(seconds * 1000));
  const checkpointWrites = new Distribution();
  instruments.onCheckpointCommit = (seconds) => checkpointWrites.add(Math.round(seconds * 1000));
  const replication = new ReplicationMeasures();
  return {
    observer: replication,
    startBackground({ replica, monitor }) {
      monitor.addCheck(() => sequenceAlarms(replica.state));
      return { close: (done) => done() };
    },
    async open({ settings, security, replica, metrics, loadMs, isProtected, audit, startGate }) {
      const address = plainAddress(settings['listen-zookeeper']);
      const secure = secureAddress(settings, 'listen-zookeeper-tls', security);
      if (address === undefined && secure === undefined) return undefined;
      kerberos?.start();
      const loads = new Distribution();
      loads.add(Math.round(loadMs));
      return openWith(zookeeperAdapter, {
        ...zoo?.server,
        ...ADAPTER_PORTS,
        words: zookeeperWordsOf(settings, zoo),
        authentication,
        replica,
        isProtected,
        audit,
        meter,
        startGate,
        address,
        secure,
        adminAddresses: await withHosts(zoo?.server.adminAddresses ?? [], settings),
        adminCredentials: isTlsOnly(settings) ? security.clients : undefined,
        clientAuth: settings['zookeeper-client-auth'] as ClientAuth,
        electionTimeoutMs: parseDuration(settings['election-timeout']) ?? 1000,
        dataDirectory: settings['data-dir'],
        logSyncs,
        checkpointWrites,
        loads,
        replication,
        framesOf: (peer) => instruments.framesOf(peer),
        memberMetrics: () => metrics.text(),
      });
    },
  };
}

/** Names the znode that is closest to the end of its sequence numbers. */
export function sequenceAlarms(state: StateView): Alarm[] {
  const [worst, ...others] = [...childrenIndex(state).numbersUsed].sort((x, y) => y[1] - x[1]);
  if (worst === undefined) return [];
  const [path, used] = worst;
  const name = printable(utf8Text(fromByteString(path)).slice(0, 200));
  return [
    {
      id: 'sequence-numbers',
      level: used < 1 ? 'warning' : 'error',
      reason:
        `The znode ${name} has used ${Math.floor(100 * used)}% of its sequence numbers. ` +
        'Locks, elections and queues under it stop working at 100%.' +
        (others.length > 0 ? ` Other znodes above 50%: ${others.length}.` : ''),
      remedy:
        'When the znode has no children, delete it and create it again with its data and ACL. ' +
        'Its numbers then start at 0.',
      command: 'lockstep locks',
    },
  ];
}
