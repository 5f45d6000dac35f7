import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Cluster } from '../../support/cluster.ts';
import { javac } from '../drivers/runners.ts';

export const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

export async function compileJava(
  sources: readonly string[],
  classPath: readonly string[],
  into: string,
): Promise<void> {
  const [program = '', ...options] = javac(classPath, into);
  await promisify(execFile)(program, [...options, ...sources.map(here)]);
}

/** The variables in which the programs find the members. */
export function addressesOf({ members }: Cluster) {
  const of = (protocol: 'etcd' | 'zookeeper' | 'redis'): string =>
    members.map(({ ports }) => `127.0.0.1:${ports[protocol]}`).join();
  return { ETCD: of('etcd'), ZOOKEEPER: of('zookeeper'), REDIS: of('redis') };
}
