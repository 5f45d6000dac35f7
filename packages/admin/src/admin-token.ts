import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';

const LOGIN_SECONDS = 12 * 3600;
const LOGOUTS_MAX = 10_000;

const digest = (text: string): Buffer => createHash('sha256').update(text).digest();

/** Compares digests, so that the time shows neither the contents nor the length of a secret. */
const isEqual = (a: string, b: string): boolean => timingSafeEqual(digest(a), digest(b));

/**
 * The admin token, and the logins of browsers. A login is a cookie that holds its expiry, signed
 * with the token. Every member with the same token accepts it, also after a restart.
 */
export class AdminToken {
  readonly #token: string;
  readonly #wallMs: () => number;
  readonly #loggedOut = new Set<string>();
  /** WebSockets are authenticated only once, so a logout has to close them. */
  readonly #upgraded = new Map<Socket, string>();

  constructor(token: string, wallMs: () => number) {
    this.#token = token;
    this.#wallMs = wallMs;
  }

  matches(text: string): boolean {
    return isEqual(text, this.#token);
  }

  /** How the request proves that its sender knows the token, if it does. */
  proofOf(request: IncomingMessage): 'bearer' | 'login' | undefined {
    const bearer = bearerOf(request);
    if (bearer !== undefined && this.matches(bearer)) return 'bearer';
    const login = this.#loginOf(request);
    if (login === undefined) return undefined;
    if (request.headers.upgrade !== undefined) this.#closeWithLogin(request.socket, login);
    return 'login';
  }

  /** Returns the Set-Cookie header. */
  logIn(request: IncomingMessage): string {
    const claim = `${this.#wallMs() + LOGIN_SECONDS * 1000}.${randomBytes(16).toString('hex')}`;
    return cookie(request, `${claim}.${this.#sign(claim)}`, LOGIN_SECONDS);
  }

  /** Returns the Set-Cookie header. Only this member refuses a copy of the cookie afterwards. */
  logOut(request: IncomingMessage): string {
    const login = this.#loginOf(request);
    if (login !== undefined) this.#loggedOut.add(login);
    if (this.#loggedOut.size > LOGOUTS_MAX) {
      this.#loggedOut.delete(this.#loggedOut.values().next().value!);
    }
    for (const [socket, its] of this.#upgraded) if (its === login) socket.destroy();
    return cookie(request, '', 0);
  }

  #sign(claim: string): string {
    return createHmac('sha256', this.#token).update(`login ${claim}`).digest('hex');
  }

  #loginOf(request: IncomingMessage): string | undefined {
    const prefix = `${cookieName(request)}=`;
    return (request.headers.cookie ?? '')
      .split(/; */)
      .filter((pair) => pair.startsWith(prefix))
      .map((pair) => pair.slice(prefix.length))
      .find((login) => this.#isValid(login));
  }

  #isValid(login: string): boolean {
    const claim = login.split('.', 2).join('.');
    const isSigned = isEqual(login, `${claim}.${this.#sign(claim)}`);
    return isSigned && this.#msLeft(login) > 0 && !this.#loggedOut.has(login);
  }

  #msLeft(login: string): number {
    return Number.parseInt(login, 10) - this.#wallMs();
  }

  #closeWithLogin(socket: Socket, login: string): void {
    if (this.#upgraded.has(socket) || socket.destroyed) return;
    this.#upgraded.set(socket, login);
    const expiry = setTimeout(() => socket.destroy(), this.#msLeft(login)).unref();
    socket.once('close', () => {
      clearTimeout(expiry);
      this.#upgraded.delete(socket);
    });
  }
}

export const bearerOf = ({ headers }: IncomingMessage): string | undefined =>
  /^Bearer +(.+)$/i.exec(headers.authorization ?? '')?.[1];

const isSecure = ({ socket }: IncomingMessage): boolean =>
  (socket as Partial<TLSSocket>).encrypted === true;

/** Browsers let no other host and no plain HTTP page set a cookie with the prefix. */
const cookieName = (request: IncomingMessage): string =>
  isSecure(request) ? '__Host-lockstep-login' : 'lockstep-login';

const cookie = (request: IncomingMessage, value: string, seconds: number): string =>
  `${cookieName(request)}=${value}; Max-Age=${seconds}; Path=/; HttpOnly; SameSite=Strict` +
  (isSecure(request) ? '; Secure' : '');
