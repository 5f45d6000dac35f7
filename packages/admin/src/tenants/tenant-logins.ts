// A tenant's login in a browser. The cookie is signed with the secret that was typed, so every
// member accepts it until that secret is revoked. It does not contain the secret.
import { randomBytes } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock, Principal } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { isSignedLogin, signLogin, tenantsOf } from '@lockstep/tenants';
import { cookie, LOGIN_SECONDS, LOGOUTS_MAX, loginsOf } from '../admin-token.ts';

const LOGIN = /^(tenant-(\d+)-(\d+)\.\w+)\.([\da-f]{128})$/;

export interface TenantLogin {
  readonly principal: Principal;
  readonly text: string;
  readonly endsAt: number;
}

export class TenantLogins {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #loggedOut = new Set<string>();
  readonly #open = new Map<IncomingMessage, string>();

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  /** Returns the Set-Cookie header. */
  logIn(request: IncomingMessage, principal: Principal, secret: string): string {
    const endsAt = Math.floor(this.#clock.wallMs()) + LOGIN_SECONDS * 1000;
    const claim = `tenant-${principal}-${endsAt}.${randomBytes(16).toString('hex')}`;
    return cookie(request, `${claim}.${signLogin(secret, claim)}`, LOGIN_SECONDS);
  }

  /** Only this member refuses a copy of the cookie afterwards. */
  logOut(request: IncomingMessage): void {
    const text = this.of(request)?.text;
    if (text === undefined) return;
    this.#loggedOut.add(text);
    if (this.#loggedOut.size > LOGOUTS_MAX) {
      this.#loggedOut.delete(this.#loggedOut.values().next().value!);
    }
    for (const [open, login] of this.#open) if (login === text) open.socket.destroy();
  }

  of(request: IncomingMessage): TenantLogin | undefined {
    // A browser sends one, and each costs a signature check.
    for (const text of loginsOf(request).slice(0, 2)) {
      const [, claim, principal, endsAt, signature] = LOGIN.exec(text) ?? [];
      const key = claim && this.#keyOf(Number(principal));
      if (!key || !isSignedLogin(key, claim, signature!) || this.#loggedOut.has(text)) continue;
      const login = { principal: Number(principal), text, endsAt: Number(endsAt) };
      if (login.endsAt > this.#clock.wallMs()) return login;
    }
    return undefined;
  }

  /** WebSockets and watches authenticate only once, so close them when the login ends. */
  closeWithLogin(request: IncomingMessage, response: ServerResponse): void {
    const login = this.of(request);
    const { socket } = request;
    if (login === undefined || socket.destroyed) return;
    const timer = this.#clock.setTimer(login.endsAt - this.#clock.wallMs(), () => socket.destroy());
    const forget = (): void => {
      timer.cancel();
      this.#open.delete(request);
      socket.off('close', forget);
    };
    this.#open.set(request, login.text);
    response.once('finish', forget);
    socket.once('close', forget);
  }

  #keyOf(principal: Principal): string | undefined {
    const tenants = tenantsOf(this.#replica.state);
    const secrets = tenants.holderOf(principal)?.record.credentials ?? [];
    return secrets.find((one) => tenants.principalOf(one) === principal)?.loginKey;
  }
}
