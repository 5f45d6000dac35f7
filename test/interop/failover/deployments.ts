// Lockstep and Redis as three nodes, each with a Sentinel port and a Cluster port.
import assert from 'node:assert';
import { SINCE } from '@lockstep/model';
import { type Fault, FaultyCluster } from '../../support/faulty-cluster.ts';
import * as original from '../../support/originals.ts';
import { askOnce } from '../../support/redis.ts';
import { setOption } from '../../support/set-option.ts';
import { transferLeader } from '../../support/transfer-leader.ts';
import { until } from '../../support/until.ts';
import { NODES, Nodes, PROXY, portForEach } from '../holders/nodes.ts';
import { ORIGINALS } from '../holders/originals.ts';

/** Node 0 starts as the master in both modes. */
export interface Deployment {
  readonly ports: Readonly<Record<'sentinel' | 'cluster', readonly number[]>>;
  /** The port under which Sentinel names node 1 as a replica. */
  readonly replicaPort: number;
  inject(fault: Fault, node: number): Promise<void>;
  /** Cuts only the connection between nodes 0 and 1. On Lockstep, node 1 first becomes the leader. */
  cutLink(): Promise<void>;
  /** Starts a node that was killed, without waiting for it. */
  start(node: number): void;
  heal(): Promise<void>;
  stop(): Promise<void>;
}

export async function deployLockstep(main?: string): Promise<Deployment> {
  const faulty = await FaultyCluster.start(main);
  const leader = await faulty.cluster.leader();
  if ((await leader.status())!.self.featureLevel >= SINCE.redisSentinelReplicas)
    await setOption(faulty.cluster, 'redis-sentinel-replicas', true);
  const members = [leader, ...faulty.others(leader)];
  return {
    ports: {
      sentinel: members.map((member) => faulty.sentinelPort(member)),
      cluster: members.map((member) => faulty.clusterPort(member)),
    },
    replicaPort: faulty.sentinelPort(members[1]!),
    inject: (fault, node) => faulty.inject(fault, members[node]!),
    async cutLink() {
      await transferLeader(faulty.cluster, members[1]!);
      faulty.cutLink(leader, members[1]!);
    },
    start: (node) => members[node]!.start(),
    heal: () => faulty.heal(),
    stop: () => faulty.stop(),
  };
}

/** The key of every test lies in the first range. */
const SLOT_RANGES = [
  [0, 16_381],
  [16_382, 16_382],
  [16_383, 16_383],
] as const;

/**
 * A Redis Cluster needs three masters for a failover. So beside its server and Sentinel, each node
 * has one of those, and the replica of the previous node's. Both modes fail over after 2 s.
 */
export async function deployRedis(): Promise<Deployment> {
  const set = await ORIGINALS.get('redis')!();
  const masters = { ports: await portForEach(), bus: await portForEach() };
  const replicas = { ports: await portForEach(), bus: await portForEach() };
  const inCluster = (node: number, { ports, bus }: typeof masters) =>
    original.redis({
      port: ports[node]!,
      lines: [
        ...['cluster-enabled yes', 'cluster-node-timeout 2000', `cluster-port ${bus[node]}`],
        ...[`bind-source-addr ${set.sources![node]}`, `cluster-announce-ip ${PROXY}`],
        ...['repl-diskless-sync-delay 0', 'repl-ping-replica-period 1'],
      ],
    });
  const nodes = await Nodes.start({
    ...set,
    proxied: [...set.proxied, masters.ports, masters.bus, replicas.ports, replicas.bus],
    launches: (node) => [
      ...set.launches(node),
      inCluster(node, masters),
      inCluster(node, replicas),
    ],
  });
  await formCluster(masters.ports, replicas.ports, masters.bus[0]!).catch(async (error) => {
    await nodes.stop();
    throw error;
  });
  return {
    ports: { sentinel: nodes.ports.sentinel!, cluster: masters.ports },
    replicaPort: set.proxied[0]![1]!,
    inject: (fault, node) => nodes.inject(fault, node),
    cutLink: async () => nodes.cutLink(0, 1),
    start: (node) => nodes.resume(node),
    heal: () => nodes.heal(),
    stop: () => nodes.stop(),
  };
}

async function formCluster(masters: number[], replicas: number[], firstBus: number): Promise<void> {
  const all = [...masters, ...replicas];
  for (const node of NODES) {
    const range = SLOT_RANGES[node]!;
    assert.equal(await askOnce(masters[node]!, 'CLUSTER', 'ADDSLOTSRANGE', ...range), 'OK');
  }
  for (const port of all.slice(1))
    await askOnce(port, 'CLUSTER', 'MEET', PROXY, masters[0]!, firstBus);
  for (const node of NODES) {
    const id = String(await askOnce(masters[node]!, 'CLUSTER', 'MYID'));
    const replica = replicas[(node + 1) % NODES.length]!;
    await until(async () => (await askOnce(replica, 'CLUSTER', 'REPLICATE', id)) === 'OK', 60_000);
  }
  for (const port of all) {
    await until(async () => {
      const map = String(await askOnce(port, 'CLUSTER', 'SLOTS'));
      const info = String(await askOnce(port, 'CLUSTER', 'INFO'));
      return info.includes('cluster_state:ok') && all.every((each) => map.includes(`,${each},`));
    }, 60_000);
  }
}
