import type { Socket } from 'node:net';
import { Relay, splice } from '../../../support/relay.ts';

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
    const serve = (client: Socket, relay: Relay): void => {
      client.on('data', (bytes: Buffer) => {
        const name = LOCK_NAME.exec(bytes.toString('latin1'))?.[0] ?? '';
        this.#requests.get(name)?.push(performance.now());
      });
      splice(client, relay.connect(port));
    };
    return (await Relay.open(serve, { signal })).address;
  }
}
