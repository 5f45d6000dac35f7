// The libraries. A recipe's `open` takes the addresses, and its calls are the methods of `Contender`.
import { setMaxListeners } from 'node:events';
import { join } from 'node:path';
import { TOOLS } from '../../support/tools.ts';
import { Drivers } from '../drivers/driver.ts';
import * as languages from '../drivers/runners.ts';
import { LEASE_MS, LIMIT_MS, type Open, type Protocol, type RedisLimits } from './contender.ts';
import { ioredis, lockstepClient } from './node-contenders.ts';

export interface Library {
  readonly name: string;
  readonly protocol: Protocol;
  /** Exists if the library is installed. */
  readonly file: string;
  /** The short round leaves it out. */
  readonly isLong?: true;
  /** Its contenders have `abandon` and `settle`. */
  readonly hasPipelines?: true;
  /** Of its driver. The Java libraries share one instead, and those of Node.js run in this process. */
  readonly command?: readonly string[];
  readonly java?: { readonly type: string; readonly folder: string };
  readonly node?: (signal: AbortSignal, silentLimitMs: number) => Open;
}

const { IN_GO, IN_GO_LONG, IN_PYTHON_CLIENT, inPython, jars } = languages;
const inJava = (type: string, folder: string) => ({
  file: join(TOOLS, folder),
  java: { type, folder },
});

/** The JVM's class path has this order, so Redisson comes first: it needs the newest Netty. */
export const LIBRARIES: readonly Library[] = [
  { name: 'Redisson', protocol: 'redis', ...inJava('WithRedisson', 'redisson') },
  { name: 'Lettuce', protocol: 'redis', ...inJava('WithLettuce', 'java-locks'), isLong: true },
  { name: 'redis-py', protocol: 'redis', ...inPython('redis-py') },
  { name: 'redis-py-pipeline', protocol: 'redis', ...inPython('redis-py'), hasPipelines: true },
  { name: 'ioredis', protocol: 'redis', file: process.execPath, node: ioredis },
  { name: 'clientv3', protocol: 'etcd', ...IN_GO, hasPipelines: true },
  { name: 'jetcd', protocol: 'etcd', ...inJava('WithJetcd', 'jetcd') },
  { name: 'lockstep-client', protocol: 'etcd', file: process.execPath, node: lockstepClient },
  { name: 'lockstep-python', protocol: 'etcd', ...IN_PYTHON_CLIENT },
  { name: 'Curator', protocol: 'zookeeper', ...inJava('WithCurator', 'zookeeper-java/lib') },
  { name: 'kazoo', protocol: 'zookeeper', ...inPython('kazoo') },
  { name: 'consul-api', protocol: 'consul', ...IN_GO_LONG, isLong: true },
  { name: 'lockstep-go', protocol: 'etcd', ...IN_GO, isLong: true },
  {
    name: 'lockstep-java',
    protocol: 'etcd',
    ...inJava('WithLockstep', 'lockstep-java'),
    isLong: true,
  },
];

export type OpenerOf = (library: Library) => Open;

/** Each driver starts once, for all clusters, and ends with `signal`. */
export function openers(
  libraries: readonly Library[],
  { silentMs, closingMs }: RedisLimits,
  signal: AbortSignal,
): OpenerOf {
  setMaxListeners(0, signal);
  const drivers = new Drivers(signal, {
    LIMIT_MS: `${LIMIT_MS}`,
    SILENT_LIMIT_MS: `${silentMs}`,
    CLOSING_LIMIT_MS: `${closingMs}`,
    LEASE_MS: `${LEASE_MS}`,
  });
  const parts = libraries.flatMap(({ java }) => java ?? []);
  const types = parts.map(({ type }) => type);
  const classPath = parts.map(({ folder }) => jars(folder));
  const jvm = languages.inJava(types, classPath).command;
  return ({ name: library, command = jvm, java, node }) =>
    node?.(signal, silentMs) ??
    (async (addresses) => {
      const recipe = java?.type ?? `holders ${library}`;
      const { ask } = await drivers.shared(command).open(`${recipe} ${addresses}`);
      const call = (method: string) => async (name: string) => {
        if (!(await ask(`${method} ${name}`))) throw new Error('taken');
      };
      return {
        acquire: call('acquire'),
        release: call('release'),
        abandon: call('abandon'),
        settle: call('settle'),
      };
    });
}
