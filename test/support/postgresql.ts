import { join } from 'node:path';
import { postgresql } from '../../packages/fencing/examples/postgresql.ts';
import { Relay } from './relay.ts';

export interface PostgresqlOnTcp {
  readonly port: number;
  stop(): Promise<void>;
}

/** JDBC needs TCP, so a port on loopback is forwarded to the server's socket. */
export async function startPostgresqlOnTcp(): Promise<PostgresqlOnTcp> {
  const server = await postgresql.start(true, '');
  if (server === undefined) throw new Error('PostgreSQL is not installed');
  const forwarder = await Relay.to(join(server.address, '.s.PGSQL.5432'));
  return {
    port: forwarder.port,
    async stop() {
      forwarder.close();
      await server.stop();
    },
  };
}
