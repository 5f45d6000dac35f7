import {
  type AuthenticationOptions,
  type ClientAuth,
  Distribution,
  ReplicationMeasures,
  zookeeperAdapter,
} from '@lockstep/adapter-zookeeper';
import { RefusalLog } from '@lockstep/listener';
import { readJaasUsers } from '../settings/jaas.ts';
import { parseDuration } from '../settings/option-value.ts';
import { followFiles } from '../settings/secret-file.ts';
import { isTlsOnly, secureAddress } from '../settings/security.ts';
import type { Settings } from '../settings/settings.ts';
import { type Port, plainAddress, publishedPortOf, tlsPortOf } from './port.ts';
import type { PreparedAdapter, StartContext } from './registration.ts';
import { ADAPTER_PORTS, openWith, type Registration } from './registration.ts';
import { importRoutes } from './zookeeper-import.ts';

export const zookeeper: Registration = {
  adapter: zookeeperAdapter,
  ports: (settings) => [publishedPortOf(settings, 'zookeeper'), securePort(settings)],
  requiresAuthentication: (_settings, _state, zoo) =>
    zoo?.server.authentication?.requiredSchemes !== undefined,
  routes: ({ replica }) => importRoutes(replica),
  prepare,
};

function securePort(settings: Settings): Port {
  const port = tlsPortOf(settings, 'zookeeper');
  const isNeeded = settings['zookeeper-client-auth'] === 'need';
  return isNeeded ? port : { ...port, requiresCertificate: false };
}

function authenticationOf({ settings, zoo, log }: StartContext): AuthenticationOptions {
  const warn = (text: string): void => log.warn(text);
  const failures = new RefusalLog(warn, () => performance.now());
  const options = {
    ...zoo?.server.authentication,
    onFailure: (text: string) => failures.add(text),
  };
  const [flag, path] = ['--zookeeper-jaas-file', settings['zookeeper-jaas-file']];
  if (path === '') return options;
  const users = followFiles(
    {
      name: `the JAAS file ${path}`,
      files: [path],
      read: () => readJaasUsers(flag, path, zoo?.jaasRules ?? {}, warn),
      describe: ({ size }) => (size === 1 ? '1 user' : `${size} users`),
    },
    log,
  );
  return {
    ...options,
    get saslUsers() {
      return users.value;
    },
  };
}

/** ZooKeeper's monitoring commands cover the member's start, so measuring begins before it. */
function prepare(start: StartContext): PreparedAdapter {
  const { instruments, meter, zoo } = start;
  const authentication = authenticationOf(start);
  const logSyncs = new Distribution();
  instruments.onLogSync = (seconds) => logSyncs.add(Math.round(seconds * 1000));
  const imageWrites = new Distribution();
  instruments.onImageCommit = (seconds) => imageWrites.add(Math.round(seconds * 1000));
  const replication = new ReplicationMeasures();
  return {
    observer: replication,
    async open({ settings, security, replica, metrics, loadMs, isProtected, audit }) {
      const address = plainAddress(settings['listen-zookeeper']);
      const secure = secureAddress(settings, 'listen-zookeeper-tls', security);
      if (address === undefined && secure === undefined) return undefined;
      const loads = new Distribution();
      loads.add(Math.round(loadMs));
      return openWith(zookeeperAdapter, {
        ...zoo?.server,
        ...ADAPTER_PORTS,
        authentication,
        replica,
        isProtected,
        audit,
        meter,
        address,
        secure,
        adminCredentials: isTlsOnly(settings) ? security.clients : undefined,
        clientAuth: settings['zookeeper-client-auth'] as ClientAuth,
        electionTimeoutMs: parseDuration(settings['election-timeout']) ?? 1000,
        dataDirectory: settings['data-dir'],
        logSyncs,
        imageWrites,
        loads,
        replication,
        framesOf: (peer) => instruments.framesOf(peer),
        memberMetrics: () => metrics.text(),
      });
    },
  };
}
