// Unfinished TLS handshakes cost an unauthenticated client nothing, so they are limited.
import type { Socket } from 'node:net';
import type { Server } from 'node:tls';
import { HandshakeQueue } from './handshake-queue.ts';
import { countRefusal } from './limit-refusals.ts';
import { connectionStarterOf } from './node-internals.ts';

/** Without the time in the queue. Node.js's timeout restarts with each byte and closes nothing. */
const HANDSHAKE_MS_MAX = 10_000;
/** How many of the oldest handshakes are candidates for eviction. */
const CANDIDATES_MAX = 64;

/** Called twice for each TLS handshake: when it begins and when it ends. */
export type OnHandshake = (step: 'begun' | 'done' | 'failed') => void;

interface Handshake {
  readonly address: string;
  abort(reason: string): void;
}

/** The unfinished handshakes of ports that share a budget of file descriptors. */
export class HandshakePool {
  /** Oldest first. */
  readonly #pending = new Set<Handshake>();
  readonly #byAddress = new Map<string, number>();
  readonly #sizeMax: number;

  constructor(sizeMax: number = Number.POSITIVE_INFINITY) {
    this.#sizeMax = sizeMax;
  }

  /** A queue would overflow a small pool, and so evict clients that the kernel lets wait. */
  get fitsQueue(): boolean {
    return this.#sizeMax === Number.POSITIVE_INFINITY;
  }

  add(handshake: Handshake): void {
    this.#pending.add(handshake);
    this.#byAddress.set(handshake.address, this.#countOf(handshake) + 1);
    if (this.#pending.size > this.#sizeMax) this.makeRoom();
  }

  delete(handshake: Handshake): void {
    if (!this.#pending.delete(handshake)) return;
    const left = this.#countOf(handshake) - 1;
    if (left === 0) this.#byAddress.delete(handshake.address);
    else this.#byAddress.set(handshake.address, left);
  }

  /** Evicts an old handshake of the address that has the most. Never evicts the only one. */
  makeRoom(): void {
    if (this.#pending.size < 2) return;
    let chosen: Handshake | undefined;
    let compared = 0;
    for (const one of this.#pending) {
      if (chosen === undefined || this.#countOf(one) > this.#countOf(chosen)) chosen = one;
      if (++compared === CANDIDATES_MAX) break;
    }
    if (chosen === undefined) return;
    countRefusal('tls-handshakes');
    chosen.abort('too many TLS handshakes are unfinished');
  }

  #countOf({ address }: Handshake): number {
    return this.#byAddress.get(address) ?? 0;
  }
}

/**
 * Queues handshakes, and ends those that time out, are evicted, or are unfinished when the server
 * closes. Node.js's own listener, which starts a handshake, must be the last for `connection`.
 */
export function watchHandshakes(
  server: Server,
  poolOf: () => HandshakePool,
  refused: (address: string, reason: string) => void,
  onHandshake?: OnHandshake,
): void {
  // Node.js does not say which TCP socket a TLS socket wraps.
  const nameOf = ({ localAddress, remoteAddress, remotePort }: Socket): string =>
    `${localAddress} ${remoteAddress} ${remotePort}`;
  const shaking = new Map<string, { socket: Socket; end(step: 'done' | 'failed'): void }>();
  const queue = new HandshakeQueue();
  const startTls = connectionStarterOf(server);
  server.off('connection', startTls);
  server.on('connection', (socket: Socket) => {
    const [name, pool] = [nameOf(socket), poolOf()];
    const handshake: Handshake = {
      address: socket.remoteAddress ?? 'a client',
      abort(reason) {
        refused(this.address, reason);
        end('failed');
        socket.destroy();
      },
    };
    const late = `its TLS handshake took more than ${HANDSHAKE_MS_MAX / 1000} s`;
    const arm = (ms: number) => setTimeout(() => handshake.abort(late), ms).unref();
    let timer = arm(HANDSHAKE_MS_MAX);
    let hasEnded = false;
    const end = (step: 'done' | 'failed'): void => {
      if (hasEnded) return;
      hasEnded = true;
      clearTimeout(timer);
      pool.delete(handshake);
      if (shaking.get(name)?.socket === socket) shaking.delete(name);
      onHandshake?.(step);
    };
    shaking.set(name, { socket, end });
    onHandshake?.('begun');
    socket.once('close', () => end('failed'));
    if (pool.fitsQueue) {
      const acceptedMs = performance.now();
      let usedMs = 0;
      const onQueued = (): void => {
        usedMs = performance.now() - acceptedMs;
        clearTimeout(timer);
      };
      queue.add(socket, onQueued, () => {
        timer = arm(Math.max(1, Math.ceil(HANDSHAKE_MS_MAX - usedMs)));
        startTls.call(server, socket);
      });
    } else startTls.call(server, socket);
    pool.add(handshake);
  });
  server.prependListener('secureConnection', (socket) => shaking.get(nameOf(socket))?.end('done'));
  // `close` waits for all sockets, but its caller can end only those that finished the handshake.
  const close = server.close.bind(server);
  server.close = (done) => {
    for (const { socket } of shaking.values()) socket.destroy();
    return close(done);
  };
}
