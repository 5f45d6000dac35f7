// Real members for the test file that imports this module. They start at the first use.
import { afterAll } from 'vitest';
import { Cluster } from './cluster.ts';
import { freePorts } from './ports.ts';
import { rounds } from './rounds.ts';
import { setOption } from './set-option.ts';

export interface InteropPorts {
  readonly redis: readonly number[];
  readonly zookeeper: readonly number[];
  readonly sentinel: readonly number[];
  readonly redisCluster: readonly number[];
  /** The first instance at the first member, the second at the second, and so on. */
  readonly redlock: readonly number[];
}

let cluster: Cluster | undefined;
let started: Promise<InteropPorts> | undefined;
let count = 3;

afterAll(() => cluster?.stop());

/** For a file that does not test replication; call it first. The long run still starts three. */
export function useOneMember(): void {
  count = rounds(1, 3);
}

export function interopPorts(): Promise<InteropPorts> {
  started ??= start();
  return started;
}

/** `host:port` of each member. LOCKSTEP_REDIS and LOCKSTEP_ZOOKEEPER name a running cluster instead. */
export async function interopAddresses(protocol: 'redis' | 'zookeeper'): Promise<string[]> {
  const given = process.env[`LOCKSTEP_${protocol.toUpperCase()}`];
  return given?.split(',') ?? (await interopPorts())[protocol].map((port) => `127.0.0.1:${port}`);
}

async function start(): Promise<InteropPorts> {
  const ports = await freePorts(15);
  const [sentinel, redisCluster] = [ports.slice(0, count), ports.slice(3, 3 + count)];
  // Three instances for Redlock at each of the members.
  const redlockPorts = (member: number) => ports.slice(6 + 3 * member, 9 + 3 * member);
  cluster = await Cluster.start(count, [], {
    env: (name) => {
      const i = Number(name.slice(1)) - 1;
      return {
        LOCKSTEP_LISTEN_REDIS_SENTINEL: `127.0.0.1:${sentinel[i]}`,
        LOCKSTEP_LISTEN_REDIS_CLUSTER: `127.0.0.1:${redisCluster[i]}`,
        LOCKSTEP_LISTEN_REDIS_REDLOCK: redlockPorts(i)
          .map((port) => `127.0.0.1:${port}`)
          .join(),
      };
    },
  });
  await enforceQuotas(cluster);
  // A member that has applied the option has also applied the feature level.
  await cluster.stateHashes();
  return {
    redis: cluster.members.map((member) => member.ports.redis),
    zookeeper: cluster.members.map((member) => member.ports.zookeeper),
    sentinel,
    redisCluster,
    redlock: [0, 1, 2].map((i) => redlockPorts(i % count)[i]!),
  };
}

/** As the real ZooKeepers that the cluster is compared with; possible once the members have agreed
 * on the feature level. */
async function enforceQuotas(cluster: Cluster): Promise<void> {
  await setOption(cluster, 'zookeeper-enforce-quota', true);
}
