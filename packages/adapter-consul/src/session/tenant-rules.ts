// What a tenant may ask of each endpoint. An endpoint without a rule is closed to tenants.
import type { ByteString } from '@lockstep/model';
import { gateOf, type Tenant, type Use } from '@lockstep/tenants';
import { isWrite, type Operation } from '../state/operation.ts';
import { CONSUL_NAMES } from '../state/tenant-names.ts';
import type { Call } from '../wire/call.ts';
import { RequestError } from '../wire/errors.ts';
import type { Context } from './context.ts';

/** `rest` is what follows the route in the path. Throws RequestError. */
type Rule = (context: Context, tenant: Tenant, call: Call, rest: ByteString) => void;

/** The reply shows no key and no session. */
const NO_DATA: Rule = () => {};
/** The endpoint, or its procedure, treats the sessions of others as unknown. */
const OWN_SESSIONS: Rule = () => {};
/** The endpoint calls `checkOperations` once it has parsed the body. */
const EACH_OPERATION: Rule = () => {};

export const TENANT_RULES: Readonly<Record<string, Rule>> = {
  'GET /v1/kv/'(context, tenant, { query }, key) {
    // A list leaves out what the tenant may not read.
    if (!query.has('keys') && !query.has('recurse')) checkKey(context, tenant, 'read', key);
  },
  'PUT /v1/kv/': (context, tenant, _, key) => checkKey(context, tenant, 'write', key),
  'DELETE /v1/kv/': (context, tenant, _, key) => checkKey(context, tenant, 'write', key),
  'PUT /v1/txn': EACH_OPERATION,
  'PUT /v1/session/create': OWN_SESSIONS,
  'PUT /v1/session/renew/': OWN_SESSIONS,
  'PUT /v1/session/destroy/': OWN_SESSIONS,
  'GET /v1/session/info/': OWN_SESSIONS,
  'GET /v1/session/list': OWN_SESSIONS,
  'GET /v1/session/node/': OWN_SESSIONS,
  'GET /v1/status/leader': NO_DATA,
  'GET /v1/status/peers': NO_DATA,
  'GET /v1/agent/self': NO_DATA,
  'GET /v1/catalog/datacenters': NO_DATA,
};

/** Tenants own prefixes, so the right to a key is also the right to all keys that begin with it. */
function checkKey({ replica, ports }: Context, tenant: Tenant, use: Use, key: ByteString): void {
  if (tenant.may(use, CONSUL_NAMES, key)) return;
  gateOf(replica, ports.clock).noteRefusal(tenant, CONSUL_NAMES, key);
  throw new RequestError(403, `Permission denied: ${tenant.refusal(CONSUL_NAMES, key)}`);
}

/** A `get-tree` needs no check, because it leaves out what the tenant may not read. */
export function checkOperations(
  context: Context,
  tenant: Tenant,
  operations: readonly Operation[],
): void {
  for (const { verb, key } of operations) {
    if (verb !== 'get-tree') checkKey(context, tenant, isWrite(verb) ? 'write' : 'read', key);
  }
}
