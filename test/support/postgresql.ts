import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { postgresql } from '../../packages/fencing/examples/postgresql.ts';

export interface PostgresqlOnTcp {
  readonly port: number;
  stop(): Promise<void>;
}

/** JDBC needs TCP, so a port on loopback is forwarded to the server's socket. */
export async function startPostgresqlOnTcp(): Promise<PostgresqlOnTcp> {
  const server = await postgresql.start(true, '');
  if (server === undefined) throw new Error('PostgreSQL is not installed');
  const forwarder = createServer((socket) => {
    pipeline(socket, connect(join(server.address, '.s.PGSQL.5432')), socket, () => {});
  });
  await once(forwarder.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (forwarder.address() as AddressInfo).port,
    async stop() {
      forwarder.close();
      await server.stop();
    },
  };
}
