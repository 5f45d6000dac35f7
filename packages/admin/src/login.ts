// The console's login. `/api/session`, `/api/login` and `/api/logout` need no credentials.
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Replica } from '@lockstep/replica';
import { tenantsOf } from '@lockstep/tenants';
import { cookie, TICKET_PREFIX, TICKET_SECONDS } from './admin-token.ts';
import type { AccessView, ConsoleTicket } from './api.ts';
import { type Audit, auditOf } from './audit.ts';
import {
  type AccessRules,
  callerOf,
  type HttpFailure,
  isTrusted,
  isTrustedUnnamed,
  mayRead,
  NAME_ADMINISTRATORS,
  offerLocalLogin,
  setTenant,
  tenantOfRequest,
  tokenOf,
} from './guard.ts';
import { readJson } from './json-body.ts';
import { ApiError, type ApiRoute } from './route.ts';
import { send } from './send.ts';
import { type TenantCallers, WRONG_SECRET } from './tenants/tenant-callers.ts';

interface LoginOptions extends AccessRules {
  readonly replica: Replica;
  readonly audit?: Audit;
}

/** For `lockstep console`. A login outlasts a change of the rules, so it needs a credential. */
export const ticketRoute: ApiRoute = {
  method: 'POST',
  path: '/api/ticket',
  async answer({ request, response, audit }): Promise<ConsoleTicket> {
    const token = tokenOf(request)!;
    if (isTrustedUnnamed(request) || token.proofOf(request) === 'console login') {
      offerLocalLogin(response);
      throw new ApiError(409, 'a login link needs a credential', NAME_ADMINISTRATORS);
    }
    audit({ action: 'create a login link', subject: '' });
    return { ticket: token.newTicket(request), seconds: TICKET_SECONDS };
  },
};

/** False if the request is for another route. */
export function answerLogin(
  options: LoginOptions,
  callers: TenantCallers,
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
): boolean {
  const route = `${request.method} ${path}`;
  if (route === 'GET /api/session') send(response, 200, accessOf(request, options, callers));
  else if (route === 'POST /api/login') logIn(options, callers, request, response);
  else if (route === 'POST /api/logout') {
    callers.logins.logOut(request);
    response.setHeader('set-cookie', tokenOf(request)?.logOut(request) ?? cookie(request, '', 0));
    // Describe the caller without its login.
    callers.identify(request, response, () =>
      send(response, 200, accessOf(request, options, callers)),
    );
  } else return false;
  return true;
}

function accessOf(
  request: IncomingMessage,
  options: LoginOptions,
  callers: TenantCallers,
): AccessView {
  const token = tokenOf(request);
  const tenant = tenantOfRequest(request)?.rights().name;
  return {
    mayRead: mayRead(request, options),
    mayChange: isTrusted(request),
    canLogIn: token?.isSet === true || tenantsOf(options.replica.state).size > 0,
    loggedIn: (token?.proofOf(request) ?? callers.logins.of(request)) !== undefined,
    caller: callerOf(request),
    ...(tenant !== undefined && { tenant }),
  };
}

function logIn(
  options: LoginOptions,
  callers: TenantCallers,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const reply = (status: number, body: object): void => send(response, status, body);
  const accept = (header: string): void => {
    response.setHeader('set-cookie', header);
    // Describe the caller as logged in, as its next request will be.
    request.headers.cookie = header.split(';')[0];
    auditOf(request, options.audit)({ action: 'log in', subject: '' });
    reply(200, accessOf(request, options, callers));
  };
  readJson(request, reply, (body) => {
    const token = tokenOf(request);
    const typed = typeof body.token === 'string' ? body.token.trim() : undefined;
    const header = typed === undefined ? undefined : token?.logIn(request, typed);
    if (header !== undefined) {
      setTenant(request, undefined);
      accept(header);
    } else if (typed !== undefined && callers.gate.claims(typed)) {
      callers.check(request, typed, (principal) => {
        const own =
          principal === undefined ? undefined : callers.logins.logIn(request, principal, typed);
        const refusal: HttpFailure | undefined =
          own === undefined ? [401, WRONG_SECRET] : callers.admit(request, principal);
        if (refusal === undefined) accept(own!);
        else reply(...refusal);
      });
    } else if (typed?.startsWith(TICKET_PREFIX)) {
      const hint = 'run `lockstep console` for a new one';
      reply(401, {
        error: 'the link was used before, has expired, or is for another member',
        hint,
      });
    } else if (!token?.isSet) {
      const hint = 'start the members with --admin-token-file';
      reply(409, { error: 'this member has no admin token', hint });
    } else {
      options.onWrongToken?.(callerOf(request));
      reply(401, { error: 'the admin token is wrong' });
    }
  });
}
