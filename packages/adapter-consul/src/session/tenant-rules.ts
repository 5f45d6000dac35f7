// What a tenant may ask of each endpoint. An endpoint without a rule is closed to tenants.
import type { ByteString } from '@lockstep/model';
import { gateOf, type Tenant, type Use } from '@lockstep/tenants';
import type { Registration } from '../procedures/services.ts';
import { isWrite, type Operation } from '../state/operation.ts';
import { storedName } from '../state/services/records.ts';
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

/** The endpoint calls `checkRegistration` once it has parsed the body. */
const EACH_NAME: Rule = () => {};
/** The list leaves out the services and checks that the tenant may not read. */
const OWN_SERVICES: Rule = () => {};
const readsName: Rule = (context, tenant, _, name) =>
  checkKey(context, tenant, 'read', storedName(name));
const writesService: Rule = (context, tenant, _, id) => checkKey(context, tenant, 'write', id);
const writesCheck: Rule = (context, tenant, _, id) =>
  checkKey(context, tenant, 'write', stemOf(id));

/** A check whose id is derived from a service's id belongs to the owner of that id. */
const stemOf = (check: ByteString): ByteString =>
  check.replace(/^(service|_service_maintenance):/, '');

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
  'PUT /v1/agent/service/register': EACH_NAME,
  'PUT /v1/agent/service/deregister/': writesService,
  'PUT /v1/agent/service/maintenance/': writesService,
  'PUT /v1/agent/check/register': EACH_NAME,
  'PUT /v1/agent/check/deregister/': writesCheck,
  'PUT /v1/agent/check/pass/': writesCheck,
  'PUT /v1/agent/check/warn/': writesCheck,
  'PUT /v1/agent/check/fail/': writesCheck,
  'PUT /v1/agent/check/update/': writesCheck,
  'GET /v1/agent/service/': OWN_SERVICES,
  'GET /v1/agent/services': OWN_SERVICES,
  'GET /v1/agent/checks': OWN_SERVICES,
  'GET /v1/catalog/services': OWN_SERVICES,
  'GET /v1/catalog/service/': readsName,
  'GET /v1/health/service/': readsName,
  'GET /v1/health/checks/': readsName,
  'GET /v1/health/state/': OWN_SERVICES,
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

/** Ids are cluster-wide. A tenant must own them too, or it could take or probe others'. */
export function checkRegistration(context: Context, tenant: Tenant, asked: Registration): void {
  const names = asked.service ? [storedName(asked.service.name), asked.service.id] : [];
  for (const { id, serviceId } of asked.checks) names.push(serviceId || id, stemOf(id));
  for (const name of names) checkKey(context, tenant, 'write', name);
}
