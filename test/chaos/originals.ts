// The products whose protocols Lockstep speaks, as clusters of three.

import assert from 'node:assert';
import { jars } from '../interop/drivers/runners.ts';
import { ETCD_NEWEST } from '../interop/etcd-targets.ts';
import { JVM_FLAGS } from '../support/java.ts';
import * as original from '../support/originals.ts';
import { askOnce } from '../support/redis.ts';
import { until } from '../support/until.ts';
import { SocketClient } from '../support/zookeeper.ts';
import { NODES } from './nodes.ts';
import { PROXY, type Product, portForEach } from './original-nodes.ts';

async function get(port: number, path: string, init: RequestInit = {}): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, init);
  const text = await response.text();
  assert(response.ok, text);
  return text;
}

async function etcd(): Promise<Product> {
  assert(ETCD_NEWEST, 'etcd is not installed; run .ci/install-clients');
  const [client, peer] = [await portForEach(), await portForEach()];
  const status = async (node: number) =>
    JSON.parse(await get(client[node]!, '/v3/maintenance/status', { method: 'POST' }));
  return {
    ports: { etcd: client },
    proxied: [peer],
    launches: (node) => [
      original.etcd({
        program: ETCD_NEWEST!,
        client: `http://127.0.0.1:${client[node]}`,
        peer: `http://127.0.0.1:${peer[node]}`,
        peers: peer.map((port) => `http://${PROXY}:${port}`),
        node,
      }),
    ],
    async leads(node) {
      await get(client[node]!, '/health');
      const { header, leader } = await status(node);
      return header.member_id === leader;
    },
    async transfer(from, to) {
      const body = JSON.stringify({ targetID: (await status(to)).header.member_id });
      await get(client[from]!, '/v3/maintenance/transfer-leadership', { method: 'POST', body });
    },
  };
}

async function zookeeper(): Promise<Product> {
  const [client, peer, election] = [await portForEach(), await portForEach(), await portForEach()];
  return {
    ports: { zookeeper: client },
    proxied: [peer, election],
    launches(node) {
      const servers = NODES.map(
        (i) => `server.${i + 1}=${i === node ? '127.0.0.1' : PROXY}:${peer[i]}:${election[i]}`,
      );
      const lines = ['tickTime=2000', 'initLimit=10', 'syncLimit=5', ...servers];
      const jvm = [...JVM_FLAGS, '-Xmx256m', '-Djava.net.preferIPv4Stack=true'];
      const classPath = jars('zookeeper-java/lib');
      return [original.zookeeper({ classPath, jvm, port: client[node]!, id: node + 1, lines })];
    },
    async leads(node) {
      const status = await SocketClient.word(`127.0.0.1:${client[node]}`, 'srvr');
      assert.match(status, /Mode: /);
      return status.includes('Mode: leader');
    },
  };
}

const info = async (port: number, section: string): Promise<string> =>
  String(await askOnce(port, 'INFO', section));

/** Each node is a server and a Sentinel. */
async function sentinels(): Promise<Product> {
  const [server, sentinel] = [await portForEach(), await portForEach()];
  const sources = NODES.map((node) => `127.0.1.${node + 1}`);
  return {
    sources,
    ports: { sentinel },
    proxied: [server, sentinel],
    launches: (node) => [
      original.redis({
        port: server[node]!,
        lines: [
          ...[`bind-source-addr ${sources[node]}`, `replica-announce-ip ${PROXY}`],
          ...['appendonly yes', 'appendfsync always', 'repl-diskless-sync-delay 0'],
          node === 0 ? '' : `replicaof ${PROXY} ${server[0]}`,
        ],
      }),
      original.redis({
        port: sentinel[node]!,
        lines: [
          ...[`bind-source-addr ${sources[node]}`, `sentinel announce-ip ${PROXY}`],
          `sentinel monitor mymaster ${PROXY} ${server[0]} 2`,
          // With the default of 30 s, no fault would be long enough for a failover.
          'sentinel down-after-milliseconds mymaster 2000',
          'sentinel failover-timeout mymaster 10000',
        ],
      }),
    ],
    async leads(node) {
      const view = await info(sentinel[node]!, 'sentinel');
      assert.match(view, /status=ok.*slaves=2,sentinels=3/);
      const isNamed = view.includes(`:${server[node]},`);
      const expected = isNamed ? /role:master/ : /master_link_status:up/;
      assert.match(await info(server[node]!, 'replication'), expected);
      return isNamed;
    },
  };
}

/** For clients that know one address: no Sentinel runs, so the first node stays the master. */
async function redis(): Promise<Product> {
  const product = await sentinels();
  const server = product.proxied[0]!;
  return {
    ...product,
    ports: { redis: [server[0]!] },
    launches: (node) => product.launches(node).slice(0, 1),
    async leads(node) {
      const expected = node === 0 ? /role:master/ : /master_link_status:up/;
      assert.match(await info(server[node]!, 'replication'), expected);
      return node === 0;
    },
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
export async function sentinelsAndCluster(): Promise<Product> {
  const set = await sentinels();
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
  return {
    ...set,
    ports: { ...set.ports, redis: set.proxied[0]!, cluster: masters.ports },
    proxied: [...set.proxied, masters.ports, masters.bus, replicas.ports, replicas.bus],
    launches: (node) => [
      ...set.launches(node),
      inCluster(node, masters),
      inCluster(node, replicas),
    ],
    form: () => formCluster(masters.ports, replicas.ports, masters.bus[0]!),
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

/** Raft and forwarded requests pass the proxy; gossip does not. */
async function consul(): Promise<Product> {
  const [http, server, gossip] = [await portForEach(), await portForEach(), await portForEach()];
  return {
    ports: { consul: http },
    proxied: [server],
    launches(node) {
      const ports = { http: http[node]!, server: server[node]!, serf_lan: gossip[node]! };
      const settings = {
        bootstrap_expect: 3,
        advertise_addr: PROXY,
        serf_lan: PROXY,
        retry_join: gossip.filter((_, i) => i !== node).map((port) => `${PROXY}:${port}`),
        retry_interval: '1s',
        // A killed server comes back, so it stays a voter.
        autopilot: { cleanup_dead_servers: false },
      };
      return [original.consul(`n${node}`, ports, settings)];
    },
    async leads(node) {
      await get(http[node]!, '/v1/catalog/nodes?consistent');
      return (await get(http[node]!, '/v1/status/leader')).includes(`:${server[node]}`);
    },
  };
}

export const ORIGINALS: ReadonlyMap<string, () => Promise<Product>> = new Map(
  Object.entries({
    etcd,
    zookeeper,
    consul,
    redis,
    sentinel: sentinels,
    'redis-cluster': sentinelsAndCluster,
  }),
);
