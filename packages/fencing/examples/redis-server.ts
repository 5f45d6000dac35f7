import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { guardedCommand } from '../src/index.ts';
import { BOOKS, type Resource } from './resource.ts';

/** The lock has moved to Lockstep, the data has stayed: check and write are one script. */
export const redisServer: Resource = {
  name: 'a key in Redis',

  async start() {
    if (spawnSync('redis-server', ['--version']).error !== undefined) return undefined;
    const directory = mkdtempSync(join(tmpdir(), 'paused-holder-'));
    const address = join(directory, 'socket');
    const args = ['--port', '0', '--unixsocket', address, '--save', '', '--dir', directory];
    const server = spawn('redis-server', args, { stdio: 'ignore' });
    process.once('exit', () => server.kill('SIGKILL'));
    // It tries again until the socket is there, or fails the command.
    const client = new Redis(address).on('error', () => {});
    await client.set('stock', BOOKS);
    client.disconnect();
    return {
      address,
      stop: async () => {
        server.kill('SIGKILL');
        await once(server, 'exit');
        rmSync(directory, { recursive: true });
      },
    };
  },

  async open(address, guarded) {
    const client = new Redis(address);
    return {
      read: async () => Number(await client.get('stock')),
      write: async (books, token) => {
        const command = ['SET', 'stock', books] as const;
        if (guarded) await client.call(...guardedCommand({ mark: '{stock}:mark', command, token }));
        else await client.call(...command);
      },
      close: async () => client.disconnect(),
    };
  },
};
