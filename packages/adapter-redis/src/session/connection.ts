import type { Connection } from '@lockstep/replica';
import type { ClientSession } from '../local/client-session.ts';
import { connectionLease } from '../state/lock-session.ts';
import { REDIS_PROTOCOL } from '../state/notification.ts';

/** A session as `lockstep clients` and the scheduler see it. */
export function connectionOf(session: ClientSession): Connection {
  const { address, server, id } = session;
  const [, host = address, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  return {
    protocol: REDIS_PROTOCOL,
    host,
    port: port === undefined ? undefined : Number(port),
    describe() {
      const lease = connectionLease(server.replica.state, id);
      return {
        user: session.authenticated ? session.user : undefined,
        name: session.name || undefined,
        library: `${session.libraryName} ${session.libraryVersion}`.trim() || undefined,
        leases: lease && [lease.handle],
      };
    },
    close: () => session.destroy(),
  };
}
