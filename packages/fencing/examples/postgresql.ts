import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import { FencedResource, SqlFenceStore } from '../src/index.ts';
import { BOOKS, type Resource } from './resource.ts';

/** The marks have a table: check and write are one transaction, whatever is written. */
export const postgresql: Resource = {
  name: 'tables in PostgreSQL',

  async start() {
    const server = await startPostgresql();
    if (server === undefined) return undefined;
    const { client, store } = await connect(server.address);
    await store.create();
    await client.query('CREATE TABLE stock (books INT)');
    await client.query('INSERT INTO stock VALUES ($1)', [BOOKS]);
    await client.end();
    return server;
  },

  async open(address, guarded) {
    const { client, store } = await connect(address);
    const stock = new FencedResource('stock', store);
    return {
      read: async () => (await client.query('SELECT books FROM stock')).rows[0].books,
      write: async (books, token) => {
        const write = () => client.query('UPDATE stock SET books = $1', [books]);
        await (guarded ? stock.guard(token, write) : write());
      },
      close: () => client.end(),
    };
  },
};

export async function connect(host: string) {
  const client = new pg.Client({ host, user: 'postgres', database: 'postgres' });
  await client.connect();
  const store = new SqlFenceStore(
    'postgresql',
    async (text, values) => (await client.query(text, [...values])).rows,
  );
  return { client, store };
}

/** A server of its own. Unless `more` settings say otherwise, it has only a socket in its folder. */
export async function startPostgresql(more: readonly string[] = []) {
  const programs = findPrograms();
  if (programs === undefined) return undefined;
  const directory = mkdtempSync(join(tmpdir(), 'paused-holder-'));
  // It refuses to run as root.
  const user = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : {};
  if (user.uid !== undefined) chownSync(directory, user.uid, user.gid);
  const data = join(directory, 'data');
  const options = { cwd: directory, ...user };
  const form = ['-D', data, '-U', 'postgres', '-A', 'trust', '--no-sync', '--no-locale'];
  execFileSync(join(programs, 'initdb'), form, { ...options, stdio: 'ignore' });
  const settings = [`unix_socket_directories=${directory}`, 'listen_addresses=', 'fsync=off'];
  const args = ['-D', data, ...[...settings, ...more].flatMap((setting) => ['-c', setting])];
  const server = spawn(join(programs, 'postgres'), args, {
    ...options,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  process.once('exit', () => server.kill('SIGQUIT'));
  await ready(server);
  return {
    address: directory,
    stop: async () => {
      server.kill('SIGINT');
      await once(server, 'exit');
      rmSync(directory, { recursive: true });
    },
  };
}

/** Debian keeps the server's programs outside of PATH, by version. */
function findPrograms(): string | undefined {
  const versions = '/usr/lib/postgresql';
  const debian = existsSync(versions)
    ? readdirSync(versions).map((v) => `${versions}/${v}/bin`)
    : [];
  const directories = [...debian, ...(process.env.PATH ?? '').split(':')];
  return directories.find((directory) => existsSync(join(directory, 'initdb')));
}

const idOf = (which: string): number =>
  Number(execFileSync('id', [which, 'postgres'], { encoding: 'utf8' }));

function ready(server: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    let output = '';
    server.stderr?.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-2000);
      if (output.includes('ready to accept connections')) resolve();
    });
    server.once('exit', () => reject(new Error(`PostgreSQL ended:\n${output}`)));
  });
}
