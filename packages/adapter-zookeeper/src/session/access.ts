import { ANONYMOUS, type ByteString, type Principal, toByteString } from '@lockstep/model';
import { type Tenant, type TenantGate, tenantOf } from '@lockstep/tenants';
import { digestIdentity, isSuperDigest } from '../local/authentication.ts';
import type { Request } from '../requests/codec.ts';
import type { ConnectionIdentities } from '../requests/connection-identities.ts';
import { confine, maySee, NO_AUTH, TENANT_RULES } from '../requests/tenant-rules.ts';
import { ZOOKEEPER_NAMES } from '../state/tenant-names.ts';
import type { SessionContext } from './context.ts';

type AccessOwner = Pick<SessionContext, 'server' | 'client' | 'wire' | 'lease'>;

/** Longer credentials are no tenant's. */
const CREDENTIALS_BYTES_MAX = 1024;

export interface TenantLogin {
  readonly name: string | undefined;
  readonly secret: string;
}

/** Which tenant a connection belongs to, and so which of its requests may run. */
export class Access {
  /** Goes into the head of each write. */
  principal: Principal = ANONYMOUS;
  readonly #session: AccessOwner;
  readonly #identities: ConnectionIdentities;
  readonly #gate: TenantGate;
  #hasSecret = false;
  #isExempt = false;

  constructor(session: AccessOwner, identities: ConnectionIdentities) {
    this.#session = session;
    this.#identities = identities;
    this.#gate = session.server.gate;
    this.noteIdentities();
  }

  get #tenant(): Tenant | undefined {
    return this.principal === ANONYMOUS
      ? undefined
      : tenantOf(this.#session.server.state, this.principal);
  }

  /** Until it logs in, the connection may do only what needs no login. */
  get mustLogIn(): boolean {
    return this.principal === ANONYMOUS && !this.#isExempt && this.#gate.requiresLogin;
  }

  /** Also true before the session opens, when a certificate has not logged in yet. */
  get isUnproven(): boolean {
    return (
      this.mustLogIn &&
      this.#gate.principalOfCertificate(this.#session.wire.commonName) === undefined
    );
  }

  /** Whether a four-letter word may show paths, sessions and clients. */
  get maySeeEverything(): boolean {
    const { commonName } = this.#session.wire;
    return !this.mustLogIn && this.#gate.principalOfCertificate(commonName) === undefined;
  }

  /** Call it when the connection's identities have changed. */
  noteIdentities(): void {
    const { wire, client } = this.#session;
    if (this.principal !== ANONYMOUS) return;
    this.#isExempt = wire.isAdministrator === true || this.#identities.isOwnUser;
    if (this.#isExempt) this.#gate.exempt(client);
  }

  /** Call it once the session is open. False if the tenant has too many connections. */
  enterByCertificate(): boolean {
    const principal = this.#gate.principalOfCertificate(this.#session.wire.commonName);
    return principal === undefined || this.#enter(principal, undefined);
  }

  /** The credentials of an auth packet, if they are meant for a tenant. */
  loginOf(request: Request): TenantLogin | undefined {
    if (request.kind !== 'auth' || request.scheme !== 'digest') return undefined;
    const { credentials } = request;
    const { authentication } = this.#session.server.settings;
    const text = toByteString(credentials.subarray(0, CREDENTIALS_BYTES_MAX));
    const colon = text.indexOf(':');
    const login = {
      name: colon > 0 ? text.slice(0, colon) : undefined,
      secret: text.slice(colon + 1),
    };
    if (!this.#gate.claims(login.secret, login.name)) return undefined;
    const id = digestIdentity(credentials, authentication.digestAlgorithm);
    return isSuperDigest(id, authentication) ? undefined : login;
  }

  /** `done` may run at once. It gets undefined for a wrong secret. */
  verify(login: TenantLogin, done: (principal?: Principal) => void): void {
    const { address } = this.#session.wire;
    this.#gate.logIn({ ...login, address, protocol: 'zookeeper' }, done);
  }

  /** Makes the connection a tenant's, by the result of `verify`. False if it is refused. */
  logIn({ secret }: TenantLogin, principal: Principal | undefined): boolean {
    const { server, client } = this.#session;
    const tenant = principal === undefined ? undefined : tenantOf(server.state, principal);
    if (principal === undefined || tenant === undefined || tenant.id === 0) {
      const { lease } = this.#session;
      if (server.state.lease(lease)?.tenant) server.barredSessions.add(lease);
      return false;
    }
    const isOther = this.principal !== ANONYMOUS && this.#tenant?.id !== tenant.id;
    if ((isOther && this.#hasSecret) || this.#isSessionForeign(tenant)) {
      return this.#refuse('its session belongs to another tenant');
    }
    // A secret takes precedence over a certificate.
    if (isOther) this.#gate.leave(client);
    this.#hasSecret = true;
    return this.#enter(principal, secret);
  }

  #enter(principal: Principal, secret: string | undefined): boolean {
    const { server, client } = this.#session;
    const { name } = tenantOf(server.state, principal)!;
    if (!this.#gate.enter(client, principal)) {
      return this.#refuse(`tenant ${name} has reached its limit on connections`);
    }
    this.principal = principal;
    this.#identities.setTenant(name, secret);
    return true;
  }

  #refuse(why: string): false {
    this.#identities.report('tenant login', why);
    return false;
  }

  #isSessionForeign(tenant: Tenant): boolean {
    const lease = this.#session.server.state.lease(this.#session.lease);
    return Boolean(lease?.tenant) && !tenant.owns(lease);
  }

  /** Every request passes here. Returns the request to run in its place. */
  admit(type: number, request: Request): Request {
    const tenant = this.#tenant;
    if (tenant === undefined && !this.mustLogIn) return request;
    const rule = TENANT_RULES.get(type);
    if (rule === 'anyone') return request;
    if (tenant === undefined) return NO_AUTH;
    if (rule === 'session') return this.#isSessionForeign(tenant) ? NO_AUTH : request;
    return rule === 'paths' ? this.#confine(tenant, request) : NO_AUTH;
  }

  #confine(tenant: Tenant, request: Request): Request {
    const mayWatch = (): boolean => this.#gate.mayWatch(this.principal);
    const refused = (path: ByteString): void =>
      this.#gate.noteRefusal(tenant, ZOOKEEPER_NAMES, path);
    return confine({ tenant, mayWatch, refused }, request);
  }

  /** A watch can be older than the login, so each event is checked too. */
  mayBeNotifiedOf(path: ByteString): boolean {
    const tenant = this.#tenant;
    return tenant === undefined || maySee(tenant, path);
  }
}
