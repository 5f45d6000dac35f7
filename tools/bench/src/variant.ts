// Compares this build with a variant: another build, or other flags. Both clusters stay up and take
// short turns, so that a machine whose speed drifts affects both alike.
import { parseArgs } from 'node:util';
import { EtcdConnections } from './etcd-client.ts';
import { etcdLockClient, grantLeases } from './etcd-streams.ts';
import { drive, type LoadClient, type LoadResult } from './load.ts';
import { type LockstepServers, startLockstep } from './processes.ts';
import { loadReleaseScript, redisLockClient } from './redis-client.ts';
import { zookeeperClient } from './zookeeper-loads.ts';

const CLIENTS = 100;
const TURNS = 11;
const SETTLE_MS = 200;
const WARM_UP_MS = 8000;
const VALUE = Buffer.alloc(256, 'v');

interface Clients {
  readonly clients: LoadClient[];
  close?(): void;
}

const spread = (
  ports: readonly number[],
  one: (port: number, id: number) => LoadClient,
): LoadClient[] => Array.from({ length: CLIENTS }, (_, id) => one(ports[id % ports.length]!, id));

const WORKLOADS: Readonly<Record<string, (servers: LockstepServers) => Promise<Clients>>> = {
  'etcd put': async ({ etcd }) => {
    const connections = new EtcdConnections(etcd, 30);
    const clients = spread(etcd, (_, id) => connections.client(id, 'put', VALUE));
    return { clients, close: () => connections.close() };
  },
  'etcd lock': async ({ etcd }) => {
    const connections = new EtcdConnections(etcd, 30);
    const clients = spread(etcd, (_, id) => etcdLockClient(connections, id));
    return { clients, close: () => connections.close() };
  },
  'ZooKeeper set': async ({ zookeeper }) => ({
    clients: spread(zookeeper, (port, id) => zookeeperClient(port, id, 'set', VALUE)),
  }),
  'Redis lock': async ({ redis }) => {
    const sha = await loadReleaseScript(redis[0]!);
    return { clients: spread(redis, (port, id) => redisLockClient(port, id, sha, {})) };
  },
};

async function turn(workload: string, servers: LockstepServers, ms: number): Promise<LoadResult> {
  const { clients, close } = await WORKLOADS[workload]!(servers);
  const result = await drive(clients, SETTLE_MS, ms, () => servers.cpuMs());
  close?.();
  return result;
}

/** The median of the ratios, and their range. */
function summary(
  pairs: readonly LoadResult[][],
  figure: 'perSecond' | 'p99Ms' | 'cpuMicros',
): string {
  const ratios = pairs
    .map(([ours, theirs]) => theirs![figure] / ours![figure])
    .sort((a, b) => a - b);
  const at = (index: number): string => ratios.at(index)!.toFixed(2);
  return `${at(ratios.length >> 1)} (${at(0)} to ${at(-1)})`;
}

const { values } = parseArgs({
  options: {
    /** The variant's apps/lockstep/dist/main.js. */
    main: { type: 'string' },
    /** The variant's flags for `serve`. */
    flags: { type: 'string', default: '' },
    only: { type: 'string', default: '' },
    /** A turn must span the variant's periodic work, such as a backup's upload every 4 s. */
    'turn-ms': { type: 'string', default: '1000' },
  },
});
const flags = values.flags.split(' ').filter((word) => word !== '');
const sides = await Promise.all([
  startLockstep(24_500, []),
  startLockstep(24_600, [], flags, values.main),
]);
const rows = [];
try {
  for (const side of sides) await grantLeases(side.etcd, 1);
  for (const workload of Object.keys(WORKLOADS).filter((name) => name.includes(values.only))) {
    for (const side of sides) await turn(workload, side, WARM_UP_MS);
    const pairs: LoadResult[][] = [];
    for (let round = 0; round < TURNS; round++) {
      const pair: LoadResult[] = [];
      for (const side of round % 2 === 0 ? [0, 1] : [1, 0]) {
        pair[side] = await turn(workload, sides[side]!, Number(values['turn-ms']));
      }
      pairs.push(pair);
    }
    rows.push({
      workload,
      rate: summary(pairs, 'perSecond'),
      p99: summary(pairs, 'p99Ms'),
      'CPU per operation': summary(pairs, 'cpuMicros'),
      errors: pairs.flat().reduce((sum, { errors }) => sum + errors, 0),
    });
  }
} finally {
  await Promise.all(sides.map((side) => side.stop()));
}
console.log(`The variant divided by this build: median and range of ${TURNS} turns`);
console.table(rows);
