import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { FOREIGN_ORIGIN, HttpRules, type Secrets, UNKNOWN_HOST } from '@lockstep/listener';
import { type Query, type Reply, TOKEN_HEADER, textReply } from '../wire/call.ts';

export interface AccessOptions {
  /** Grants access to all keys and sessions. Without it, only tenants' secrets are checked. */
  readonly token?: string | Secrets | undefined;
  readonly corsOrigins?: readonly string[];
  /** Host names accepted over plain HTTP, besides IP addresses and `localhost`. Default: all. */
  readonly hosts?: readonly string[];
}

/** Digests have a fixed length, so comparing them does not reveal the length of the token. */
const digestOf = (token: string): Buffer => createHash('sha256').update(token, 'latin1').digest();

const EXPOSED = `X-Consul-Index, X-Consul-KnownLeader, X-Consul-LastContact, ${TOKEN_HEADER}`;
const OPEN_PATHS = /^\/(v1\/status\/|v1\/catalog\/datacenters$|$)/;
const NO_HEADERS: readonly string[] = [];

/** The port's own token and its rules for web pages. No request affects the whole cluster. */
export class Access {
  readonly #rules: HttpRules;
  readonly #tokens: Secrets | undefined;
  #hashed: readonly string[] = [];
  #digests: readonly Buffer[] = [];

  constructor({ token, corsOrigins = [], hosts = ['*'] }: AccessOptions) {
    this.#rules = new HttpRules({ corsOrigins, hosts });
    this.#tokens = typeof token === 'string' ? { value: [token], latest: [token] } : token;
  }

  get hasPortToken(): boolean {
    return this.#tokens !== undefined;
  }

  /** Refuses requests from foreign web pages, and under unknown host names. */
  refusal(request: IncomingMessage): Reply | undefined {
    if (!this.#rules.allowsOrigin(request)) return textReply(403, FOREIGN_ORIGIN);
    return this.#rules.knowsHost(request) ? undefined : textReply(421, UNKNOWN_HOST);
  }

  isPortToken(token: string): boolean {
    if (this.#tokens === undefined || token === '') return false;
    // Only an unknown token causes a check of the token file.
    return this.#isAmong(this.#tokens.latest, token) || this.#isAmong(this.#tokens.value, token);
  }

  #isAmong(tokens: readonly string[], token: string): boolean {
    if (tokens !== this.#hashed) this.#digests = tokens.map(digestOf);
    this.#hashed = tokens;
    const digest = digestOf(token);
    return this.#digests.some((one) => timingSafeEqual(digest, one));
  }

  /** For a page whose origin `--cors` lists. */
  corsHeaders(request: IncomingMessage): readonly string[] {
    const origin = request.headers.origin && this.#rules.originFor(request);
    if (!origin) return NO_HEADERS;
    return Object.entries({
      'Access-Control-Allow-Origin': origin,
      'Access-Control-Allow-Methods': 'GET, PUT, DELETE',
      'Access-Control-Allow-Headers': 'Authorization, Content-Type, X-Consul-Token',
      'Access-Control-Expose-Headers': EXPOSED,
      Vary: 'Origin',
    }).flat();
  }
}

/** As in Consul, probes need no token. Browsers send none with a preflight. */
export const needsNoToken = ({ method }: IncomingMessage, path: string): boolean =>
  OPEN_PATHS.test(path) || method === 'OPTIONS';

/** In Consul's order of precedence. */
export function tokenOf(request: IncomingMessage, query: Query): string {
  const { headers } = request;
  let header = headers['x-consul-token'] as string | undefined;
  // Node.js joins a repeated header, and Go takes the first.
  if (header?.includes(',')) header = request.headersDistinct['x-consul-token']![0];
  const bearer = headers.authorization && /^bearer +(.*)$/i.exec(headers.authorization)?.[1];
  return query.get('token') || header || bearer || '';
}
