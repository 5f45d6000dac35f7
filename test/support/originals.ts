// How the products whose protocols Lockstep speaks are started, on loopback. Callers add their settings.
import { join } from 'node:path';
import type { Launch } from './launcher.ts';
import { TOOLS } from './tools.ts';

export const CONSUL: string = join(TOOLS, 'consul', 'bin', 'consul');

export interface EtcdSettings {
  readonly program: string;
  /** The URLs at which it listens. */
  readonly client: string;
  readonly peer: string;
  /** The URLs at which the members `n1`, `n2` and so on reach each other. By default it is alone. */
  readonly peers?: readonly string[];
  /** Its index in `peers`. */
  readonly node?: number;
  /** They take precedence. */
  readonly flags?: readonly string[];
}

export function etcd(settings: EtcdSettings): Launch {
  const { program, client, peer, peers = [peer], node = 0, flags = [] } = settings;
  return (directory) => ({
    command: [
      ...[program, '--name', `n${node + 1}`, '--data-dir', join(directory, 'data')],
      ...['--listen-client-urls', client, '--advertise-client-urls', client],
      ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peers[node]!],
      ...['--initial-cluster', peers.map((url, i) => `n${i + 1}=${url}`).join(), ...flags],
    ],
  });
}

export interface ZooKeeperSettings {
  readonly classPath: string;
  readonly jvm: readonly string[];
  readonly port: number;
  /** Its `myid`, in an ensemble. */
  readonly id?: number | undefined;
  /** Further lines of zoo.cfg. ZooKeeper turns unknown keys into system properties. */
  readonly lines?: readonly string[];
}

export function zookeeper({ classPath, jvm, port, id, lines = [] }: ZooKeeperSettings): Launch {
  const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain';
  const own = [`clientPort=${port}`, 'clientPortAddress=127.0.0.1', 'admin.enableServer=false'];
  return (directory) => ({
    command: ['java', ...jvm, '-cp', classPath, main, join(directory, 'zoo.cfg')],
    files: {
      'zoo.cfg': [`dataDir=${join(directory, 'data')}`, ...own, ...lines].join('\n'),
      ...(id && { 'data/myid': `${id}` }),
    },
  });
}

export interface RedisSettings {
  readonly program?: string | undefined;
  readonly port: number;
  /** Lines of redis.conf. Without them it has no such file. A `sentinel` line makes it a Sentinel. */
  readonly lines?: readonly string[];
  readonly flags?: readonly string[];
}

export function redis({ program, port, lines, flags = [] }: RedisSettings): Launch {
  const mode = lines?.some((line) => line.startsWith('sentinel')) ? ['--sentinel'] : [];
  const own = [`port ${port}`, 'bind 127.0.0.1'];
  const words = own.flatMap((line) => `--${line}`.split(' '));
  return (directory) => ({
    command: [
      program ?? 'redis-server',
      ...(lines ? [join(directory, 'redis.conf'), ...mode] : words),
      ...flags,
    ],
    ...(lines && { files: { 'redis.conf': [...own, ...lines].join('\n') } }),
  });
}

export type ConsulPorts = Partial<Record<'http' | 'https' | 'server' | 'serf_lan', number>>;

/** A server with the Raft timing that Consul advises for production. Not `-dev`, which indents its JSON. */
export function consul(name: string, ports: ConsulPorts, settings: object): Launch {
  const config = {
    server: true,
    node_name: name,
    data_dir: 'data',
    bind_addr: '127.0.0.1',
    client_addr: '127.0.0.1',
    ports: { ...ports, dns: -1, grpc: -1, serf_wan: -1 },
    disable_update_check: true,
    performance: { raft_multiplier: 1 },
    ...settings,
  };
  return () => ({
    command: [CONSUL, 'agent', '-config-file', 'consul.json'],
    files: { 'consul.json': JSON.stringify(config) },
  });
}
