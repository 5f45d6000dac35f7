import { ANONYMOUS, type ByteString, type Principal } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import { type Access, refused } from '../../state/auth/access.ts';
import type { AuthIndex } from '../../state/auth/auth-index.ts';
import { authOf, userOf, usersOf } from '../../state/auth/keyspaces.ts';
import { nameOf, type User } from '../../state/auth/records.ts';
import type { Call } from '../../wire/call.ts';
import type { EtcdErrorName } from '../../wire/errors.ts';
import type { Tokens } from './tokens.ts';

/** Identifies a caller by its token or, if enabled, by the name in its certificate. */
export class Identity {
  readonly tokens: Tokens;
  readonly #replica: Replica;
  readonly #certificatesNameUsers: boolean;
  /** `#auth` is cached for this state. Installing a snapshot replaces the state. */
  #state: StateView | undefined;
  #auth: AuthIndex | undefined;

  constructor(replica: Replica, tokens: Tokens, certificatesNameUsers: boolean) {
    this.#replica = replica;
    this.tokens = tokens;
    this.#certificatesNameUsers = certificatesNameUsers;
  }

  get #index(): AuthIndex {
    const { state } = this.#replica;
    if (this.#auth === undefined || state !== this.#state) {
      this.#state = state;
      this.#auth = authOf(state);
    }
    return this.#auth;
  }

  /** While authentication is off, every request is allowed. */
  get enabled(): boolean {
    return this.#index.settings.enabled;
  }

  get revision(): number {
    return this.#index.settings.revision;
  }

  /** The caller's principal, or the error that refuses the caller. */
  principalOf(call: Call): Principal | EtcdErrorName {
    if (!this.enabled) return ANONYMOUS;
    const token = tokenOf(call);
    if (token !== undefined) return this.tokens.holderOf(token);
    const name = this.#certificatesNameUsers ? call.certificateName : undefined;
    if (name === undefined) return 'USER_EMPTY';
    const user = userOf(this.#replica.state, nameOf(name));
    return user?.principal ?? 'PERMISSION_DENIED';
  }

  userOf(call: Call): User | undefined {
    const caller = this.principalOf(call);
    return typeof caller === 'number' ? this.#index.user(caller) : undefined;
  }

  nameOf(principal: Principal): ByteString | undefined {
    if (principal === ANONYMOUS) return undefined;
    return usersOf(this.#replica.state).find(([, user]) => user.principal === principal)?.[0];
  }

  /** The caller's permissions in the current state. */
  accessOf(call: Call): Access {
    const caller = this.principalOf(call);
    return typeof caller === 'number' ? this.#index.accessOf(caller) : refused(caller);
  }

  /** Runs `settled` once this member can check the caller's token, usually at once. */
  settle(call: Call, settled: () => void): void {
    const token = tokenOf(call);
    if (token === undefined || !this.tokens.settle(token, settled)) settled();
  }
}

/** Some clients send the token with HTTP's `Bearer` prefix. */
function tokenOf(call: Call): string | undefined {
  const token = call.metadata('token') ?? call.metadata('authorization');
  return token?.replace(/^Bearer /, '');
}
