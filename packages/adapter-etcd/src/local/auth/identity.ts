import { ANONYMOUS, type Principal } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import { type Access, refused } from '../../state/auth/access.ts';
import type { AuthIndex } from '../../state/auth/auth-index.ts';
import { authOf, userOf } from '../../state/auth/keyspaces.ts';
import { nameOf, type User } from '../../state/auth/records.ts';
import type { Call } from '../../wire/call.ts';
import type { EtcdErrorName } from '../../wire/errors.ts';
import type { Tokens } from './tokens.ts';

/** Tells who calls: by token, else, where that is wanted, by the name in a certificate. */
export class Identity {
  readonly tokens: Tokens;
  readonly #replica: Replica;
  readonly #certificatesNameUsers: boolean;
  /** Users and roles of the state they were last looked up in: an installed image is another. */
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

  /** While it is off, everybody may do everything and nothing more is asked. */
  get enabled(): boolean {
    return this.#index.settings.enabled;
  }

  get revision(): number {
    return this.#index.settings.revision;
  }

  /** The caller's number, or why he has none. */
  principalOf(call: Call): Principal | EtcdErrorName {
    if (!this.enabled) return ANONYMOUS;
    const token = tokenOf(call);
    if (token !== undefined) return this.tokens.holderOf(token);
    const name = this.#certificatesNameUsers ? call.certificateName : undefined;
    if (name === undefined) return 'USER_EMPTY';
    const user = userOf(this.#replica.state, nameOf(name));
    return user?.principal ?? 'PERMISSION_DENIED';
  }

  /** The caller, when he is a user. */
  userOf(call: Call): User | undefined {
    const caller = this.principalOf(call);
    return typeof caller === 'number' ? this.#index.user(caller) : undefined;
  }

  /** What the caller may do by the state as it is now. */
  accessOf(call: Call): Access {
    const caller = this.principalOf(call);
    return typeof caller === 'number' ? this.#index.accessOf(caller) : refused(caller);
  }

  /** Runs `settled` once this member can judge the caller's token: mostly at once. */
  settle(call: Call, settled: () => void): void {
    const token = tokenOf(call);
    if (token === undefined || !this.tokens.settle(token, settled)) settled();
  }
}

/** Some clients write it as HTTP has it. */
function tokenOf(call: Call): string | undefined {
  const token = call.metadata('token') ?? call.metadata('authorization');
  return token?.replace(/^Bearer /, '');
}
