// Unchanged lock libraries that contend for the bridged name `job`. Each worker takes the lock,
// reads its token, reads and writes the resource, and releases. After an error it tries again.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { monotonicNs } from '../../../tools/checker/src/index.ts';
import type { Cluster } from '../../support/cluster.ts';
import { spawnTied } from '../../support/processes.ts';
import { pass, until } from '../../support/until.ts';
import { Clients, nameOf, protocolOf, type Worker } from '../drivers/libraries.ts';
import type { Pause } from './judge.ts';
import { addressesOf } from './programs.ts';
import { Resource, type Turn } from './resource.ts';

export const PYTHON_WORKERS: readonly Worker[] = [
  { library: 'kazoo', recipe: 'Lock' },
  { library: 'redis-py', recipe: 'Lock' },
];

export const BRIDGED_WORKERS: readonly Worker[] = [
  ...PYTHON_WORKERS,
  { library: 'clientv3', recipe: 'Mutex' },
  { library: 'clientv3', recipe: 'Election' },
  { library: 'go-zookeeper', recipe: 'Lock' },
  { library: 'redlock', recipe: 'redlock-5' },
  { library: 'ioredis', recipe: 'LOCK' },
  { library: 'lockstep-client', recipe: 'lock' },
  { library: 'Curator', recipe: 'InterProcessMutex' },
  { library: 'Curator', recipe: 'latch-turns' },
  { library: 'Redisson', recipe: 'Lock' },
  { library: 'jetcd', recipe: 'Lock' },
];

export interface FleetOptions {
  readonly leaseMs: number;
  /** How long each holder works, which sets the request rate. */
  readonly holdMs: number;
}

/** The workers, and `etcdctl lock`, which is one process for each turn. */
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

  async start(
    workers: readonly Worker[],
    clients = new Clients(this.#end.signal, workers, { LEASE_MS: this.#options.leaseMs }),
  ): Promise<void> {
    await bridge(this.#cluster);
    await Promise.all(workers.map((worker, i) => this.#add(worker, clients, i)));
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
  }

  /** A Redis client knows one member, and the others know all. */
  async #add(worker: Worker, clients: Clients, number: number): Promise<void> {
    const [client, protocol] = [
      nameOf(worker),
      protocolOf(worker) as 'etcd' | 'zookeeper' | 'redis',
    ];
    const all = this.#cluster.members.map(({ ports }) => `127.0.0.1:${ports[protocol]}`);
    const addresses = protocol === 'redis' ? all[number % all.length]! : all.join();
    const key = worker.recipe === 'latch-turns' ? 'job-latch' : 'job';
    let token: number | undefined;
    const { ask } = await clients.open(worker, addresses, key, (event, text) => {
      if (event === 'token') token = Number(text);
    });
    this.clients.push(client);
    this.#processes.set(client, clients.driverOf(worker).process);

    /** Undefined after an error. */
    const attempt = (request: string): Promise<boolean | undefined> =>
      ask(request).catch(({ message }) => {
        this.#note(client, message);
        return pass(500).then(() => undefined);
      });
    const { signal } = this.#end;
    const takeTurn = async (): Promise<void> => {
      if (!(await attempt(`acquire ${key} ${this.#options.leaseMs} exclusive`))) return pass(100);
      token = undefined;
      await attempt(`token ${key}`);
      if (token !== undefined && !signal.aborted) {
        await this.resource.read(client, token);
        await this.resource.write(client);
      }
      while (!signal.aborted && (await attempt(`release ${key}`)) === undefined);
    };
    void (async () => {
      while (!signal.aborted) await takeTurn();
    })();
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
