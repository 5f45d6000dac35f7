import type { Server, Socket } from 'node:net';
import { clientOn, countRefusal } from '@lockstep/listener';
import { unmappedIp } from '@lockstep/model';

/** Limits open connections per IP address, so that one client cannot use them all. */
export class ConnectionLimiter {
  readonly #total: number;
  readonly #share: number;
  readonly #taken = new Map<string, number>();
  #count = 0;

  constructor(total: number, share: number) {
    this.#total = total;
    this.#share = share;
  }

  /** Reserves a slot. Returns undefined if the total or the address's share is used up. */
  take(address: string): { leave(): void } | undefined {
    const taken = this.#taken.get(address) ?? 0;
    if (this.#count >= this.#total || taken >= this.#share) {
      countRefusal('peer-connections', clientOn('peer', address));
      return undefined;
    }
    this.#count += 1;
    this.#taken.set(address, taken + 1);
    return { leave: () => this.#leave(address) };
  }

  #leave(address: string): void {
    this.#count -= 1;
    const left = (this.#taken.get(address) ?? 1) - 1;
    if (left === 0) this.#taken.delete(address);
    else this.#taken.set(address, left);
  }
}

/** Closes connections that exceed the limits. */
export function limitConnections(
  server: Server,
  limiter: ConnectionLimiter,
  refused: (reason: string) => void,
): void {
  server.prependListener('connection', (socket: Socket) => {
    const from = originOf(socket);
    const slot = limiter.take(from);
    if (slot !== undefined) socket.once('close', () => slot.leave());
    else {
      refused(`too many connections from ${from}`);
      socket.destroy();
    }
  });
}

/** Omits the port, which differs with each attempt. */
export function originOf(socket: Socket): string {
  return unmappedIp(socket.remoteAddress ?? 'an incoming connection');
}
