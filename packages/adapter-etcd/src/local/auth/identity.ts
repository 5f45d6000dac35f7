import { ANONYMOUS, type ByteString, type Principal } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import { isTenantPrincipal, type TenantGate, tenantOf } from '@lockstep/tenants';
import { type Access, refused, tenantAccess } from '../../state/auth/access.ts';
import type { AuthIndex } from '../../state/auth/auth-index.ts';
import { authOf, userOf, usersOf } from '../../state/auth/keyspaces.ts';
import { nameOf, type User } from '../../state/auth/records.ts';
import { ETCD_NAMES } from '../../state/tenant-names.ts';
import type { Call } from '../../wire/call.ts';
import type { EtcdErrorName } from '../../wire/errors.ts';
import type { Tokens } from './tokens.ts';

/** Identifies a caller as a tenant or an etcd user, by its token or by its certificate's name. */
export class Identity {
  readonly tokens: Tokens;
  readonly gate: TenantGate;
  readonly #replica: Replica;
  readonly #certificatesNameUsers: boolean;
  /** `#auth` is cached for this state. Installing a snapshot replaces the state. */
  #state: StateView | undefined;
  #auth: AuthIndex | undefined;

  constructor(replica: Replica, tokens: Tokens, certificatesNameUsers: boolean, gate: TenantGate) {
    this.gate = gate;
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

  /** Whether etcd's own authentication is on. Tenants do not depend on it. */
  get enabled(): boolean {
    return this.#index.settings.enabled;
  }

  get revision(): number {
    return this.#index.settings.revision;
  }

  /** The caller's principal, or the error that refuses the caller. */
  principalOf(call: Call): Principal | EtcdErrorName {
    const { gate, enabled } = this;
    const token = tokenOf(call);
    if (token !== undefined) {
      // A tenant's token is its secret.
      if (gate.claims(token)) return gate.principalOf(token) ?? 'INVALID_AUTH_TOKEN';
      if (enabled) return this.tokens.holderOf(token);
    }
    const { connection } = call;
    const tenant = gate.principalOfCertificate(connection?.certificateName);
    if (tenant !== undefined) return tenant;
    if (!enabled)
      return gate.requiresLogin && !connection?.isAdministrator ? 'USER_EMPTY' : ANONYMOUS;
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
    const tenant = tenantOf(this.#replica.state, principal);
    if (tenant !== undefined) return tenant.name;
    return usersOf(this.#replica.state).find(([, user]) => user.principal === principal)?.[0];
  }

  /** The caller's permissions in the current state. */
  accessOf(call: Call): Access {
    const caller = this.principalOf(call);
    if (typeof caller !== 'number') return refused(caller);
    const tenant = tenantOf(this.#replica.state, caller);
    if (tenant === undefined) return this.#index.accessOf(caller);
    return tenantAccess(tenant, (key) => this.gate.noteRefusal(tenant, ETCD_NAMES, key));
  }

  /**
   * The caller's permissions to renew a lease. A keep-alive stream keeps its first token, which any
   * change of a user or role outdates. As in etcd, that fails only the check of a leased key, which
   * root is spared.
   */
  renewalAccessOf(call: Call): Access {
    const access = this.accessOf(call);
    const token = tokenOf(call);
    if (access.any() !== 'AUTH_OLD_REVISION' || token === undefined) return access;
    const holder = this.tokens.outdatedHolderOf?.(token);
    if (holder === undefined) return access;
    const current = this.#index.accessOf(holder);
    return current.unlimited ? current : { ...access, any: current.any };
  }

  /** Records who uses the connection. False if that tenant has too many connections. */
  enter({ connection }: Call, principal: Principal): boolean {
    if (connection === undefined) return true;
    connection.principal = principal;
    if (isTenantPrincipal(principal)) return this.gate.enter(connection.client, principal);
    if (principal !== ANONYMOUS) this.gate.exempt(connection.client);
    return true;
  }

  /** False if the caller is a tenant that has too many watches. */
  mayWatch(call: Call): boolean {
    const caller = this.principalOf(call);
    return typeof caller !== 'number' || !isTenantPrincipal(caller) || this.gate.mayWatch(caller);
  }

  /**
   * For a stream: whether it was opened anonymously and logins are now required. `auth enable`
   * does not close its connection if another call there has logged in.
   */
  cutOffTest(call: Call): () => boolean {
    const isAnonymous = this.principalOf(call) === ANONYMOUS && !call.connection?.isAdministrator;
    return () => isAnonymous && this.gate.requiresLogin;
  }

  /** Checks a tenant's secret. A wrong one is answered after a delay. */
  logIn(
    call: Call,
    secret: string,
    name: string | undefined,
    done: (principal?: Principal) => void,
  ): void {
    const address = call.connection?.client.connection.host ?? '';
    this.gate.logIn({ secret, name, address, protocol: 'etcd' }, done);
  }

  /** Runs `settled` once this member can check the caller's token, usually at once. */
  settle(call: Call, settled: () => void): void {
    const token = tokenOf(call);
    if (token !== undefined && this.gate.claims(token)) this.logIn(call, token, undefined, settled);
    else if (token === undefined || !this.tokens.settle(token, settled)) settled();
  }
}

/** Some clients send the token with HTTP's `Bearer` prefix. */
function tokenOf(call: Call): string | undefined {
  const token = call.metadata('token') ?? call.metadata('authorization');
  return token?.replace(/^Bearer /, '');
}
