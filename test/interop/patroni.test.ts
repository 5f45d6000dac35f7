import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { Cluster } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { isLong } from '../support/rounds.ts';
import { TOOLS } from '../support/tools.ts';
import { until } from '../support/until.ts';
import { ConsulCluster } from './consul/servers.ts';
import { Witness } from './zookeeper/witness.ts';

/**
 * Patroni with two PostgreSQL servers, whose primary is whoever holds the leader key in Lockstep,
 * over the etcd, ZooKeeper or Consul protocol. Runs with LOCKSTEP_LONG=1: a failover takes as long
 * as the key's lease.
 */

const PATRONI = join(TOOLS, 'patroni');
const POSTGRES = '/usr/lib/postgresql';

/** PostgreSQL refuses to run as root. */
const isRoot = process.getuid?.() === 0;
const AS_POSTGRES = isRoot
  ? ['setpriv', '--reuid=postgres', '--regid=postgres', '--clear-groups']
  : [];

/** The section of Patroni's settings for each protocol. */
const SECTIONS = { etcd: 'etcd3', zookeeper: 'zookeeper' } as const;

/** A Patroni and the server it starts. */
class Node {
  readonly name: string;
  readonly #directory: string;
  readonly #binaries: string;
  readonly #api: string;
  readonly #port: number;
  #process: ChildProcess | undefined;
  output = '';

  /** `store`: the section that says where the leader key is kept. */
  constructor(name: string, directory: string, store: object, [api, port]: readonly number[]) {
    this.name = name;
    this.#directory = directory;
    this.#port = port!;
    this.#api = `127.0.0.1:${api}`;
    this.#binaries = join(POSTGRES, readdirSync(POSTGRES).at(-1)!, 'bin');
    const server = `127.0.0.1:${port}`;
    const trusted = ['all', 'replication'].map((what) => `host ${what} all 127.0.0.1/32 trust`);
    const settings = {
      ...{ scope: 'shop', name, ...store },
      restapi: { listen: this.#api, connect_address: this.#api },
      bootstrap: {
        dcs: { ttl: 20, loop_wait: 1, retry_timeout: 3 },
        ...{ initdb: [{ encoding: 'UTF8' }], pg_hba: trusted },
      },
      postgresql: {
        ...{ listen: server, connect_address: server, bin_dir: this.#binaries },
        ...{ data_dir: join(directory, name), pgpass: join(directory, `${name}.pass`) },
        authentication: {
          superuser: { username: 'postgres' },
          replication: { username: 'postgres' },
        },
        parameters: { unix_socket_directories: directory },
      },
    };
    writeFileSync(join(directory, `${name}.yml`), stringify(settings));
  }

  start(): void {
    const command = [...AS_POSTGRES, '/usr/bin/python3', '-m', 'patroni', `${this.name}.yml`];
    const env = { ...process.env, HOME: this.#directory, PYTHONPATH: `${this.#directory}/patroni` };
    const child = spawn(command[0]!, command.slice(1), { cwd: this.#directory, env });
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (bytes: Buffer) => {
        this.output = `${this.output}${bytes}`.slice(-20_000);
      });
    }
    this.#process = child;
  }

  /**
   * Until its role is the one that Patroni's health check of that name stands for. Whoever has just
   * become the primary is called so a moment before its server takes writes.
   */
  async is(role: 'primary' | 'replica'): Promise<void> {
    const asked = async () => (await fetch(`http://${this.#api}/${role}`).catch(() => null))?.ok;
    const told = () => `${this.name} is no ${role}: ${this.output}`;
    await until(async () => (await asked()) ?? false, 180_000, told);
    if (role === 'replica') return;
    await until(() => this.query('SELECT pg_is_in_recovery()') === 'f', 60_000, told);
  }

  query(sql: string): string {
    const where = ['-h', '127.0.0.1', '-p', `${this.#port}`, '-U', 'postgres'];
    return execFileSync(join(this.#binaries, 'psql'), [...where, '-Atc', sql])
      .toString()
      .trim();
  }

  /** Patroni and its server are gone at once, as with their machine. */
  async kill(): Promise<void> {
    const child = this.#process;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const gone = new Promise((resolve) => child.once('close', resolve));
    child.kill('SIGKILL');
    const file = join(this.#directory, this.name, 'postmaster.pid');
    if (existsSync(file))
      process.kill(Number(readFileSync(file, 'utf8').split('\n')[0]), 'SIGKILL');
    await gone;
  }
}

describe.runIf(isLong).each(['etcd', 'zookeeper', 'consul'] as const)('Patroni by %s', (api) => {
  const witness = api === 'zookeeper' ? new Witness() : undefined;
  let cluster: Cluster;
  let directory = '';
  let nodes: [Node, Node];

  beforeAll(async () => {
    let store: object;
    if (api === 'consul') {
      const ours = await ConsulCluster.start(3);
      cluster = ours.cluster;
      store = { consul: { host: await ours.followerAddress() } };
    } else {
      cluster = await (witness?.startCluster() ?? Cluster.start());
      const hosts =
        witness?.addresses ?? cluster.members.map((member) => `127.0.0.1:${member.ports[api]}`);
      store = { [SECTIONS[api]]: { hosts } };
    }
    directory = mkdtempSync(join(tmpdir(), 'lockstep-patroni-'));
    // Where it was installed only this user may look.
    cpSync(PATRONI, join(directory, 'patroni'), { recursive: true });
    const ports = await freePorts(4);
    nodes = [
      new Node('first', directory, store, ports.slice(0, 2)),
      new Node('second', directory, store, ports.slice(2)),
    ];
    if (isRoot) execFileSync('chown', ['-R', 'postgres:postgres', directory]);
  });

  afterAll(async () => {
    await Promise.all((nodes ?? []).map((node) => node.kill()));
    witness?.close();
    await cluster?.stop();
    if (directory !== '') rmSync(directory, { recursive: true, force: true });
  });

  it('fails over to the other server, and not because a member of ours is gone', async () => {
    const [first, second] = nodes;
    first.start();
    await first.is('primary');
    second.start();
    await second.is('replica');
    first.query('CREATE TABLE orders (number int); INSERT INTO orders VALUES (1)');

    const leader = await cluster.leader();
    await leader.stop('SIGKILL');
    await cluster.leader(30_000);
    first.query('INSERT INTO orders VALUES (2)');
    leader.start();
    await cluster.allHealthy();
    await until(() => second.query('SELECT count(*) FROM orders') === '2', 60_000);
    await first.is('primary');
    expect(first.output).not.toMatch(/demot/i);

    await first.kill();
    await second.is('primary');
    expect(second.query('SELECT sum(number) FROM orders')).toBe('3');
    second.query('INSERT INTO orders VALUES (3)');
    first.start();
    await first.is('replica');
    await until(() => first.query('SELECT sum(number) FROM orders') === '6', 60_000);
    await witness?.judge('Patroni');
    witness?.transcript.show('Patroni', {
      'leader key': [/^(?!Get).*\/leader\b/, /Create \S+ ephemeral/],
      members: [/^(?!Get).*\/members\//, /Create \S+ ephemeral/, /SetData/],
    });
  }, 900_000);
});
