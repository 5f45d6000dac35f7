import {
  type ClientAuth,
  Distribution,
  ReplicationMeasures,
  zookeeperAdapter,
} from '@lockstep/adapter-zookeeper';
import { parseDuration } from '../settings/option-value.ts';
import { secureAddress } from '../settings/security.ts';
import type { Settings } from '../settings/settings.ts';
import { type Port, plainAddress, portOf, publishedPortOf } from './port.ts';
import type { PreparedAdapter, StartContext } from './registration.ts';
import { ADAPTER_PORTS, openWith, type Registration } from './registration.ts';
import { importRoutes } from './zookeeper-import.ts';

export const zookeeper: Registration = {
  adapter: zookeeperAdapter,
  ports: (settings) => [publishedPortOf(settings, 'zookeeper'), securePort(settings)],
  requiresAuthentication: (_settings, _state, zoo) =>
    zoo?.door.authentication?.requiredSchemes !== undefined,
  routes: ({ replica }) => importRoutes(replica),
  prepare,
};

function securePort(settings: Settings): Port {
  const port = portOf(settings, 'zookeeper-tls');
  const isNeeded = settings['zookeeper-client-auth'] === 'need';
  return isNeeded ? port : { ...port, requiresCertificate: false };
}

/** ZooKeeper's monitoring commands report on the member, so measuring starts before it does. */
function prepare({ instruments, meter, zoo }: StartContext): PreparedAdapter {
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
        ...zoo?.door,
        ...ADAPTER_PORTS,
        replica,
        isProtected,
        audit,
        meter,
        address,
        secure,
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
