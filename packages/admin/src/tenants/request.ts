// Turns the body of `POST /api/tenants` into a change.

import { printable } from '@lockstep/model';
import { keyBytes } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import {
  credentialOfCertificate,
  defaultPrefixes,
  type Limits,
  type Prefix,
  type TenantChange,
  tenantsOf,
} from '@lockstep/tenants';
import { wholeNumber } from '../replica-calls.ts';
import { type ApiCall, ApiError } from '../route.ts';
import type { TenantRequest } from './api.ts';

type Body = ApiCall['body'];
type Action = TenantRequest['action'];

const LIMITS = ['quotaBytes', 'leasesMax', 'connectionsMax', 'watchesMax'] as const;
/** A pebibyte. A sum of such numbers for all tenants is still nearly exact. */
const LIMIT_MAX = 2 ** 50;

/** Any other field is refused, so that a misspelt limit is not silently left out. */
const FIELDS: Readonly<Record<Action, readonly string[]>> = {
  add: [...LIMITS, 'addPrefixes', 'addCertificates', 'redisDatabase', 'adoptKeys'],
  set: [...LIMITS, 'addPrefixes', 'removePrefixes', 'addCertificates', 'removeCertificates'],
  remove: [],
  'add-secret': [],
  'revoke-secret': ['secretId'],
};

export function headOf(body: Body): { readonly action: Action; readonly name: string } {
  const { action, name, reason: _, ...rest } = body;
  if (typeof name !== 'string' || typeof action !== 'string' || !Object.hasOwn(FIELDS, action)) {
    const actions = Object.keys(FIELDS).join(', ');
    throw new ApiError(400, `the request needs a name, and one of the actions ${actions}`);
  }
  const fields = FIELDS[action as Action];
  const unknown = Object.keys(rest).find((field) => !fields.includes(field));
  if (unknown !== undefined) {
    const hint = `${action} takes ${['name', ...fields, 'reason'].join(', ')}`;
    throw new ApiError(400, `the field '${printable(unknown)}' is unknown`, hint);
  }
  if (fields.length > 0 && action !== 'add' && Object.keys(rest).length === 0) {
    throw new ApiError(400, `${action} needs one of ${fields.join(', ')}`);
  }
  return { action: action as Action, name };
}

export function changeOf(state: StateView, body: Body): TenantChange {
  const { action, name } = headOf(body);
  const isNew = action === 'add';
  const added = prefixesIn(state, body, 'addPrefixes');
  for (const one of added) refuseReserved(state, one);
  const isReplaced = (one: Prefix): boolean =>
    added.some(
      ({ space, prefix, isReadOnly }) =>
        space === one.space && (isReadOnly ? one.prefix === prefix : one.prefix.startsWith(prefix)),
    );
  const database = databaseIn(body);
  const defaults = isNew
    ? defaultPrefixes(state, name, database !== undefined).filter((one) => !isReplaced(one))
    : [];
  return {
    name,
    isNew,
    database,
    limits: limitsIn(body),
    removePrefixes: [...prefixesIn(state, body, 'removePrefixes'), ...widened(state, name, added)],
    addPrefixes: [...defaults, ...added],
    removeCredentials: removedCredentials(state, name, body),
    addCredentials: textsIn(body, 'addCertificates').map(credentialOfCertificate),
  };
}

function refuseReserved(state: StateView, { space, prefix }: Prefix): void {
  const names = state.tenants!.spaces.find(({ name }) => name === space);
  if (prefix === '' || !names?.isReserved?.(prefix)) return;
  throw new ApiError(
    400,
    `the ${space} prefix '${printable(prefix)}' includes channels on which the server publishes`,
    "a tenant can subscribe to its own locks' channels without it",
  );
}

/** The tenant's own prefixes that shorter ones replace, as `pay` replaces `pay/`. */
export function widened(state: StateView, name: string, added: readonly Prefix[]): Prefix[] {
  const covers = (wide: Prefix, { space, prefix }: Prefix): boolean =>
    wide.space === space && wide.prefix !== prefix && prefix.startsWith(wide.prefix);
  return (tenantsOf(state).named(name)?.record.prefixes ?? []).filter(
    (one) => !one.isReadOnly && added.some((wide) => !wide.isReadOnly && covers(wide, one)),
  );
}

function databaseIn(body: Body): TenantChange['database'] {
  const number = wholeNumber('redisDatabase', body.redisDatabase);
  const { adoptKeys = false } = body;
  if (typeof adoptKeys !== 'boolean') throw new ApiError(400, 'adoptKeys must be true or false');
  if (number === undefined) {
    if (adoptKeys)
      throw new ApiError(400, 'adopting keys needs a database', 'add --redis-database');
    return undefined;
  }
  return { number, adoptsKeys: adoptKeys };
}

function limitsIn(body: Body): Partial<Limits> {
  const given = LIMITS.flatMap((name) => {
    const value = wholeNumber(name, body[name]);
    if (value === undefined) return [];
    if (value > LIMIT_MAX) throw new ApiError(400, `${name} must be at most ${LIMIT_MAX}`);
    return [[name, value] as const];
  });
  return Object.fromEntries(given);
}

function listIn(body: Body, field: string): readonly unknown[] {
  const list = body[field] ?? [];
  if (Array.isArray(list)) return list;
  throw new ApiError(400, `${field} must be a list`);
}

function textsIn(body: Body, field: string): readonly string[] {
  const list = listIn(body, field);
  if (list.every((one) => typeof one === 'string')) return list;
  throw new ApiError(400, `${field} must be a list of texts`);
}

function prefixesIn(state: StateView, body: Body, field: string): Prefix[] {
  return listIn(body, field).map((given) => {
    const { protocol, prefix: text, readOnly = false, ...rest } = (given ?? {}) as Body;
    const hasTexts = typeof protocol === 'string' && typeof text === 'string';
    if (!hasTexts || typeof readOnly !== 'boolean' || Object.keys(rest).length > 0) {
      throw new ApiError(400, `each of ${field} has a protocol, a prefix and optionally readOnly`);
    }
    if (text.endsWith('*')) {
      const hint = 'leave the * out, or write it as \\x2a with --escaped if the names have it';
      throw new ApiError(400, `the prefix '${printable(text)}' ends with a wildcard`, hint);
    }
    const isTree = state.tenants!.spaces.some((one) => one.name === protocol && one.isTree);
    const prefix = keyBytes(isTree && !text.endsWith('/') ? `${text}/` : text);
    return { space: keyBytes(protocol), prefix, isReadOnly: readOnly };
  });
}

function removedCredentials(state: StateView, name: string, body: Body): number[] {
  const credentials = tenantsOf(state).named(name)?.record.credentials;
  // The change then fails, because the tenant is unknown.
  if (credentials === undefined) return [];
  const missing = (what: string): never => {
    throw new ApiError(
      404,
      `tenant ${name} has no ${what}`,
      `see \`lockstep tenant show ${name}\``,
    );
  };
  if (body.action === 'revoke-secret') {
    const id = wholeNumber('secretId', body.secretId);
    const secret = credentials.find(({ kind, number }) => kind === 'secret' && number === id);
    return [secret?.number ?? missing(`secret ${id}`)];
  }
  return textsIn(body, 'removeCertificates').map((text) => {
    const { kind, value } = credentialOfCertificate(text);
    const found = credentials.find((one) => one.kind === kind && one.value === value);
    return found?.number ?? missing(`certificate name '${printable(text)}'`);
  });
}

/** What a request changes, for the audit log. */
export function describeRequest(body: Body): string {
  const { action: _, name, reason: __, ...rest } = body;
  const parts = Object.entries(rest).map(([field, value]) => `${field}=${JSON.stringify(value)}`);
  return [name, ...parts].join(' ').replaceAll('"', "'");
}
