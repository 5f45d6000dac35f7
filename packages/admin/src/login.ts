// `/api/session`, `/api/login` and `/api/logout`: the routes that need no credentials.
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AccessView } from './api.ts';
import { type Audit, auditOf } from './audit.ts';
import { type AccessRules, callerOf, isTrusted, mayRead, tokenOf } from './guard.ts';
import { readJson } from './json-body.ts';
import { send } from './send.ts';

interface LoginOptions extends AccessRules {
  readonly audit?: Audit;
}

/** False if the request is for another route. */
export function answerLogin(
  options: LoginOptions,
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
): boolean {
  const route = `${request.method} ${path}`;
  if (route === 'GET /api/session') send(response, 200, accessOf(request, options));
  else if (route === 'POST /api/login') logIn(options, request, response);
  else if (route === 'POST /api/logout') {
    const cookie = tokenOf(request)?.logOut(request);
    if (cookie !== undefined) response.setHeader('set-cookie', cookie);
    send(response, 200, accessOf(request, options));
  } else return false;
  return true;
}

function accessOf(request: IncomingMessage, rules: AccessRules): AccessView {
  const token = tokenOf(request);
  return {
    mayRead: mayRead(request, rules),
    mayChange: isTrusted(request),
    canLogIn: token !== undefined,
    loggedIn: token?.proofOf(request) !== undefined,
    caller: callerOf(request),
  };
}

function logIn(options: LoginOptions, request: IncomingMessage, response: ServerResponse): void {
  const reply = (status: number, body: object): void => send(response, status, body);
  readJson(request, reply, (body) => {
    const token = tokenOf(request);
    if (token === undefined) {
      const hint = 'start the members with --admin-token-file';
      reply(409, { error: 'this member has no admin token', hint });
      return;
    }
    const cookie = typeof body.token === 'string' && token.logIn(request, body.token.trim());
    if (!cookie) {
      options.onWrongToken?.(callerOf(request));
      reply(401, { error: 'the admin token is wrong' });
    } else {
      response.setHeader('set-cookie', cookie);
      // Describe the caller as logged in, as its next request will be.
      request.headers.cookie = cookie.split(';')[0];
      auditOf(request, options.audit)({ action: 'log in', subject: '' });
      reply(200, accessOf(request, options));
    }
  });
}
