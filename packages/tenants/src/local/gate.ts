import type { ByteString, Clock, Principal } from '@lockstep/model';
import { backgroundSink, type Client, type Replica } from '@lockstep/replica';
import { FIRST_TENANT_PRINCIPAL, type NameSpace } from '@lockstep/state-machine';
import { type TenantDirectory, tenantsOf } from '../state/directory.ts';
import type { Tenant } from '../state/tenant.ts';
import { type ConnectionCounts, Connections } from './connections.ts';
import { type RefusedName, RefusedNames } from './refused-names.ts';
import { credentialOfCertificate, hashOfSecret, isWellFormed, looksLikeSecret } from './secret.ts';
import { SecretUse } from './secret-use.ts';
import { Shares } from './shares.ts';
import { WrongGuesses } from './wrong-guesses.ts';

export interface LoginAttempt {
  readonly secret: string;
  /** If given, the secret must be this tenant's. */
  readonly name?: string | undefined;
  /** The client's IP address, without a port. */
  readonly address: string;
  /** The port's name, for the log. */
  readonly protocol: string;
}

/** Authenticates tenants at one member, and closes the connections that lose their rights. */
export class TenantGate {
  readonly shares: Shares;
  readonly secretUse: SecretUse;
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #guesses: WrongGuesses;
  readonly #connections = new Connections();
  readonly #refusals = new RefusedNames();
  readonly #exempt = new WeakSet<Client>();
  /** Only right secrets are cached, so its size is bounded by their number. */
  readonly #secrets = new Map<string, Principal>();
  #seenVersion: number;
  #requiredLogin: boolean;
  #requiresLoginUntilSet = false;
  readonly #loginObservers: (() => void)[] = [];
  /** Called for each wrong secret, so it must bound what it logs. */
  onWrongSecret: ((protocol: string, address: string) => void) | undefined;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
    this.shares = new Shares(replica, clock, this);
    this.secretUse = new SecretUse(clock);
    replica.clients.observeEnds((client) => this.secretUse.note(client, undefined));
    this.#guesses = new WrongGuesses(clock);
    this.#seenVersion = this.#directory.version;
    this.#requiredLogin = this.requiresLogin;
    replica.clients.observeEnds((client) => this.#connections.remove(client));
    replica.subscribe(
      backgroundSink({
        transaction: () => {
          if (this.#directory.version !== this.#seenVersion) this.#follow();
        },
        skipped: () => this.#follow(),
      }),
    );
  }

  get #directory(): TenantDirectory {
    return tenantsOf(this.#replica.state);
  }

  /** If true, refuse every client that is neither a tenant nor exempt. Read it for each request. */
  get requiresLogin(): boolean {
    const { auth } = this.#directory.settings;
    return auth === 'enabled' || (this.#requiresLoginUntilSet && auth === 'unset');
  }

  /** Requires a login while authentication has never been enabled or disabled. */
  requireLoginUntilSet(): void {
    this.#requiresLoginUntilSet = true;
    this.#follow();
  }

  /** Calls back whenever `requiresLogin` becomes true. */
  observeLoginRequired(observer: () => void): void {
    this.#loginObservers.push(observer);
  }

  /** Whether credentials are meant for a tenant. Pass no name if the protocol has such a user. */
  claims(secret: string, name?: string): boolean {
    return looksLikeSecret(secret) || (name !== undefined && !!this.#directory.named(name));
  }

  /** Cheap enough for every request. If it returns undefined, call `logIn` before you refuse. */
  principalOf(secret: string, name?: string): Principal | undefined {
    if (!isWellFormed(secret)) return undefined;
    const directory = this.#directory;
    const cached = this.#secrets.get(secret);
    const principal =
      cached ?? directory.principalOf({ kind: 'secret', value: hashOfSecret(secret) });
    const tenant = principal === undefined ? undefined : directory.holderOf(principal);
    if (tenant === undefined || (name !== undefined && name !== tenant.name)) return undefined;
    // A copy, because a slice would keep the whole request in memory.
    if (cached === undefined) this.#secrets.set([...secret].join(''), principal!);
    return principal;
  }

  /** Calls `done` at once for a known secret, and after a delay for a wrong one. */
  logIn(attempt: LoginAttempt, done: (principal?: Principal) => void): void {
    const { secret, name, address, protocol } = attempt;
    const decide = (): void => {
      const principal = this.principalOf(secret, name);
      if (principal !== undefined) done(principal);
      else {
        this.onWrongSecret?.(protocol, address);
        this.#guesses.delay(address, () => done(undefined));
      }
    };
    // Another member may have handed out the secret before this one has applied it.
    if (!isWellFormed(secret) || this.principalOf(secret) !== undefined) decide();
    else this.#replica.readIndex({ reached: decide, failed: decide });
  }

  /** The certificate must have been verified. */
  principalOfCertificate(commonName: string | undefined): Principal | undefined {
    const directory = this.#directory;
    if (commonName === undefined || directory.size === 0) return undefined;
    return directory.principalOf(credentialOfCertificate(commonName));
  }

  /** Call it after each login. False: the tenant has too many connections, or is gone. */
  enter(client: Client, principal: Principal): boolean {
    const tenant = this.#directory.holderOf(principal);
    if (tenant === undefined) return false;
    if (client.hasEnded) return true;
    if (!this.shares.hasSeat(client, tenant)) return false;
    if (!this.#connections.add(client, tenant, principal)) {
      return this.shares.refuse(tenant, 'connections');
    }
    this.shares.seat(client, tenant);
    client.tenant = tenant.name;
    const used = tenant.record.credentials.find(
      ({ number }) => FIRST_TENANT_PRINCIPAL + number === principal,
    );
    this.secretUse.note(client, used?.kind === 'secret' ? used.number : undefined);
    return true;
  }

  /** The connection is anonymous again. */
  leave(client: Client): void {
    this.#connections.remove(client);
    this.shares.unseat(client);
    this.#exempt.delete(client);
    client.tenant = undefined;
    this.secretUse.note(client, undefined);
  }

  /** The client has proved a password of its protocol, or is an administrator. */
  exempt(client: Client): void {
    this.#exempt.add(client);
  }

  isExempt(client: Client): boolean {
    return this.#exempt.has(client);
  }

  /** Call it before each new watch, subscription or blocking query. */
  mayWatch(principal: Principal): boolean {
    const tenant = this.#directory.holderOf(principal);
    if (tenant === undefined) return false;
    return this.#connections.mayWatch(tenant) || this.shares.refuse(tenant, 'watches');
  }

  countsOf({ id }: Tenant): ConnectionCounts {
    return this.#connections.countsOf(id);
  }

  /** The connections that `auth enable` closes. The admin port has rules of its own. */
  anonymousClients(): Client[] {
    return [...this.#replica.clients.all()].filter(
      (client) =>
        client.tenant === undefined &&
        client.connection.protocol !== 'admin' &&
        !this.#exempt.has(client),
    );
  }

  noteRefusal(tenant: Tenant, space: NameSpace, name: ByteString): void {
    if (tenant.id !== 0) this.#refusals.add(tenant, space, name, this.#clock.wallMs());
  }

  /** Leaves out what the tenant has been given since. */
  refusals(): RefusedName[] {
    const spaces = this.#replica.state.tenants?.spaces ?? [];
    return this.#refusals.list().filter(({ tenant, protocol, name, wasReadable }) => {
      const space = spaces.find((one) => one.name === protocol)!;
      return (
        this.#directory.named(tenant)?.may(wasReadable ? 'write' : 'read', space, name) === false
      );
    });
  }

  #follow(): void {
    const directory = this.#directory;
    this.#seenVersion = directory.version;
    this.#secrets.clear();
    this.secretUse.keepOnly((id) => directory.holderOf(FIRST_TENANT_PRINCIPAL + id) !== undefined);
    const closed = this.#connections.outdated(directory);
    const isNewlyRequired = this.requiresLogin && !this.#requiredLogin;
    this.#requiredLogin = this.requiresLogin;
    for (const client of isNewlyRequired ? closed.concat(this.anonymousClients()) : closed) {
      if (!client.hasEnded) client.connection.close();
    }
    if (isNewlyRequired) for (const observer of this.#loginObservers) observer();
  }
}

const gates = new WeakMap<Replica, TenantGate>();

/** The one gate of a member, which all its adapters share. */
export function gateOf(replica: Replica, clock: Clock): TenantGate {
  const gate = gates.get(replica) ?? new TenantGate(replica, clock);
  gates.set(replica, gate);
  return gate;
}
