// How each language's examples become three commands.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { JVM_FLAGS } from '../../support/java.ts';
import { TOOLS } from '../../support/tools.ts';
import { copyGoModule } from '../drivers/runners.ts';

export const PROTOCOLS = ['redis', 'zookeeper', 'consul'] as const;
export type Protocol = (typeof PROTOCOLS)[number];

export interface Language {
  /** Names the folder. */
  readonly name: string;
  build(directory: string): Promise<void>;
  /** Runs in the directory of the files. */
  command(protocol: Protocol): string[];
}

const run = promisify(execFile);

const VENVS = { redis: 'redis-py', zookeeper: 'kazoo', consul: 'py-consul' };

const python: Language = {
  name: 'python',
  build: async () => undefined,
  command: (protocol) => [
    ...['env', `PYTHONPATH=${join(TOOLS, 'psycopg')}`],
    ...[join(TOOLS, VENVS[protocol], 'bin/python'), `with_${protocol}.py`],
  ],
};

export const go: Language = {
  name: 'go',
  async build(cwd) {
    copyGoModule(cwd, 'shop');
    const env = { ...process.env, CGO_ENABLED: '0' };
    await run('go', ['build', '-p', '1', '-trimpath', '-o', 'bin/', './...'], { cwd, env });
  },
  command: (protocol) => [`bin/${protocol}`],
};

const JAVA = {
  redis: { main: 'WithRedis', jars: 'redisson' },
  zookeeper: { main: 'WithZooKeeper', jars: 'zookeeper-java/lib' },
  consul: { main: 'WithConsul', jars: 'consul-java' },
};

const classPath = (protocol: Protocol): string =>
  `${join(TOOLS, JAVA[protocol].jars)}/*:${join(TOOLS, 'jdbc')}/*:.`;

const java: Language = {
  name: 'java',
  async build(cwd) {
    const flags = [
      ...JVM_FLAGS.map((flag) => `-J${flag}`),
      '-cp',
      PROTOCOLS.map(classPath).join(':'),
    ];
    const files = PROTOCOLS.map((protocol) => `${JAVA[protocol].main}.java`);
    await run('javac', [...flags, 'Stock.java', ...files], { cwd });
  },
  command: (protocol) => ['java', ...JVM_FLAGS, '-cp', classPath(protocol), JAVA[protocol].main],
};

export const LANGUAGES: readonly Language[] = [python, go, java];
