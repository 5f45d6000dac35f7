import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { interopAddresses } from '../support/interop-cluster.ts';
import { freePort } from '../support/ports.ts';
import { spawnTied } from '../support/processes.ts';
import { which } from '../support/tools.ts';

/** A server that speaks RESP, at `127.0.0.1`. */
export interface RedisTarget {
  readonly host: string;
  readonly port: number;
  close(): Promise<void>;
}

/** The reference server, when it is installed. */
export const REDIS_SERVER = which('redis-server');

/** Starts a fresh Redis without persistence. */
export const startReference = (program = REDIS_SERVER!): Promise<RedisTarget> =>
  startServer(program, () => ['--save', '']);

/** Starts a real Sentinel that watches the master `main`. */
export const startSentinel = (masterPort: number): Promise<RedisTarget> =>
  startServer(REDIS_SERVER!, (directory) => {
    const file = join(directory, 'sentinel.conf');
    writeFileSync(file, `sentinel monitor main 127.0.0.1 ${masterPort} 1\n`);
    return [file, '--sentinel'];
  });

async function startServer(program: string, first: (directory: string) => string[]) {
  const port = await freePort();
  const directory = mkdtempSync(join(tmpdir(), 'redis-reference-'));
  const args = [
    ...first(directory),
    '--port',
    String(port),
    '--bind',
    '127.0.0.1',
    '--dir',
    directory,
  ];
  const child = spawnTied(program, args, { stdio: 'ignore' });
  await accepting(child, port);
  return {
    host: '127.0.0.1',
    port,
    async close() {
      const ended = new Promise((resolve) => child.once('close', resolve));
      child.kill('SIGKILL');
      await ended;
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

async function accepting(child: ChildProcess, port: number): Promise<void> {
  while (child.exitCode === null) {
    const connected = await new Promise<boolean>((resolve) => {
      const socket = connect(port, '127.0.0.1');
      socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
      socket.once('connect', () => socket.destroy());
    });
    if (connected) return;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  throw new Error('redis-server ended');
}

/** The members that are tested. They are stopped with the test file. */
export async function startOurs(): Promise<RedisTarget[]> {
  return (await interopAddresses('redis')).map((address) => {
    const split = address.lastIndexOf(':');
    const port = Number(address.slice(split + 1));
    return { host: address.slice(0, split), port, close: async () => {} };
  });
}
