import type { IncomingMessage } from 'node:http';
import type { TLSSocket } from 'node:tls';
import type { EtcdDoorSettings } from '../local/door.ts';

const ANY = '*';

/** Which pages may ask over HTTP, and by which names of this machine. */
export class HttpRules {
  readonly #origins: ReadonlySet<string>;
  readonly #hosts: ReadonlySet<string>;

  constructor({ corsOrigins, hosts }: EtcdDoorSettings) {
    this.#origins = new Set(corsOrigins);
    this.#hosts = new Set(hosts);
  }

  /** What to tell a browser whose page asks; undefined: nothing, so that it keeps the answer. */
  originFor({ headers }: IncomingMessage): string | undefined {
    if (this.#origins.has(ANY)) return ANY;
    return this.#origins.has(headers.origin ?? '') ? headers.origin : undefined;
  }

  /** A page can give its own name this machine's address; no certificate would fit it, though. */
  knowsHost({ headers, socket }: IncomingMessage): boolean {
    if (this.#hosts.has(ANY) || (socket as Partial<TLSSocket>).encrypted) return true;
    const host = (headers.host ?? '').replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
    return this.#hosts.has(host);
  }
}
