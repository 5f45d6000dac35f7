// One in-process member with all four protocols and an admin port. Time passes only on request.
import {
  ClusterMonitor,
  clientRoutes,
  clusterRoute,
  keyRoutes,
  LockMonitor,
  LockStream,
  LongHolds,
  leaseRoute,
  lockRoutes,
  Metrics,
  startAdmin,
  usageRoute,
} from '@lockstep/admin';
import { onTestFinished } from 'vitest';
import { bridgedMember } from '../../../test/support/bridged-member.ts';
import { ADAPTER_PORTS } from '../src/adapters/registration.ts';
import { ADAPTERS } from '../src/adapters/registry.ts';
import { lockstep, lockstepJson } from './run-command.ts';

/** `awaited` stands for the Redis locks that clients wait for outside a queue. */
export async function operatedMember(awaited: readonly string[] = []) {
  const member = await bridgedMember(4);
  const { replica, clock } = member;
  const adapters = ADAPTERS.map(({ adapter }) => adapter);
  const cluster = new ClusterMonitor({ replica, clock });
  const monitor = new LockMonitor(replica, adapters);
  cluster.clients!.follow(monitor);
  const longHolds = new LongHolds(monitor, (protocol) => (protocol === 'redis' ? awaited : []));
  cluster.addCheck(() => longHolds.tick());
  const routes = [
    clusterRoute(cluster),
    ...keyRoutes(replica, adapters),
    usageRoute(replica, adapters),
    leaseRoute(replica, adapters, monitor.identify),
    ...clientRoutes(replica, cluster.clients!, adapters),
    ...lockRoutes(monitor),
    new LockStream({ monitor, cluster }),
  ];
  const options = {
    replica,
    routes,
    version: '0',
    host: '127.0.0.1',
    port: 0,
    ports: ADAPTER_PORTS,
  };
  const parts = {
    metrics: new Metrics(replica),
    locks: (ms) => monitor.rows(ms),
    audit: cluster.audit,
  };
  const admin = await new Promise((resolve, reject) =>
    startAdmin({ ...options, ...parts }, (error, open) => (open ? resolve(open) : reject(error))),
  );
  onTestFinished(() => new Promise<void>((closed) => admin.close(closed)));
  await monitor.loaded();
  const address = `127.0.0.1:${admin.port}`;
  return {
    ...member,
    cluster,
    address,
    get: async (path: string) => (await fetch(`http://${address}/api/${path}`)).json(),
    run: (...words: string[]) => lockstep(...words, '--admin', address),
    json: (...words: string[]) => lockstepJson(...words, '--admin', address),
  };
}
