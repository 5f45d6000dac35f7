import type { KeyObject } from 'node:crypto';
import type { Clock, Principal } from '@lockstep/model';
import { setBounded } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { authOf, userOf } from '../../state/auth/keyspaces.ts';
import { nameOf, textOf } from '../../state/auth/records.ts';
import { type Done, rpcError } from '../../wire/call.ts';
import { type EtcdErrorName, StatusCode } from '../../wire/errors.ts';
import type { Holder, Tokens } from './tokens.ts';

/** How tokens are signed, the same on every member. The keys may change at any time. */
export interface JwtOptions {
  /** `RS256`, `ES384`, `HS512`, `EdDSA` … */
  readonly method: string;
  /** Without it, this member verifies tokens but issues none. */
  readonly signingKey: KeyObject | undefined;
  readonly checkingKey: KeyObject;
  readonly ttlMs: number;
}

/** The claims of a verified token. */
interface Claims {
  readonly username: string;
  /** Auth revision at which it was issued. */
  readonly revision: number;
  readonly expiresMs: number;
  /** The key that verified the signature. */
  readonly key: KeyObject;
}

/** The size of the cache of verified tokens. The oldest are evicted first. */
const CHECKED_MAX = 10_000;

/**
 * Signed tokens. They are not replicated, and are valid until they expire or any user, role or
 * permission changes.
 */
export class JwtTokens implements Tokens {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #options: JwtOptions;
  readonly #checked = new Map<string, Claims>();

  constructor(replica: Replica, clock: Clock, options: JwtOptions) {
    this.#replica = replica;
    this.#clock = clock;
    this.#options = options;
  }

  issue({ name, principal }: Holder, done: Done<string>): void {
    const { method, signingKey, ttlMs } = this.#options;
    const auth = authOf(this.#replica.state);
    if (signingKey === undefined) {
      const message = 'auth: token signing attempted with verify-only key';
      done({ code: StatusCode.Unknown, message });
      return;
    }
    if (auth.user(principal) === undefined) {
      // The password changed while it was being checked.
      done(rpcError('AUTH_FAILED'));
      return;
    }
    const { revision } = auth.settings;
    const expires = Math.floor((this.#clock.wallMs() + ttlMs) / 1000);
    const sign = async (): Promise<string> => {
      const { SignJWT } = await import('jose');
      const token = new SignJWT({ username: textOf(name), revision, exp: expires });
      return await token.setProtectedHeader({ alg: method, typ: 'JWT' }).sign(signingKey);
    };
    sign().then(
      (token) => done(undefined, token),
      ({ message }: Error) => done({ code: StatusCode.Unknown, message }),
    );
  }

  settle(token: string, settled: () => void): boolean {
    const claims = this.#checked.get(token);
    if (claims?.key === this.#options.checkingKey) return this.#catchUp(claims, settled);
    this.#checked.delete(token);
    this.#check(token).then(
      (checked) => {
        setBounded(this.#checked, token, checked, CHECKED_MAX);
        if (!this.#catchUp(checked, settled)) settled();
      },
      () => settled(),
    );
    return true;
  }

  /** The token may come from a member that has applied more auth changes than this one. */
  #catchUp({ revision }: Claims, settled: () => void): boolean {
    if (revision <= authOf(this.#replica.state).settings.revision) return false;
    this.#replica.readIndex({ reached: () => settled(), failed: () => settled() });
    return true;
  }

  /** Rejects if the signature, format or expiry is invalid. */
  async #check(token: string): Promise<Claims> {
    const { jwtVerify } = await import('jose');
    const { method, checkingKey } = this.#options;
    const currentDate = new Date(this.#clock.wallMs());
    const { payload } = await jwtVerify(token, checkingKey, { algorithms: [method], currentDate });
    const { username, revision, exp } = payload;
    if (typeof username !== 'string' || typeof revision !== 'number') throw new Error('claims');
    const expiresMs = (exp ?? Number.POSITIVE_INFINITY) * 1000;
    return { username, revision, expiresMs, key: checkingKey };
  }

  holderOf(token: string): Principal | EtcdErrorName {
    const claims = this.#checked.get(token);
    if (claims === undefined || claims.expiresMs <= this.#clock.wallMs()) {
      this.#checked.delete(token);
      return 'INVALID_AUTH_TOKEN';
    }
    const { state } = this.#replica;
    if (claims.revision < authOf(state).settings.revision) return 'AUTH_OLD_REVISION';
    return userOf(state, nameOf(claims.username))?.principal ?? 'PERMISSION_DENIED';
  }

  outdatedHolderOf(token: string): Principal | undefined {
    const claims = this.#checked.get(token);
    return claims && userOf(this.#replica.state, nameOf(claims.username))?.principal;
  }
}
