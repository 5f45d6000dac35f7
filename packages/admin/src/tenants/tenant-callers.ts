// Which requests to the admin port come from a tenant. A tenant is never an administrator.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { certificateNameOf, isAdministratorSocket } from '@lockstep/listener';
import type { Clock, Principal } from '@lockstep/model';
import { type Replica, readIndex } from '@lockstep/replica';
import { gateOf, type TenantGate, tenantOf } from '@lockstep/tenants';
import { bearerOf } from '../admin-token.ts';
import { clientOf } from '../clients/admin-client.ts';
import {
  type AccessRules,
  callerOf,
  isSensitive,
  type Refusal,
  setTenant,
  tokenOf,
} from '../guard.ts';
import { TenantLogins } from './tenant-logins.ts';

export const WRONG_SECRET = { error: 'the tenant secret is wrong or revoked' };

export class TenantCallers {
  readonly logins: TenantLogins;
  readonly gate: TenantGate;
  readonly #replica: Replica;
  readonly #rules: AccessRules;

  constructor(replica: Replica, clock: Clock, rules: AccessRules) {
    this.#replica = replica;
    this.#rules = rules;
    this.gate = gateOf(replica, clock);
    this.logins = new TenantLogins(replica, clock);
  }

  /** Calls `done` once `tenantOfRequest` knows the request, or with the reason to refuse it. */
  identify(
    request: IncomingMessage,
    response: ServerResponse,
    done: (refusal?: Refusal) => void,
  ): void {
    const secret = bearerOf(request);
    const proof = tokenOf(request)?.proofOf(request);
    if (proof !== 'bearer' && secret !== undefined && this.gate.claims(secret)) {
      this.check(request, secret, (principal) =>
        done(principal === undefined ? [401, WRONG_SECRET] : this.admit(request, principal)),
      );
    } else if (proof !== undefined) done(this.admit(request, undefined));
    else if (this.#mayBeUnknownTenant(request)) {
      readIndex(this.#replica, {
        reached: () => done(this.#admitWithoutSecret(request, response)),
        failed: ({ message, hint }) => done([503, { error: message, hint }]),
      });
    } else done(this.#admitWithoutSecret(request, response));
  }

  /**
   * A member that has not joined knows no tenant, and would take a tenant's certificate for an
   * administrator's. `/api/cluster` must answer without a quorum, and has no clients' data yet.
   */
  #mayBeUnknownTenant(request: IncomingMessage): boolean {
    if (this.#replica.joined !== false) return false;
    const { socket, url = '/' } = request;
    const path = url.split('?')[0]!;
    if (certificateNameOf(socket) === undefined || isAdministratorSocket(socket)) return false;
    return path !== '/api/cluster' && isSensitive(request, path);
  }

  #admitWithoutSecret(request: IncomingMessage, response: ServerResponse): Refusal | undefined {
    const byCertificate = this.gate.principalOfCertificate(certificateNameOf(request.socket));
    const byLogin = this.logins.of(request)?.principal;
    if (byLogin !== undefined && request.method === 'GET') {
      this.logins.closeWithLogin(request, response);
    }
    return this.admit(request, byLogin ?? byCertificate);
  }

  /** A wrong secret is answered after a delay. */
  check(request: IncomingMessage, secret: string, done: (principal?: Principal) => void): void {
    this.gate.logIn({ secret, address: request.socket.remoteAddress ?? '' }, (principal) => {
      if (principal === undefined) this.#rules.onWrongSecret?.(callerOf(request));
      done(principal);
    });
  }

  /** The gate closes the connection, and so its streams, when the tenant loses rights. */
  admit(request: IncomingMessage, principal: Principal | undefined): Refusal | undefined {
    const client = clientOf(request.socket);
    if (principal === undefined) {
      setTenant(request, undefined);
      if (client?.tenant !== undefined) this.gate.leave(client);
      return undefined;
    }
    setTenant(request, {
      rights: () => tenantOf(this.#replica.state, principal)!,
      mayWatch: () => this.gate.mayWatch(principal),
    });
    if (client !== undefined && this.gate.enter(client, principal)) return undefined;
    return [429, { error: 'the tenant has too many connections to this member' }];
  }
}
