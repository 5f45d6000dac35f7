import type { IncomingMessage, ServerResponse } from 'node:http';
import { LockstepError } from '@lockstep/model';
import type { ApiFailure } from './api.ts';
import type { AdministrativeAct, Audit } from './audit.ts';
import { callerOf, isTrusted, tenantOfRequest } from './guard.ts';
import { readJson, readJsonBody } from './json-body.ts';
import { send } from './send.ts';
import type { TenantCaller } from './tenants/tenant-scope.ts';

/** A route under `/api`. A GET is authorized like `/locks`, and a POST like `/options`. */
export interface ApiRoute {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  /** It confines `call.tenant` to that tenant's part. Other routes are closed to tenants. */
  readonly tenants?: true;
  /** Also a tenant's acts go into the audit log. Its writes of ordinary data do not. */
  readonly auditsTenants?: true;
  /** The largest body of a POST. Defaults to 64 KiB. */
  readonly bodyBytesMax?: number;
  /** Resolves to the JSON answer, or to undefined if it wrote the response itself. */
  answer(call: ApiCall): Promise<object | undefined>;
}

export interface ApiCall {
  readonly query: URLSearchParams;
  /** Empty for a GET. */
  readonly body: Readonly<Record<string, unknown>>;
  readonly caller: string;
  readonly tenant?: TenantCaller | undefined;
  /** See `AccessRules`. */
  readonly skipsAcls?: boolean | undefined;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  audit(act: Omit<AdministrativeAct, 'caller'>): void;
}

/** Whether the caller may read what a key's own ACL hides. A tenant's prefixes still apply. */
export const passesAcls = ({ skipsAcls, request }: ApiCall): boolean =>
  skipsAcls === true || isTrusted(request);

/** Thrown by a route to answer with a status of 400 or above. */
export class ApiError extends Error {
  readonly status: number;
  readonly hint: string | undefined;

  constructor(status: number, message: string, hint?: string) {
    super(message);
    this.status = status;
    this.hint = hint;
  }
}

export function callRoute(
  route: ApiRoute,
  request: IncomingMessage,
  response: ServerResponse,
  audit: Audit | undefined,
  skipsAcls = false,
): void {
  const reply = (status: number, body: object): void => send(response, status, body);
  const tenant = tenantOfRequest(request);
  const run = async (body: ApiCall['body']): Promise<void> => {
    const url = request.url ?? '';
    const query = new URLSearchParams(url.includes('?') ? url.slice(url.indexOf('?')) : '');
    const caller = callerOf(request);
    const name = tenant?.rights().name;
    const record: ApiCall['audit'] = (act) => {
      if (name === undefined) audit?.({ ...act, caller });
      else if (route.auditsTenants) audit?.({ ...act, caller, tenant: name });
    };
    try {
      const call = { query, body, caller, request, response, audit: record, skipsAcls };
      const answer = await route.answer({ ...call, tenant });
      if (answer !== undefined) reply(200, answer);
    } catch (error) {
      if (response.headersSent) response.destroy();
      else reply(...failureOf(error));
    }
  };
  if (route.method === 'GET') void run({});
  else if (tenant && route.tenants) readJson(request, reply, run, route.bodyBytesMax);
  else readJsonBody(request, reply, run, route.bodyBytesMax);
}

export function failureOf(error: unknown): [status: number, body: ApiFailure] {
  if (error instanceof ApiError) {
    const { status, message, hint } = error;
    return [status, { error: message, ...(hint !== undefined && { hint }) }];
  }
  if (error instanceof LockstepError) {
    return [503, { error: error.message, hint: error.hint, outcome: error.outcome }];
  }
  return [500, { error: error instanceof Error ? error.message : String(error) }];
}
