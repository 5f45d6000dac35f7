import type { ChildProcess } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SocketClient } from '../../../packages/adapter-zookeeper/test/socket-client.ts';
import { JVM_FLAGS } from '../../support/java.ts';
import { freePort, freePorts } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';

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

/** An Apache ZooKeeper on loopback, its data in a temporary directory. */
export class RealZooKeeper {
  readonly address: string;
  /** Has `zoo.cfg` and `data`. */
  readonly directory: string;
  readonly #args: readonly string[];
  #child: ChildProcess | undefined;
  #exited: Promise<void> | undefined;

  private constructor(address: string, directory: string, args: readonly string[]) {
    this.address = address;
    this.directory = directory;
    this.#args = args;
  }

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

  static async #launch(
    version: ZooKeeperVersion,
    heap: string,
    port: number,
    options: ServerOptions & { readonly id?: number },
  ): Promise<RealZooKeeper> {
    const directory = mkdtempSync(join(tmpdir(), 'zookeeper-'));
    mkdirSync(join(directory, 'data'));
    if (options.id) writeFileSync(join(directory, 'data', 'myid'), String(options.id));
    const configuration = join(directory, 'zoo.cfg');
    const lines = [
      'tickTime=500',
      `dataDir=${join(directory, 'data')}`,
      `clientPort=${port}`,
      'clientPortAddress=127.0.0.1',
      'admin.enableServer=false',
      '4lw.commands.whitelist=*',
      'extendedTypesEnabled=true',
      'enforceQuota=true',
      ...(options.lines ?? []),
    ];
    writeFileSync(configuration, `${lines.join('\n')}\n`);
    const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain';
    const jvm = [`-Xmx${heap}`, `-Dzookeeper.log.dir=${directory}`, ...(options.jvmOptions ?? [])];
    // Long runs compare memory and speed, so there the JVM keeps its defaults.
    const args = [...(isLong ? [] : JVM_FLAGS), ...jvm, '-cp'];
    const classPath = [options.jars ?? [], CLASS_PATHS[version]].flat().join(':');
    const what = [classPath, main, configuration];
    const server = new RealZooKeeper(`127.0.0.1:${port}`, directory, [...args, ...what]);
    await server.run();
    return server;
  }

  /** Starts the process, also after `halt`. */
  async run(): Promise<void> {
    const child = spawnTied('/usr/bin/java', this.#args, { stdio: 'ignore' });
    this.#child = child;
    this.#exited = new Promise((resolve) => child.once('exit', () => resolve()));
    await this.#untilReady();
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  /** The port opens some seconds after the process starts; nothing announces it. */
  async #untilReady(): Promise<void> {
    for (let attempt = 0; attempt < 600; attempt++) {
      const client = await SocketClient.dial(this.address).catch(() => undefined);
      if (client !== undefined) {
        client.socket.write('srvr');
        // A server that is not quite there may take the connection and never answer.
        const slow = new Promise((resolve) => setTimeout(resolve, 1000));
        await Promise.race([client.closed, slow]);
        client.socket.destroy();
        if (client.received.toString().includes('Mode: ')) return;
      }
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    throw new Error('ZooKeeper did not start');
  }

  /** Kills the process and keeps its files. */
  async halt(): Promise<void> {
    this.#child?.kill('SIGKILL');
    await this.#exited;
  }

  async stop(): Promise<void> {
    await this.halt();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
