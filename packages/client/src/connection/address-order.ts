// One DNS name may resolve to several members. Node.js uses the first address that accepts a
// connection, even if that member has lost its quorum.
import dns, { type LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { settled } from '../async/wait.ts';

/** A slower lookup is not waited for: the last known addresses are used. */
const LOOKUP_MS_MAX = 250;
const FAILED_MAX = 32;

/** Orders the addresses of one endpoint so that those that failed come last. */
export class AddressOrder {
  /** The latest failure is last. */
  #failed: string[] = [];
  #known: LookupAddress[] = [];
  #running: Promise<void> | undefined;

  /**
   * `ip` is the address to which a failed session was connected. Without one the order rotates,
   * because Node.js gives only the last address more than 250 ms.
   */
  failed(ip: string | undefined = this.#ordered()[0]?.address): void {
    if (ip === undefined) return;
    this.#failed = [...this.#failed.filter((one) => one !== ip), ip].slice(-FAILED_MAX);
  }

  #ordered(): LookupAddress[] {
    const rank = ({ address }: LookupAddress): number => this.#failed.indexOf(address);
    return this.#known.toSorted((a, b) => rank(a) - rank(b));
  }

  /** For a socket with `autoSelectFamily`, which tries all addresses. */
  readonly lookup: LookupFunction = (host, _options, done) => {
    this.#running ??= dns.promises
      .lookup(host, { all: true })
      .then((found) => {
        this.#known = found;
      })
      .finally(() => {
        this.#running = undefined;
      });
    (this.#known.length === 0 ? this.#running : settled(this.#running, LOOKUP_MS_MAX)).then(
      () => done(null, this.#ordered()),
      (error) => done(error, []),
    );
  };
}
