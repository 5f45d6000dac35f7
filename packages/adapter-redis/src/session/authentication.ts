import { ANONYMOUS, type ByteString, type Principal } from '@lockstep/model';
import { isTenantPrincipal, type LoginAttempt, looksLikeSecret, tenantOf } from '@lockstep/tenants';
import type { Permissions } from '../acl/access.ts';
import { READ } from '../acl/key-specs.ts';
import {
  DEFAULT_NAME,
  DEFAULT_PRINCIPAL,
  permissionsOf,
  principalOf,
  usersOf,
} from '../acl/user-table.ts';
import { commandTable, resolveCommand } from '../commands/command-table.ts';
import type { ClientSession, ServerContext } from '../local/client-session.ts';
import { type Login, logIn } from '../local/login.ts';
import type { SubscriptionKind } from '../local/pubsub.ts';
import { CommandError } from '../wire/errors.ts';
import { Matcher } from '../wire/glob.ts';
import type { Reply } from '../wire/reply.ts';
import type { Wire } from '../wire/wire.ts';
import type { LoggedCall } from './call.ts';

const TOO_MANY = 'ERR max number of clients reached for this tenant';
const NO_REDLOCK =
  'ERR a tenant with a database cannot use the Redlock ports: give Redlock one ordinary Redis port';
const NOT_IDLE =
  'ERR cannot change tenant while subscribed, tracking, watching or monitoring: send RESET first';

/** The user or tenant of one connection, and what it may receive. */
export class Authentication {
  user: ByteString = DEFAULT_NAME;
  /** ANONYMOUS until the client authenticates, or runs a command while no password is required. */
  principal: Principal = ANONYMOUS;
  /** The client has proved a password of one of Redis's own users. */
  #hasPassword = false;
  /** The last refused login, if it was meant for a tenant. */
  #refused: LoginAttempt | undefined;
  readonly #session: ClientSession;
  readonly #server: ServerContext;
  readonly #wire: Wire;

  constructor(session: ClientSession, wire: Wire) {
    this.#session = session;
    this.#server = session.server;
    this.#wire = wire;
  }

  get isAuthenticated(): boolean {
    if (this.#hasPassword || isTenantPrincipal(this.principal)) return true;
    const { gate, password, replica } = this.#server;
    if (gate.requiresLogin && this.#wire.isAdministrator !== true) return false;
    return this.principal !== ANONYMOUS || (password === '' && usersOf(replica.state).isOpen);
  }

  /** Throws CommandError if the credentials are right, but this connection cannot use them. */
  logIn(name: ByteString, password: ByteString): boolean {
    const { gate, replica } = this.#server;
    this.#refused = undefined;
    const own = logIn(this.#server, name, password);
    // Without a password, a client cannot leave the tenant of its certificate or secret.
    if (own !== undefined && (own.hasPassword || this.#session.tenant === undefined)) {
      if (this.#session.tenant !== undefined) this.#requireIdle();
      this.#becomeUser(name, own);
      return true;
    }
    const tenant = usersOf(replica.state).user(name) === undefined ? name : undefined;
    if (!gate.claims(password, tenant)) return false;
    const principal = gate.principalOf(password, tenant);
    if (principal !== undefined) this.#becomeTenant(principal);
    else {
      const address = this.#session.flow.client.connection.host;
      this.#refused = { secret: password, name: tenant, address, protocol: 'redis' };
    }
    return principal !== undefined;
  }

  /** Calls back when a refused login may be tried again: this member may lack a new credential. */
  beforeRetry(waiter: { reached(): void; failed(): void }): void {
    const { gate, replica } = this.#server;
    if (this.#refused === undefined) replica.readIndex(waiter);
    else gate.logIn(this.#refused, () => waiter.reached());
    this.#refused = undefined;
  }

  /**
   * Logs in by certificate. Call it before each request, since the tenant may be newer than the
   * connection. Returns an error if the connection has to close.
   */
  useCertificate(): Reply | undefined {
    const { certificateName } = this.#wire;
    if (certificateName === undefined || this.#hasPassword) return undefined;
    if (isTenantPrincipal(this.principal)) return undefined;
    const principal = this.#server.gate.principalOfCertificate(certificateName);
    try {
      if (principal !== undefined) this.#becomeTenant(principal);
      return undefined;
    } catch (failure) {
      if (failure instanceof CommandError) return failure.reply;
      throw failure;
    }
  }

  /** As in Redis, a client admitted without a password stays authenticated if one is set later. */
  ranCommand(): void {
    if (this.principal === ANONYMOUS && this.isAuthenticated) this.principal = DEFAULT_PRINCIPAL;
  }

  /** The state of a new connection. */
  reset(): void {
    this.#becomeUser(DEFAULT_NAME, { principal: ANONYMOUS, hasPassword: false });
    this.useCertificate();
  }

  #becomeUser(name: ByteString, { principal, hasPassword }: Login): void {
    const { gate } = this.#server;
    const { client } = this.#session.flow;
    this.#enterDatabase(undefined);
    this.user = name;
    this.principal = principal;
    this.#hasPassword = hasPassword;
    gate.leave(client);
    if (hasPassword || this.#wire.isAdministrator === true) gate.exempt(client);
  }

  #becomeTenant(principal: Principal): void {
    const { gate, replica } = this.#server;
    const { client } = this.#session.flow;
    const tenant = tenantOf(replica.state, principal)!;
    const isOther = tenant.id !== this.#session.tenant?.id;
    if (tenant.database && this.#wire.home !== undefined) throw new CommandError(NO_REDLOCK);
    if (isOther) this.#requireIdle();
    if (!gate.enter(client, principal)) throw new CommandError(TOO_MANY);
    if (isOther) {
      // The gate lets a connection belong to several tenants.
      gate.leave(client);
      gate.enter(client, principal);
    }
    this.#enterDatabase(tenant.database);
    this.user = tenant.name;
    this.principal = principal;
    this.#hasPassword = false;
  }

  /** Keeps the selected database, unless the former or the next tenant owns one. */
  #enterDatabase(own: number | undefined): void {
    if (own ?? this.#session.tenant?.database) this.#session.db = own ?? 0;
  }

  /** What a connection listens to was checked against its former rights. */
  #requireIdle(): void {
    const { subscribed, monitoring, tracking, multi, lockInterest } = this.#session;
    const isWatching = multi.open !== undefined || multi.watched.length > 0;
    const isFencing = lockInterest.wantsTokens || lockInterest.guard !== undefined;
    if (subscribed || monitoring || tracking !== undefined || isWatching || isFencing) {
      throw new CommandError(NOT_IDLE);
    }
  }

  get #access(): Permissions | undefined {
    return permissionsOf(this.#server.replica.state, this.principal, this.#session.db);
  }

  mayRead(key: ByteString): boolean {
    return (
      this.#access?.allowsKey(key, READ, this.#server.pubsub.matching.of(this.#session)) ?? true
    );
  }

  mayHear(kind: SubscriptionKind, name: ByteString, matcher = new Matcher()): boolean {
    return this.#access?.allowsChannel(name, kind === 'pattern', matcher) ?? true;
  }

  /** False if the user is deleted, or may no longer run its MONITOR, subscriptions or wait. */
  stillAllows(waiting: LoggedCall | undefined): boolean {
    // The gate closes a tenant's connections.
    if (isTenantPrincipal(this.principal)) return true;
    const session = this.#session;
    const { state } = this.#server.replica;
    if (this.principal !== ANONYMOUS && principalOf(state, this.user) !== this.principal) {
      return false;
    }
    const access = this.#access;
    if (access === undefined) return true;
    const matcher = new Matcher();
    const mayHear = (kind: SubscriptionKind) =>
      session.subscriptions(kind).every((name) => this.mayHear(kind, name, matcher));
    const resolve = (words: readonly ByteString[]) => resolveCommand(words, state.featureLevel);
    const monitor = commandTable.get('monitor')!;
    return (
      (!session.monitoring || access.refuses(monitor, ['monitor'], resolve) === undefined) &&
      (['channel', 'pattern', 'shard'] as const).every(mayHear) &&
      (waiting === undefined ||
        access.refuses(waiting.spec, waiting.argv ?? [], resolve) === undefined)
    );
  }
}

/** Records a refused `AUTH [name] password` or `HELLO … AUTH name password …` in ACL LOG. */
export function recordDeniedLogin(session: ClientSession, argv: readonly ByteString[]): void {
  const object = argv[0]!.toUpperCase();
  const at = object === 'HELLO' ? argv.findIndex((word) => /^auth$/i.test(word)) + 1 : 1;
  const name = object === 'AUTH' && argv.length === 2 ? DEFAULT_NAME : argv[at]!;
  session.denied({ reason: 'auth', object }, 'toplevel', looksLikeSecret(name) ? '(secret)' : name);
}
