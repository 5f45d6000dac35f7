// Which requests to the admin port come from a tenant. A tenant is never an administrator.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { certificateNameOf, isAdministratorSocket } from '@lockstep/listener';
import type { Clock, Principal } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { gateOf, type TenantGate, tenantOf } from '@lockstep/tenants';
import { bearerOf } from '../admin-token.ts';
import { clientOf } from '../clients/admin-client.ts';
import {
  type HttpFailure,
  isSensitive,
  isTrusted,
  setTenant,
  tenantOfRequest,
  tokenOf,
} from '../guard.ts';
import { TenantLogins } from './tenant-logins.ts';

export const WRONG_SECRET = { error: 'the tenant secret is wrong or revoked' };

type Done = (refusal?: HttpFailure) => void;

export class TenantCallers {
  readonly logins: TenantLogins;
  readonly gate: TenantGate;
  readonly #replica: Replica;
  /** Responses, such as watches, that a new login may have to cut off. */
  readonly #unproven = new Set<IncomingMessage>();

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.gate = gateOf(replica, clock);
    this.logins = new TenantLogins(replica, clock);
    this.gate.observeLoginRequired(() => this.cutOffUnproven());
  }

  /** Calls `done` once `tenantOfRequest` knows the request, or with the reason to refuse it. */
  identify(request: IncomingMessage, response: ServerResponse, done: Done): void {
    const secret = bearerOf(request);
    const proof = tokenOf(request)?.proofOf(request);
    if (proof !== 'admin token' && secret !== undefined && this.gate.claims(secret)) {
      this.check(request, secret, (principal) =>
        done(principal === undefined ? [401, WRONG_SECRET] : this.admit(request, principal)),
      );
    } else if (proof !== undefined) done(this.admit(request, undefined));
    else this.#onceInformed(request, done, () => this.#admitWithoutSecret(request, response, done));
  }

  /** A member that has not joined knows neither the tenants nor whether a login is required. */
  #onceInformed(request: IncomingMessage, done: Done, reached: () => void): void {
    const wait = (): void =>
      this.#replica.readIndex({
        reached,
        failed: ({ message, hint }) => done([503, { error: message, hint }]),
      });
    const { socket, url = '/' } = request;
    const path = url.split('?')[0]!;
    // `/api/cluster` must answer without a quorum, and has no clients' data yet.
    const isHarmless = path === '/api/cluster' || !isSensitive(request, path);
    if (this.#replica.joined || isHarmless || isAdministratorSocket(socket)) reached();
    else if (certificateNameOf(socket) !== undefined || isTrusted(request)) wait();
    else reached();
  }

  #admitWithoutSecret(request: IncomingMessage, response: ServerResponse, done: Done): void {
    const byCertificate = this.gate.principalOfCertificate(certificateNameOf(request.socket));
    const byLogin = this.logins.of(request)?.principal;
    if (byLogin !== undefined && request.method === 'GET') {
      this.logins.closeWithLogin(request, response);
    }
    const refusal = this.admit(request, byLogin ?? byCertificate);
    if (request.method === 'GET' && tenantOfRequest(request) === undefined) {
      this.#follow(request, response);
    }
    done(refusal);
  }

  #follow(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    if (socket.destroyed || !isSensitive(request, request.url!.split('?')[0]!)) return;
    const forget = (): void => {
      this.#unproven.delete(request);
      socket.off('close', forget);
    };
    this.#unproven.add(request);
    response.once('finish', forget);
    socket.once('close', forget);
  }

  /** Ends the open responses of callers that may no longer read. */
  cutOffUnproven(): void {
    for (const request of this.#unproven) if (!isTrusted(request)) request.socket.destroy();
  }

  /** A wrong secret is answered after a delay. */
  check(request: IncomingMessage, secret: string, done: (principal?: Principal) => void): void {
    const address = request.socket.remoteAddress ?? '';
    this.gate.logIn({ secret, address, protocol: 'admin' }, done);
  }

  /** The gate closes the connection, and so its streams, when the tenant loses rights. */
  admit(request: IncomingMessage, principal: Principal | undefined): HttpFailure | undefined {
    const client = clientOf(request.socket);
    if (principal === undefined) {
      setTenant(request, undefined);
      if (client?.tenant !== undefined) this.gate.leave(client);
      return undefined;
    }
    setTenant(request, {
      principal,
      rights: () => tenantOf(this.#replica.state, principal)!,
      mayWatch: () => this.gate.mayWatch(principal),
    });
    if (client !== undefined && this.gate.enter(client, principal)) return undefined;
    return [429, { error: 'the tenant has too many connections to this member' }];
  }
}
