import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Cluster } from '../../support/cluster.ts';
import { JVM_FLAGS } from '../../support/java.ts';
import { TOOLS } from '../../support/tools.ts';

export const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
export const python = (environment: string): string => join(TOOLS, environment, 'bin', 'python');
export const jars = (folder: string): string => join(TOOLS, folder, '*');

/** These programs mostly wait, so the JVM is set to start with little work. */
export const java = (classPath: readonly string[], main: string): string[] => [
  ...['java', ...JVM_FLAGS, '-Xmx128m'],
  ...['-cp', classPath.join(':'), main],
];

export async function compileJava(
  sources: readonly string[],
  classPath: readonly string[],
  into: string,
): Promise<void> {
  const options = [
    ...JVM_FLAGS.map((flag) => `-J${flag}`),
    '-proc:none',
    '-cp',
    classPath.join(':'),
  ];
  await promisify(execFile)('javac', [...options, '-d', into, ...sources.map(here)]);
}

/** The variables in which the programs find the members. */
export function addressesOf({ members }: Cluster) {
  const of = (protocol: 'etcd' | 'zookeeper' | 'redis'): string =>
    members.map(({ ports }) => `127.0.0.1:${ports[protocol]}`).join();
  return { ETCD: of('etcd'), ZOOKEEPER: of('zookeeper'), REDIS: of('redis') };
}
