import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { TLSSocket } from 'node:tls';
import type { LocalSecret, Secrets } from '@lockstep/listener';

export const LOGIN_SECONDS = 12 * 3600;
export const LOGOUTS_MAX = 10_000;
export const TICKET_SECONDS = 300;
export const TICKET_PREFIX = 'ticket-';
const TICKETS_MAX = 100;
const SWEEP_MS = 1000;

const digest = (text: string): Buffer => createHash('sha256').update(text).digest();

/** Compares digests, so that timing reveals neither the contents nor the length of a secret. */
export const isEqual = (a: string, b: string): boolean => timingSafeEqual(digest(a), digest(b));

export const sign = (token: string, claim: string): string =>
  createHmac('sha256', token).update(`login ${claim}`).digest('hex');

/** The valid credentials of a request. */
interface Proof {
  readonly token: string;
  readonly kind: ProofKind;
  /** The cookie of a console login. */
  readonly login?: string;
}

/** In the words of the audit log. */
export type ProofKind = 'admin token' | 'console login' | 'local secret';

export interface AdminSecrets {
  /** The admin token. With one, loopback and ordinary client certificates are not trusted. */
  readonly token?: string | Secrets | undefined;
  /** Lets root and the member's user prove who they are. */
  readonly localSecret?: LocalSecret | undefined;
}

/**
 * The admin tokens, and the logins of browsers. A login is a cookie that holds its expiry, signed
 * with the token that was typed. Every member accepts it while it accepts that token, also after a
 * restart. Without an admin token, a random one that never leaves this process signs the logins.
 */
export class AdminToken {
  /** False if the member was started without an admin token. */
  readonly isSet: boolean;
  readonly localSecret: LocalSecret | undefined;
  readonly #tokens: () => readonly string[];
  readonly #wallMs: () => number;
  readonly #loggedOut = new Set<string>();
  readonly #open = new Map<IncomingMessage, Proof>();
  readonly #tickets = new Map<string, { readonly token: string; readonly endsAt: number }>();
  #sweeper: NodeJS.Timeout | undefined;

  constructor(secrets: AdminSecrets, wallMs: () => number) {
    const { token = randomBytes(32).toString('hex'), localSecret } = secrets;
    this.isSet = secrets.token !== undefined;
    this.localSecret = localSecret;
    this.#tokens = typeof token === 'string' ? () => [token] : () => token.value;
    this.#wallMs = wallMs;
  }

  /** How the request is authenticated, if it is. */
  proofOf(request: IncomingMessage): ProofKind | undefined {
    return this.#proofOf(request)?.kind;
  }

  /** Text that `logIn` accepts once in place of a token. The caller must be an administrator. */
  newTicket(request: IncomingMessage): string {
    const ticket = TICKET_PREFIX + randomBytes(24).toString('hex');
    const token = this.#proofOf(request)?.token ?? this.#tokens()[0]!;
    this.#tickets.set(ticket, { token, endsAt: this.#wallMs() + TICKET_SECONDS * 1000 });
    if (this.#tickets.size > TICKETS_MAX) this.#tickets.delete(this.#tickets.keys().next().value!);
    return ticket;
  }

  /** WebSockets and watches authenticate only once, so close them when the token or login ends. */
  closeWithProof(request: IncomingMessage, response: ServerResponse): void {
    const proof = this.#proofOf(request);
    if (proof === undefined) return;
    this.#open.set(request, proof);
    response.once('finish', () => this.#open.delete(request));
    this.#sweeper ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  /** Returns the Set-Cookie header; undefined if `typed` is no valid token or ticket. */
  logIn(request: IncomingMessage, typed: string): string | undefined {
    const token = this.#find(this.#redeem(typed) ?? typed);
    if (token === undefined) return undefined;
    const claim = `${this.#wallMs() + LOGIN_SECONDS * 1000}.${randomBytes(16).toString('hex')}`;
    return cookie(request, `${claim}.${sign(token, claim)}`, LOGIN_SECONDS);
  }

  /** Returns the Set-Cookie header. Only this member refuses a copy of the cookie afterwards. */
  logOut(request: IncomingMessage): string {
    const login = this.#loginOf(request)?.login;
    if (login !== undefined) this.#loggedOut.add(login);
    if (this.#loggedOut.size > LOGOUTS_MAX) {
      this.#loggedOut.delete(this.#loggedOut.values().next().value!);
    }
    this.#sweep();
    return cookie(request, '', 0);
  }

  #redeem(ticket: string): string | undefined {
    const found = this.#tickets.get(ticket);
    this.#tickets.delete(ticket);
    return found && found.endsAt > this.#wallMs() ? found.token : undefined;
  }

  #proofOf(request: IncomingMessage): Proof | undefined {
    if (this.localSecret?.accepts(request.socket, request.headers.authorization)) {
      return { token: this.#tokens()[0]!, kind: 'local secret' };
    }
    const token = this.#find(bearerOf(request));
    return token === undefined ? this.#loginOf(request) : { token, kind: 'admin token' };
  }

  #find(text: string | undefined): string | undefined {
    return text === undefined ? undefined : this.#tokens().find((token) => isEqual(text, token));
  }

  #loginOf(request: IncomingMessage): Proof | undefined {
    for (const login of loginsOf(request)) {
      const claim = login.split('.', 2).join('.');
      const token = this.#tokens().find((one) => isEqual(login, `${claim}.${sign(one, claim)}`));
      if (token === undefined || this.#hasEnded(login)) continue;
      return { token, kind: 'console login', login };
    }
    return undefined;
  }

  #hasEnded(login: string): boolean {
    return Number.parseInt(login, 10) <= this.#wallMs() || this.#loggedOut.has(login);
  }

  #sweep(): void {
    const tokens = this.#tokens();
    for (const [request, { token, login }] of this.#open) {
      const isOver = !tokens.includes(token) || (login !== undefined && this.#hasEnded(login));
      if (isOver) request.socket.destroy();
      if (request.socket.destroyed) this.#open.delete(request);
    }
    if (this.#open.size > 0) return;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }
}

export const bearerOf = ({ headers }: IncomingMessage): string | undefined =>
  /^Bearer +(.+)$/i.exec(headers.authorization ?? '')?.[1];

const isSecure = ({ socket }: IncomingMessage): boolean =>
  (socket as Partial<TLSSocket>).encrypted === true;

/** Browsers let neither another host nor a plain HTTP page set a `__Host-` cookie. */
const cookieName = (request: IncomingMessage): string =>
  isSecure(request) ? '__Host-lockstep-login' : 'lockstep-login';

/** The values of the request's login cookies. */
export function loginsOf(request: IncomingMessage): string[] {
  const prefix = `${cookieName(request)}=`;
  const pairs = (request.headers.cookie ?? '').split(/; */);
  return pairs.filter((pair) => pair.startsWith(prefix)).map((pair) => pair.slice(prefix.length));
}

export const cookie = (request: IncomingMessage, value: string, seconds: number): string =>
  `${cookieName(request)}=${value}; Max-Age=${seconds}; Path=/; HttpOnly; SameSite=Strict` +
  (isSecure(request) ? '; Secure' : '');
