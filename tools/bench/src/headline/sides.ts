import { execFileSync } from 'node:child_process';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import {
  LOOPBACK,
  type LockstepServers,
  type Network,
  type Servers,
  startConsul,
  startEtcd,
  startFloor,
  startLockstep,
  startRedis,
  startZooKeeper,
} from '../processes.ts';
import type { Baseline, Protocol } from './rows.ts';

export interface Side extends Pick<Servers, 'name' | 'group' | 'cpuMs' | 'mainThreadsMs' | 'stop'> {
  /** The secret of the tenant `bench`, as which the clients log in. */
  readonly secret?: string;
  /** The file of the CA that etcd clients trust, if they use TLS. */
  readonly ca?: string;
  /** The client ports of all members, the leader's first. */
  ports(protocol: Protocol): Promise<readonly number[]>;
}

export type LockstepSide = Side & Pick<LockstepServers, 'admin'>;

const BUILD_ETCD = fileURLToPath(
  new URL('../../../../test/interop/build-etcd.sh', import.meta.url),
);

/** Builds the current etcd, unless it is there. */
export const etcdProgram = (): string =>
  execFileSync('bash', [BUILD_ETCD], { encoding: 'utf8' }).split('\n')[0]!;

async function leadsZooKeeper(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  socket.setTimeout(5000, () => socket.destroy()).write('srvr');
  return (await text(socket)).includes('Mode: leader');
}

async function leadsEtcd(port: number): Promise<boolean> {
  const metrics = await fetch(`http://127.0.0.1:${port + 1}/metrics`);
  return /^etcd_server_is_leader 1$/m.test(await metrics.text());
}

/** A server's Raft port follows its HTTP port. */
async function leadsConsul(port: number): Promise<boolean> {
  const leader = await fetch(`http://127.0.0.1:${port}/v1/status/leader`);
  return (await leader.json()) === `127.0.0.1:${port + 1}`;
}

async function findLeader(
  ports: readonly number[],
  leads: (port: number) => Promise<boolean>,
): Promise<number> {
  for (let tries = 0; tries < 600; tries++) {
    const answers = await Promise.all(ports.map((port) => leads(port).catch(() => false)));
    if (answers.includes(true)) return answers.indexOf(true);
    await setTimeout(100);
  }
  throw new Error(`no leader among the ports ${ports.join(', ')} after 60 s`);
}

const rotate = (ports: readonly number[], first: number): number[] => [
  ...ports.slice(first),
  ...ports.slice(0, first),
];

export async function startLockstepSide(
  ...args: Parameters<typeof startLockstep>
): Promise<LockstepSide> {
  const servers = await startLockstep(...args);
  return {
    ...servers,
    ports: async (protocol) =>
      rotate(servers[protocol], await findLeader(servers.zookeeper, leadsZooKeeper)),
  };
}

export async function startBaseline(
  baseline: Exclude<Baseline, 'same-cluster'>,
  base: number,
  network: Network = LOOPBACK,
): Promise<Side> {
  const side = (servers: Servers, leads?: (port: number) => Promise<boolean>): Side => ({
    ...servers,
    ports: async () => rotate(servers.ports, leads ? await findLeader(servers.ports, leads) : 0),
  });
  switch (baseline) {
    case 'etcd':
      return side(await startEtcd(base, etcdProgram(), network), leadsEtcd);
    case 'zookeeper':
      return side(await startZooKeeper(base, network), leadsZooKeeper);
    case 'redis':
      return side(await startRedis(base));
    case 'consul':
      return side(await startConsul(base), leadsConsul);
    case 'floor':
      return side(await startFloor(base));
  }
}
