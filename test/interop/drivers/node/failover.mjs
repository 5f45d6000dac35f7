// Sentinel and Cluster clients with default settings. ../../failover/libraries.ts describes the calls.
import { Cluster, Redis } from 'ioredis';
import { createCluster, createSentinel } from 'redis';

const name = 'mymaster';
const nodesOf = (addresses) =>
  addresses.split(',').map((address) => {
    const [host, port] = address.split(':');
    return { host, port: Number(port) };
  });

function ioredis(way, addresses, settings = {}) {
  const nodes = nodesOf(addresses);
  const role = way === 'replica' ? 'slave' : 'master';
  const client =
    way === 'cluster'
      ? new Cluster(nodes)
      : new Redis({ sentinels: nodes, name, role, ...settings });
  client.on('error', () => {});
  return {
    lock: (key) => client.set(key, 'owner', 'PX', 60_000, 'NX'),
    read: (key) => client.get(key),
    uses: (port) => client.ping().then(() => client.stream.remotePort === Number(port)),
    close: () => client.disconnect(),
  };
}

async function nodeRedis(way, addresses) {
  const nodes = nodesOf(addresses);
  const replicaPoolSize = way === 'replica' ? 1 : 0;
  const client =
    way === 'cluster'
      ? createCluster({ rootNodes: nodes.map((socket) => ({ socket })) })
      : createSentinel({ name, sentinelRootNodes: nodes, replicaPoolSize });
  await client.on('error', () => {}).connect();
  return {
    lock: (key) => client.set(key, 'owner', { NX: true, PX: 60_000 }),
    read: (key) => client.get(key),
    close: () => client.destroy(),
  };
}

// One library's background failure must not end the other clients.
process.on('unhandledRejection', (error) => console.error(error));

export const RECIPES = {
  ioredis,
  'ioredis-socketTimeout': (way, addresses) =>
    ioredis(way, addresses, { socketTimeout: 3000, sentinelCommandTimeout: 3000 }),
  'node-redis': nodeRedis,
};
