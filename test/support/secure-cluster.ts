import { TestAuthority } from './certificates.ts';
import { Cluster } from './cluster.ts';
import { freePorts } from './ports.ts';

export type SecureCluster = Awaited<ReturnType<typeof startSecureCluster>>;

/** Three members with mutual TLS for peers and all four protocols. The admin port is plain. */
export async function startSecureCluster(environment: NodeJS.ProcessEnv = {}, main?: string) {
  const authority = new TestAuthority();
  const { cert, key } = await authority.issueLocal('member');
  const files = { ...(await authority.issue('client')), ca: authority.ca };
  const flags = ['--', '--peer-'].flatMap((prefix) => [
    `${prefix}cert-file=${cert}`,
    `${prefix}key-file=${key}`,
    `${prefix}trusted-ca-file=${files.ca}`,
  ]);
  const free = await freePorts(9);
  const [zookeeper, redis, consul] = [free.slice(0, 3), free.slice(3, 6), free.slice(6)];
  function env(name: string): NodeJS.ProcessEnv {
    const own = (ports: number[]): string => `127.0.0.1:${ports[Number(name.slice(1)) - 1]}`;
    return {
      LOCKSTEP_LISTEN_ZOOKEEPER_TLS: own(zookeeper),
      LOCKSTEP_LISTEN_REDIS_TLS: own(redis),
      LOCKSTEP_LISTEN_CONSUL: own(consul),
      ...environment,
    };
  }
  const cluster = await Cluster.start(3, flags, { env, main });
  const etcd = cluster.members.map((member) => member.ports.etcd);
  const stop = (): Promise<void> => cluster.stop().then(() => authority.remove());
  return { cluster, files, ports: { etcd, zookeeper, redis, consul }, stop };
}
