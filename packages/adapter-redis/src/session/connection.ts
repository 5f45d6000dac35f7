import type { Consumer } from '@lockstep/listener';
import { clientOn } from '@lockstep/listener';
import type { Connection } from '@lockstep/replica';
import type { ClientSession } from '../local/client-session.ts';
import { connectionLease } from '../state/lock-session.ts';
import { REDIS_PROTOCOL } from '../state/notification.ts';

/** The memory of a watched key or a request, and of a queued argument, besides its bytes. */
const OBJECT_BYTES = 300;
const WORD_BYTES = 32;

function heldBytes(session: ClientSession & Consumer): number {
  const { multi, pending, name, libraryName, libraryVersion, server } = session;
  const inFlight = pending === 0 ? 0 : session.buffers.argvMem + OBJECT_BYTES * pending;
  const queued = multi.open ? multi.open.sizeBytes + WORD_BYTES * multi.open.words : 0;
  const watched = 2 * multi.watchedBytes + OBJECT_BYTES * multi.watched.length;
  const names = name.length + libraryName.length + libraryVersion.length;
  return (
    session.backlogBytes() + inFlight + queued + watched + names + server.tracking.bytesOf(session)
  );
}

/** A session as `lockstep clients` and the scheduler see it. */
export function connectionOf(
  session: ClientSession & Consumer,
  certificateName: string | undefined,
): Connection {
  const { address, server, id } = session;
  const [, host = address, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  return {
    protocol: REDIS_PROTOCOL,
    host,
    port: port === undefined ? undefined : Number(port),
    certificateName,
    database: () => session.db,
    heldBytes: () => heldBytes(session),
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

/** Names the client at `host:port` in a refusal. */
export const clientAt = (address: string): string =>
  clientOn('redis', address.replace(/:\d+$/, ''));
