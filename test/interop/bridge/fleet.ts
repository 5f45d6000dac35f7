// Unchanged lock libraries that contend for the bridged name `job`. Each worker takes the lock,
// reads its token, reads and writes the resource, and releases. After an error it starts over.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { monotonicNs } from '../../../tools/checker/src/index.ts';
import type { Cluster } from '../../support/cluster.ts';
import { spawnTied } from '../../support/processes.ts';
import { pass, until } from '../../support/until.ts';
import { type Caller, Drivers } from '../drivers/driver.ts';
import { IN_GO_LONG, IN_NODE, inJava, inPython, jars, type Runner } from '../drivers/runners.ts';
import type { Pause } from './judge.ts';
import { addressesOf } from './programs.ts';
import { Resource, type Turn } from './resource.ts';

/** One process, with a thread for each of its clients. */
export interface Program extends Runner {
  /** The driver's file that has the clients' recipes. */
  readonly source: string;
  readonly clients: readonly string[];
}

const named = (runner: Runner, ...clients: string[]): Program => ({
  ...runner,
  source: 'fleet',
  clients,
});
const jvm = (source: string, folder: string, ...clients: string[]): Program => ({
  ...named(inJava([source], [jars(folder)]), ...clients),
  source,
});

export const PYTHON_PROGRAMS: readonly Program[] = [
  named(inPython('kazoo'), 'kazoo'),
  named(inPython('redis-py'), 'redis-py'),
];

export const ALL_PROGRAMS: readonly Program[] = [
  ...PYTHON_PROGRAMS,
  named(IN_GO_LONG, 'clientv3-Mutex', 'clientv3-Election', 'go-zookeeper'),
  named(IN_NODE, 'redlock', 'LOCK-ACQUIRE', 'lockstep-client'),
  jvm('CuratorWorker', 'zookeeper-java/lib', 'Curator-mutex', 'Curator-LeaderLatch'),
  jvm('RedissonWorker', 'redisson', 'Redisson'),
  jvm('JetcdWorker', 'jetcd', 'Lock-service'),
];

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
  readonly #end = new AbortController();
  #etcdctl: Promise<void> | undefined;

  constructor(cluster: Cluster, options: FleetOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  async start(programs: readonly Program[]): Promise<void> {
    await bridge(this.#cluster);
    const drivers = new Drivers(this.#end.signal, {
      ...addressesOf(this.#cluster),
      RESOURCE: await this.resource.listen(),
      LEASE_MS: String(this.#options.leaseMs),
    });
    for (const { clients, command, source } of programs) {
      const driver = drivers.start(command);
      for (const client of clients) {
        this.clients.push(client);
        this.#processes.set(client, driver.process);
        void this.#contend(driver.attach(), source, client);
      }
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
    this.#end.abort();
    this.#processes.get('etcdctl')?.kill('SIGKILL');
    await this.#etcdctl;
    this.resource.close();
  }

  /** A worker's `open` takes turns until its first error. */
  async #contend({ ask }: Caller, source: string, client: string): Promise<void> {
    for (const { signal } = this.#end; !signal.aborted; await pass(500)) {
      await ask(`open ${source} ${client}`).catch(({ message }) => this.#note(client, message));
    }
  }

  #note(client: string, error: string): void {
    // The log lines of etcdctl only repeat its errors.
    if (this.#end.signal.aborted || error.startsWith('{')) return;
    const kind = `${client} ${error.replace(/[\da-f-]{8,}|\d+/g, 'N')}`.slice(0, 160);
    this.errors.set(kind, (this.errors.get(kind) ?? 0) + 1);
  }

  /** Without a command, `etcdctl lock` prints its key and holds the lock until SIGINT. */
  async #runEtcdctl(): Promise<void> {
    const endpoints = `--endpoints=${addressesOf(this.#cluster).ETCD}`;
    const ttl = `--ttl=${this.#options.leaseMs / 1000}`;
    const args = [endpoints, '--write-out=json', 'lock', ttl, 'job'];
    while (!this.#end.signal.aborted) {
      const child = spawnTied('etcdctl', args);
      this.#processes.set('etcdctl', child);
      createInterface(child.stderr!).on('line', (line) => this.#note('etcdctl', line));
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
    while (!this.#end.signal.aborted && this.resource.turns.at(-1)!.token <= token) await pass(20);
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
