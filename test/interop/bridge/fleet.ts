// Unchanged lock libraries that contend for the bridged name `job`. Each worker takes the lock,
// reads its token, reads and writes the resource, and releases. After an error it starts over.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { monotonicNs } from '../../../tools/checker/src/index.ts';
import type { Cluster } from '../../support/cluster.ts';
import { spawnTied } from '../../support/processes.ts';
import { TOOLS } from '../../support/tools.ts';
import { pass, until } from '../../support/until.ts';
import type { Pause } from './judge.ts';
import { addressesOf, compileJava, here, jars, java, python } from './programs.ts';
import { Resource, type Turn } from './resource.ts';

/** One process, with a thread for each of its clients. */
export interface Program {
  readonly clients: readonly string[];
  readonly command: readonly string[];
}

const named = (command: readonly string[], ...clients: string[]): Program => ({
  clients,
  command: [...command, ...clients],
});

export const PYTHON_PROGRAMS: readonly Program[] = [
  named([python('kazoo'), here('workers/worker.py')], 'kazoo'),
  named([python('redis-py'), here('workers/worker.py')], 'redis-py'),
];

/** Compiles the Java workers into `directory`. */
export async function allPrograms(directory: string): Promise<Program[]> {
  const jvms = [
    ['CuratorWorker', jars('zookeeper-java/lib'), 'Curator-mutex', 'Curator-LeaderLatch'],
    ['RedissonWorker', jars('redisson'), 'Redisson'],
    ['JetcdWorker', jars('jetcd'), 'Lock-service'],
  ] as const;
  const sources = ['Worker', ...jvms.map(([main]) => main)].map((name) => `workers/${name}.java`);
  const libraries = jvms.map(([, library]) => library);
  await compileJava(sources, libraries, directory);
  const node = [process.execPath, here('workers/worker.mjs')];
  return [
    ...PYTHON_PROGRAMS,
    named([join(TOOLS, 'go-bridge')], 'clientv3-Mutex', 'clientv3-Election', 'go-zookeeper'),
    named(node, 'redlock', 'LOCK-ACQUIRE', 'lockstep-client'),
    ...jvms.map(([main, library, ...clients]) =>
      named(java([directory, library], main), ...clients),
    ),
  ];
}

export interface FleetOptions {
  readonly leaseMs: number;
  /** How long each holder works, which sets the request rate. */
  readonly holdMs: number;
}

/** The programs, and `etcdctl lock`, which is one process for each turn. */
export class Fleet {
  readonly clients = ['etcdctl'];
  readonly pauses: Pause[] = [];
  readonly resource = new Resource((turn) => this.#work(turn));
  /** What the workers reported, each line with how often. */
  readonly errors = new Map<string, number>();
  /** This client is paused in its next turn, until the lock has gone to another. */
  pauseNext: string | undefined;
  readonly #cluster: Cluster;
  readonly #options: FleetOptions;
  readonly #processes = new Map<string, ChildProcess>();
  #isStopping = false;
  #etcdctl: Promise<void> | undefined;

  constructor(cluster: Cluster, options: FleetOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  async start(programs: readonly Program[]): Promise<void> {
    await bridge(this.#cluster);
    const env = {
      ...process.env,
      ...addressesOf(this.#cluster),
      RESOURCE: await this.resource.listen(),
      LEASE_MS: String(this.#options.leaseMs),
    };
    for (const { clients, command } of programs) {
      this.clients.push(...clients);
      this.#spawn(clients, command, env).stdout!.resume();
    }
    this.#etcdctl = this.#runEtcdctl();
  }

  /** Waits until each client has had `count` more writes accepted. */
  async everyClientWrites(count: number, withinMs: number): Promise<void> {
    const from = this.resource.turns.length;
    const behind = (): string[] => {
      const written = this.resource.turns.slice(from).filter((turn) => turn.isAccepted);
      const turnsOf = (client: string) => written.filter((turn) => turn.client === client);
      return this.clients.filter((client) => turnsOf(client).length < count);
    };
    const describe = () => `turns for ${behind().join(', ')}\n${[...this.errors].join('\n')}`;
    await until(() => behind().length === 0, withinMs, describe);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const child of this.#processes.values()) child.kill('SIGKILL');
    await this.#etcdctl;
    this.resource.close();
  }

  #spawn(clients: readonly string[], command: readonly string[], env = process.env): ChildProcess {
    const child = spawnTied(command[0]!, command.slice(1), { env });
    for (const client of clients) this.#processes.set(client, child);
    createInterface(child.stderr!).on('line', (line) => {
      // Log lines of etcdctl and of Java's libraries only repeat the errors.
      if (/^(\{|SLF4J)/.test(line)) return;
      const kind = line.replace(/[\da-f-]{8,}|\d+/g, 'N').slice(0, 160);
      this.errors.set(kind, (this.errors.get(kind) ?? 0) + 1);
    });
    return child;
  }

  /** Without a command, `etcdctl lock` prints its key and holds the lock until SIGINT. */
  async #runEtcdctl(): Promise<void> {
    const endpoints = `--endpoints=${addressesOf(this.#cluster).ETCD}`;
    const ttl = `--ttl=${this.#options.leaseMs / 1000}`;
    const command = ['etcdctl', endpoints, '--write-out=json', 'lock', ttl, 'job'];
    while (!this.#isStopping) {
      const child = this.#spawn(['etcdctl'], command);
      const closed = once(child, 'close');
      for await (const line of createInterface(child.stdout!)) {
        await this.resource.read('etcdctl', JSON.parse(line).kvs[0].create_revision);
        await this.resource.write('etcdctl');
        child.kill('SIGINT');
      }
      const [code] = await closed;
      if (code !== 0) await pass(500);
    }
  }

  async #work({ client, token }: Turn): Promise<void> {
    if (client !== this.pauseNext) return pass(this.#options.holdMs);
    const child = this.#processes.get(client)!;
    const clients = this.clients.filter((one) => this.#processes.get(one) === child);
    const pause = { clients, from: monotonicNs(), to: Number.POSITIVE_INFINITY };
    this.pauses.push(pause);
    child.kill('SIGSTOP');
    while (!this.#isStopping && this.resource.turns.at(-1)!.token <= token) await pass(20);
    child.kill('SIGCONT');
    pause.to = monotonicNs();
    this.pauseNext = undefined;
  }
}

/** go-zookeeper fails on the nodes of a LeaderLatch, so the latch has a parent of its own. */
async function bridge({ members }: Cluster): Promise<void> {
  const places = ['/job', '/job-latch'].map((location) => ({ protocol: 'zookeeper', location }));
  const body = JSON.stringify({ action: 'add', name: 'job', places });
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
  const url = `http://127.0.0.1:${members[0]!.ports.admin}/api/bridges`;
  // It is refused until the members have agreed on the feature level.
  await until(async () => (await fetch(url, request)).ok, 60_000);
}
