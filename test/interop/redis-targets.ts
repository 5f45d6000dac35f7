import { interopAddresses } from '../support/interop-cluster.ts';
import { accepts, Server } from '../support/launcher.ts';
import { type RedisSettings, redis } from '../support/originals.ts';
import { freePort } from '../support/ports.ts';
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
  startServer({ program, flags: ['--save', ''] });

/** Starts a real Sentinel that watches the master `main`. */
export const startSentinel = (masterPort: number): Promise<RedisTarget> =>
  startServer({ lines: [`sentinel monitor main 127.0.0.1 ${masterPort} 1`] });

async function startServer(settings: Omit<RedisSettings, 'port'>): Promise<RedisTarget> {
  const port = await freePort();
  const server = await new Server(redis({ port, ...settings })).serve(() => accepts(port));
  return { host: '127.0.0.1', port, close: () => server.stop() };
}

/** The members that are tested. They are stopped with the test file. */
export async function startOurs(): Promise<RedisTarget[]> {
  return (await interopAddresses('redis')).map((address) => {
    const split = address.lastIndexOf(':');
    const port = Number(address.slice(split + 1));
    return { host: address.slice(0, split), port, close: async () => {} };
  });
}
