// A tenant's login in a browser. The cookie is signed with the hash of the secret that was typed,
// so every member accepts it until that secret is revoked, and it does not contain the secret.
import { randomBytes } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock, Principal } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { tenantsOf } from '@lockstep/tenants';
import { cookie, isEqual, LOGIN_SECONDS, LOGOUTS_MAX, loginsOf, sign } from '../admin-token.ts';

const LOGIN = /^(tenant-(\d+)-(\d+)\.\w+)\.(\w+)$/;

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

  /** Returns the Set-Cookie header; undefined if the secret has just been revoked. */
  logIn(request: IncomingMessage, principal: Principal): string | undefined {
    const endsAt = Math.floor(this.#clock.wallMs()) + LOGIN_SECONDS * 1000;
    const claim = `tenant-${principal}-${endsAt}.${randomBytes(16).toString('hex')}`;
    const key = this.#keyOf(principal);
    return key && cookie(request, `${claim}.${sign(key, claim)}`, LOGIN_SECONDS);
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
    for (const text of loginsOf(request)) {
      const [, claim, principal, endsAt, signature] = LOGIN.exec(text) ?? [];
      const key = claim && this.#keyOf(Number(principal));
      if (!key || !isEqual(signature!, sign(key, claim)) || this.#loggedOut.has(text)) continue;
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
    // A certificate's name is public, so it must not sign anything.
    const used = secrets.find(
      (one) => one.kind === 'secret' && tenants.principalOf(one) === principal,
    );
    return used?.value;
  }
}
