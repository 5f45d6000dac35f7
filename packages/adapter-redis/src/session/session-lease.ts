import type { Timer } from '@lockstep/model';
import type { ServerContext } from '../local/client-session.ts';
import { connectionLease, sessionLockTtl } from '../state/lock-session.ts';

const RENEWALS_PER_TTL = 3;

interface Connection {
  readonly id: number;
  readonly closed: boolean;
  destroy(): void;
}

/** Renews the lease of a connection's SESSION locks while the connection is open. */
export class SessionLease {
  readonly #server: ServerContext;
  readonly #connection: Connection;
  #renewal: Timer | undefined;

  constructor(server: ServerContext, connection: Connection) {
    this.#server = server;
    this.#connection = connection;
  }

  /** Starts renewing if the connection has a lease now. */
  adopt(): void {
    if (this.#renewal !== undefined) return;
    const { id, closed } = this.#connection;
    if (connectionLease(this.#server.replica.state, id) === undefined) return;
    if (closed) this.#server.endConnection(id);
    else this.keep();
  }

  keep(): void {
    const ttlMs = this.#server.replica.state.option(sessionLockTtl);
    this.#renewal = this.#server.clock.setTimer(ttlMs / RENEWALS_PER_TTL, () => this.#renew());
  }

  /** Releases the locks of a connection that has closed. */
  end(): void {
    if (this.#renewal === undefined) return;
    this.#renewal.cancel();
    this.#server.endConnection(this.#connection.id);
  }

  #renew(): void {
    const connection = this.#connection;
    const lease = connectionLease(this.#server.replica.state, connection.id);
    if (connection.closed) return;
    // The locks are lost. Closing the connection is how their holder finds out.
    if (lease === undefined) {
      connection.destroy();
      return;
    }
    this.#server.replica.renew(lease.handle, {
      renewed: (alive) => {
        if (!alive) connection.destroy();
        else if (!connection.closed) this.keep();
      },
      failed: () => {
        if (!connection.closed) this.keep();
      },
    });
  }
}
