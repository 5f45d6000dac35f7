import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { TOOLS } from '../support/tools.ts';
import { until } from '../support/until.ts';

export const PATRONI = join(TOOLS, 'patroni');
const POSTGRES = '/usr/lib/postgresql';

/** PostgreSQL refuses to run as root. */
export const isRoot = process.getuid?.() === 0;
const AS_POSTGRES = isRoot
  ? ['setpriv', '--reuid=postgres', '--regid=postgres', '--clear-groups']
  : [];

/** A Patroni and the server it starts. */
export class Node {
  readonly name: string;
  readonly #directory: string;
  readonly #binaries: string;
  readonly #api: string;
  readonly #port: number;
  #process: ChildProcess | undefined;
  output = '';
  outputMax = 20_000;

  /** `store`: the section that says where the leader key is kept. */
  constructor(
    name: string,
    directory: string,
    store: object,
    [api, port]: readonly number[],
    dcs = { ttl: 20, loop_wait: 1, retry_timeout: 3 },
  ) {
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
        dcs,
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
        this.output = `${this.output}${bytes}`.slice(-this.outputMax);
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
