import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { SocketClient } from '../../../packages/adapter-zookeeper/test/socket-client.ts';
import { JVM_FLAGS } from '../../support/java.ts';
import { Server } from '../../support/launcher.ts';
import { zookeeper } from '../../support/originals.ts';
import { freePort, freePorts } from '../../support/ports.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { pass } from '../../support/until.ts';

/** Where Debian's `zookeeper` package puts the server, and `.ci/install-clients` the newer one. */
const CLASS_PATHS = {
  '3.8': '/usr/share/java/zookeeper.jar',
  '3.9': join(TOOLS, 'zookeeper-java/lib/*'),
} as const;
export type ZooKeeperVersion = keyof typeof CLASS_PATHS;

/** Jars of ZooKeeper 3.9 and Curator, as a class path. */
export const JAVA_CLIENTS = CLASS_PATHS['3.9'];
export const ZKCLI = '/usr/share/zookeeper/bin/zkCli.sh';
export const ZKCLI_39 = [
  'java',
  ...JVM_FLAGS,
  '-cp',
  JAVA_CLIENTS,
  'org.apache.zookeeper.ZooKeeperMain',
];
/** The Python that has `python3-kazoo`. */
export const PYTHON = '/usr/bin/python3';
/** The one that has the newest kazoo. */
export const NEWEST_KAZOO = join(TOOLS, 'kazoo', 'bin', 'python');

const hasJava = existsSync('/usr/bin/java');
export const hasJavaClients = hasJava && existsSync(join(TOOLS, 'zookeeper-java/lib'));
export const hasZooKeeper = {
  '3.8': hasJava && existsSync(CLASS_PATHS['3.8']),
  '3.9': hasJavaClients,
};
export const hasZkCli = existsSync(ZKCLI);
export const hasKazoo = existsSync('/usr/lib/python3/dist-packages/kazoo');

/** Debian's, and the newer one that has no script of its own here. */
export const COMMAND_LINES = [
  { version: '3.8', isThere: hasZkCli, command: ['env', `JVMFLAGS=${JVM_FLAGS.join(' ')}`, ZKCLI] },
  { version: '3.9', isThere: hasJavaClients, command: ZKCLI_39 },
];

export interface ServerOptions {
  /** Further lines of zoo.cfg. ZooKeeper turns unknown keys into system properties. */
  readonly lines?: readonly string[];
  /** Jars that take precedence over those of the version. */
  readonly jars?: string | undefined;
  readonly jvmOptions?: readonly string[];
}

/** An Apache ZooKeeper on loopback. Its directory has `zoo.cfg` and `data`. */
export class RealZooKeeper extends Server {
  address = '';

  static async start(
    version: ZooKeeperVersion,
    heap = '256m',
    options: ServerOptions = {},
  ): Promise<RealZooKeeper> {
    return RealZooKeeper.#launch(version, heap, await freePort(), options);
  }

  /** Three that have found their leader. */
  static async ensemble(version: ZooKeeperVersion, more: string[] = []): Promise<RealZooKeeper[]> {
    const ports = await freePorts(9);
    const clientPorts = ports.slice(0, 3);
    const servers = clientPorts.map(
      (port, i) => `server.${i + 1}=127.0.0.1:${ports[3 + i]}:${ports[6 + i]};127.0.0.1:${port}`,
    );
    const lines = ['initLimit=120', 'syncLimit=120', ...servers, ...more];
    return Promise.all(
      clientPorts.map((port, i) =>
        RealZooKeeper.#launch(version, '256m', port, { id: i + 1, lines }),
      ),
    );
  }

  static #launch(
    version: ZooKeeperVersion,
    heap: string,
    port: number,
    options: ServerOptions & { readonly id?: number },
  ): Promise<RealZooKeeper> {
    const own = ['4lw.commands.whitelist=*', 'extendedTypesEnabled=true', 'enforceQuota=true'];
    const lines = ['tickTime=500', ...own, ...(options.lines ?? [])];
    // Long runs compare memory and speed, so there the JVM keeps its defaults.
    const jvm = [...(isLong ? [] : JVM_FLAGS), `-Xmx${heap}`, ...(options.jvmOptions ?? [])];
    const classPath = [options.jars ?? [], CLASS_PATHS[version]].flat().join(':');
    const server = new RealZooKeeper(zookeeper({ classPath, jvm, port, id: options.id, lines }));
    server.address = `127.0.0.1:${port}`;
    return server.run();
  }

  /** Starts the process, also after `halt`. */
  run(): Promise<this> {
    return this.serve(() => hasMode(this.address));
  }
}

async function hasMode(address: string): Promise<boolean> {
  const client = await SocketClient.dial(address);
  client.socket.write('srvr');
  // A server that is not quite there may take the connection and never answer.
  await Promise.race([client.closed, pass(1000)]);
  client.socket.destroy();
  return client.received.toString().includes('Mode: ');
}
