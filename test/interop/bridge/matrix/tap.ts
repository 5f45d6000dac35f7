import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';

const LOCK_NAME = /lock\d+x/;

/** Lies between the libraries and the server, and notes when each lock is named in a request. */
export class Tap {
  readonly #requests = new Map<string, number[]>();
  #names = 0;

  newLockName(): string {
    const name = `lock${++this.#names}x`;
    this.#requests.set(name, []);
    return name;
  }

  requestsSince(name: string, time: number): number {
    return this.#requests.get(name)!.filter((at) => at > time).length;
  }

  /** Resolves to an address that leads to this port of the server. */
  async open(port: number, signal: AbortSignal): Promise<string> {
    const listener = createServer({ noDelay: true }, (client) => {
      const server = connect({ port, host: '127.0.0.1', noDelay: true });
      client.on('data', (bytes: Buffer) => {
        const name = LOCK_NAME.exec(bytes.toString('latin1'))?.[0] ?? '';
        this.#requests.get(name)?.push(performance.now());
      });
      client.on('error', () => server.destroy()).pipe(server);
      server.on('error', () => client.destroy()).pipe(client);
    });
    await once(listener.listen({ port: 0, host: '127.0.0.1', signal }), 'listening');
    return `127.0.0.1:${(listener.address() as AddressInfo).port}`;
  }
}
