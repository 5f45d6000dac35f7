import { isAdministratorSocket } from '@lockstep/listener';
import type { Clock, Principal } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { gateOf, type TenantGate } from '@lockstep/tenants';
import { type Reply, textReply } from '../wire/call.ts';
import { failureReply, PERMISSION_DENIED } from '../wire/errors.ts';
import { type Access, needsNoToken, tokenOf } from './access.ts';
import type { HttpCall } from './connection.ts';

const UNKNOWN_TOKEN = textReply(403, 'ACL not found');
const TOO_MANY_CONNECTIONS = textReply(
  429,
  'The tenant has too many connections to this member. Close some, or raise its limit.',
);

type Done = (call: HttpCall, refusal: Reply | undefined) => void;

/** Finds out whose each request is: a tenant's, a holder's of the port's token, or anonymous. */
export class Login {
  readonly #replica: Replica;
  readonly #access: Access;
  readonly #gate: TenantGate;
  readonly #done: Done;

  /** `done` is called once for each call, usually before `check` returns. */
  constructor(replica: Replica, clock: Clock, access: Access, done: Done) {
    this.#replica = replica;
    this.#access = access;
    this.#gate = gateOf(replica, clock);
    this.#done = done;
  }

  check(call: HttpCall): void {
    if (needsNoToken(call.request, call.path)) {
      this.#done(call, undefined);
      return;
    }
    const token = tokenOf(call.request, call.query);
    const principal = this.#gate.principalOf(token);
    if (principal !== undefined) this.#enter(call, principal);
    else if (this.#access.isPortToken(token)) this.#pass(call, 'exempt');
    else if (this.#gate.claims(token)) {
      const address = call.connection.host;
      this.#gate.logIn({ secret: token, address, protocol: 'consul' }, (found) => {
        if (found === undefined) this.#done(call, UNKNOWN_TOKEN);
        else this.#enter(call, found);
      });
    } else if (this.#replica.joined) this.#withoutSecret(call, token);
    else {
      // This member may not yet know the tenants, or that clients must log in.
      this.#replica.readIndex({
        reached: () => this.#withoutSecret(call, token),
        failed: (error) => this.#done(call, failureReply(error)),
      });
    }
  }

  #withoutSecret(call: HttpCall, token: string): void {
    const principal = this.#gate.principalOfCertificate(call.connection.certificateName);
    const refusal = token === '' ? PERMISSION_DENIED : UNKNOWN_TOKEN;
    if (principal !== undefined) this.#enter(call, principal);
    else if (this.#access.hasPortToken) this.#done(call, refusal);
    else if (isAdministratorSocket(call.connection.socket)) this.#pass(call, 'exempt');
    else if (this.#gate.requiresLogin) this.#done(call, refusal);
    else this.#pass(call, 'anonymous');
  }

  #enter(call: HttpCall, principal: Principal): void {
    const { connection } = call;
    call.principal = principal;
    connection.identity = 'tenant';
    const hasEntered = this.#gate.enter(connection.client, principal);
    this.#done(call, hasEntered ? undefined : TOO_MANY_CONNECTIONS);
  }

  /** A proxy sends the requests of several clients over one connection. */
  #pass(call: HttpCall, identity: 'exempt' | 'anonymous'): void {
    const { connection } = call;
    if (connection.identity !== identity) {
      // While a tenant's request is open, revoking its secret must still close the connection.
      if (connection.calls.length === 1) this.#gate.leave(connection.client);
      if (identity === 'exempt') this.#gate.exempt(connection.client);
      connection.identity = connection.calls.length === 1 ? identity : 'mixed';
    }
    this.#done(call, undefined);
  }
}
