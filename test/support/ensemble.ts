import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Member } from './cluster.ts';
import { freePorts } from './ports.ts';
import { tally } from './tally.ts';
import { until } from './until.ts';

/** Members that are configured as ZooKeeper servers are: each by its own zoo.cfg and myid. */
export class Ensemble {
  readonly directory = mkdtempSync(join(tmpdir(), 'lockstep-ensemble-'));
  readonly #servers = new Map<number, Member>();
  readonly #electionPorts = new Map<number, number>();

  static async of(ids: readonly number[]): Promise<Ensemble> {
    tally('cluster');
    const ensemble = new Ensemble();
    for (const id of ids) await ensemble.#add(id);
    return ensemble;
  }

  async #add(id: number): Promise<void> {
    const [peer = 0, election = 0, zookeeper = 0, admin = 0] = await freePorts(4);
    mkdirSync(this.dataDir(id));
    writeFileSync(join(this.dataDir(id), 'myid'), `${id}\n`);
    const args = [
      ...['--zoo-cfg', this.zooCfg(id), '--listen-admin', `127.0.0.1:${admin}`],
      ...['--listen-etcd', 'none', '--listen-redis', 'none'],
    ];
    const ports = { peer, zookeeper, admin, etcd: 0, redis: 0 };
    this.#servers.set(id, new Member(`n${id}`, ports, args));
    this.#electionPorts.set(id, election);
  }

  server(id: number): Member {
    return this.#servers.get(id)!;
  }

  dataDir(id: number): string {
    return join(this.directory, String(id));
  }

  zooCfg(id: number): string {
    return join(this.dataDir(id), 'zoo.cfg');
  }

  /** The `server.N` line, without a client address. */
  line(id: number, role = 'participant', host = '127.0.0.1'): string {
    const ports = `${this.server(id).ports.peer}:${this.#electionPorts.get(id)}`;
    return `server.${id}=${host}:${ports}:${role}`;
  }

  configure(id: number, lines: readonly string[]): void {
    const client = [`clientPort=${this.server(id).ports.zookeeper}`, 'clientPortAddress=127.0.0.1'];
    writeFileSync(this.zooCfg(id), [`dataDir=${this.dataDir(id)}`, ...client, ...lines].join('\n'));
  }

  /** Starts these servers and waits until each answers with a majority behind it. */
  async start(...ids: number[]): Promise<void> {
    for (const id of ids) this.server(id).start();
    for (const id of ids) await this.healthy(id);
  }

  async healthy(id: number): Promise<void> {
    const server = this.server(id);
    await until(
      async () => server.exitCode !== undefined || (await server.healthy()),
      60_000,
      () => server.output,
    );
    if (server.exitCode !== undefined) throw new Error(server.output);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#servers.values()].map((server) => server.stop()));
    rmSync(this.directory, { recursive: true, force: true });
  }
}
