import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** A port on loopback, or the path of a Unix socket. */
type Target = number | string;

export interface RelayOptions {
  /** Where it listens. The default is any free port of 127.0.0.1. */
  readonly host?: string;
  readonly port?: number;
  /** A client that has ended its side can still be sent bytes. */
  readonly allowHalfOpen?: boolean;
  /** Closes the relay. */
  readonly signal?: AbortSignal;
}

/** Passes the bytes of each socket to the other. An error of one destroys both. */
export function splice(client: Socket, server: Socket): void {
  client.on('error', () => server.destroy()).pipe(server);
  server.on('error', () => client.destroy()).pipe(client);
}

/** A TCP port between clients and a server. It ignores the errors of its sockets, and closes them at its end. */
export class Relay {
  port = 0;
  readonly #listener;
  readonly #sockets = new Set<Socket>();

  private constructor(allowHalfOpen = false) {
    this.#listener = createServer({ noDelay: true, allowHalfOpen });
  }

  /** `serve` gets each client. It calls `connect`, and moves the bytes. */
  static async open(
    serve: (client: Socket, relay: Relay) => unknown,
    { host = '127.0.0.1', port = 0, allowHalfOpen, signal }: RelayOptions = {},
  ): Promise<Relay> {
    const relay = new Relay(allowHalfOpen);
    relay.#listener.on('connection', (client) => serve(relay.#own(client), relay));
    await once(relay.#listener.listen(port, host), 'listening');
    relay.port = (relay.#listener.address() as AddressInfo).port;
    signal?.addEventListener('abort', () => relay.close());
    return relay;
  }

  /** Passes all bytes on unchanged. */
  static to(target: Target, options?: RelayOptions): Promise<Relay> {
    return Relay.open((client, relay) => splice(client, relay.connect(target)), options);
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  connect(target: Target, allowHalfOpen = false): Socket {
    const to = typeof target === 'string' ? { path: target } : { port: target, host: '127.0.0.1' };
    return this.#own(connect({ ...to, noDelay: true, allowHalfOpen }));
  }

  /** Breaks all connections, and goes on accepting new ones. */
  reset(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.#listener.close();
    this.reset();
  }

  #own(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket));
  }
}
