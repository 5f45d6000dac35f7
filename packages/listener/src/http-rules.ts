import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { isMeant } from './host-name.ts';

const ANY = '*';

export const FOREIGN_ORIGIN = 'The Origin of this request is not allowed. Add it to --cors.\n';
export const UNKNOWN_HOST =
  'The Host of this request is not allowed. Add it to --host-whitelist, or use TLS.\n';

/**
 * Which web pages may send requests, and under which host names. A browser sends a plain POST or
 * opens a WebSocket without a preflight, so the server itself must refuse before anything runs.
 */
export class HttpRules {
  readonly #origins: ReadonlySet<string>;
  readonly #hosts: readonly string[];

  constructor({
    corsOrigins,
    hosts,
  }: Readonly<Record<'corsOrigins' | 'hosts', readonly string[]>>) {
    this.#origins = new Set(corsOrigins.map(canonicalOrigin).filter((origin) => origin !== ''));
    this.#hosts = hosts.map((host) => host.trim().toLowerCase());
  }

  /** Browsers send an Origin with every POST and WebSocket; most other clients send none. */
  allowsOrigin(request: IncomingMessage): boolean {
    if (request.headers.origin === undefined) return true;
    return this.originFor(request) !== undefined || this.#isOwnOrigin(request);
  }

  /** The value of Access-Control-Allow-Origin; undefined when --cors does not list the origin. */
  originFor({ headers: { origin } }: IncomingMessage): string | undefined {
    if (this.#origins.has(ANY)) return ANY;
    return origin !== undefined && this.#origins.has(canonicalOrigin(origin)) ? origin : undefined;
  }

  knowsHost(request: IncomingMessage): boolean {
    return this.#hosts.includes(ANY) || isMeant(request, this.#hosts);
  }

  /**
   * WebSocket libraries send the server's own address as the origin. So does a page after DNS
   * rebinding, so the host must be one that nobody else can point at this machine.
   */
  #isOwnOrigin(request: IncomingMessage): boolean {
    const { origin = '', host = '' } = request.headers;
    const own = `${isEncrypted(request) ? 'https' : 'http'}://${host}`;
    if (canonicalOrigin(origin) !== canonicalOrigin(own)) return false;
    const name = hostName(request);
    if (isEncrypted(request) || name === 'localhost' || isIP(name) !== 0) return true;
    return name !== ANY && this.#hosts.includes(name);
  }
}

const isEncrypted = ({ socket }: IncomingMessage): boolean =>
  (socket as Partial<TLSSocket>).encrypted === true;

function hostName({ headers: { host = '' } }: IncomingMessage): string {
  const withoutPort = host.toLowerCase().replace(/:\d+$/, '');
  return withoutPort.replace(/^\[(.*)\]$/, '$1');
}

/** As a browser writes it: lower case, without a default port or a path. */
function canonicalOrigin(given: string): string {
  const text = given.trim();
  const origin = URL.canParse(text) ? new URL(text).origin : 'null';
  return origin === 'null' ? text : origin;
}
