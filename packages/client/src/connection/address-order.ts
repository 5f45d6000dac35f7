// One DNS name may resolve to several members. gRPC uses the first address that accepts a
// connection, even if that member has lost its quorum.
import dns from 'node:dns';
import { isIP } from 'node:net';
import { settled } from '../async/wait.ts';

/** A slower lookup is not waited for: the last known addresses are used. */
const LOOKUP_MS_MAX = 250;
const FAILED_MAX = 32;
const HOST_AND_PORT = /^\[?(.*?)\]?:(\d+)$/;

/** Orders the addresses of one endpoint so that those that failed come last. */
export class AddressOrder {
  readonly #host: string;
  readonly #port: string;
  /** The latest failure is last. */
  #failed: string[] = [];
  #known: string[] = [];
  #lookup: Promise<void> | undefined;

  constructor(address: string) {
    [, this.#host = '', this.#port = ''] = HOST_AND_PORT.exec(address) ?? [];
  }

  /** `peer` is the `ip:port` to which a failed session was connected. */
  failed(peer: string | undefined): void {
    const ip = HOST_AND_PORT.exec(peer ?? '')?.[1] ?? '';
    if (isIP(ip) === 0 || isIP(this.#host) !== 0) return;
    this.#failed = [...this.#failed.filter((one) => one !== ip), ip].slice(-FAILED_MAX);
  }

  /** The gRPC target of the next session. Undefined: gRPC resolves the name itself. */
  async target(closing: AbortSignal): Promise<string | undefined> {
    // A gRPC target has one address family. Use the family that was last connected to.
    const family = isIP(this.#failed.at(-1) ?? '');
    if (family === 0) return undefined;
    await settled(this.#lookUp(), LOOKUP_MS_MAX, closing);
    const ordered = this.#known
      .filter((ip) => isIP(ip) === family)
      .sort((a, b) => this.#failed.indexOf(a) - this.#failed.indexOf(b))
      .map((ip) => `${family === 6 ? `[${ip}]` : ip}:${this.#port}`);
    return ordered.length < 2 ? undefined : `ipv${family}:${ordered.join(',')}`;
  }

  #lookUp(): Promise<void> {
    this.#lookup ??= dns.promises
      .lookup(this.#host, { all: true })
      .then((found) => {
        this.#known = found.map(({ address }) => address);
      })
      .catch(() => undefined)
      .finally(() => {
        this.#lookup = undefined;
      });
    return this.#lookup;
  }
}
