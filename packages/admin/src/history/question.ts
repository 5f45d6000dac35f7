import { hashOf, type JournalRecord, storedName, storedValue } from '@lockstep/journal';
import type { ByteString } from '@lockstep/model';
import { keyBytes, keyText } from '@lockstep/replica';
import { TENANTS } from '@lockstep/tenants';
import { addressOf } from '../clients/identity.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import { asListed, requireSource } from '../locks/lock-query.ts';
import type { LockReader } from '../locks/lock-reader.ts';
import { wholeNumber } from '../replica-calls.ts';
import { type ApiCall, ApiError, passesAcls } from '../route.ts';
import type { Hold } from './api.ts';
import type { Candidate } from './candidates.ts';
import { identifierFor } from './restricted.ts';

export const FOREVER = Number.MAX_SAFE_INTEGER;
const LIMIT_DEFAULT = 100;
const LIMIT_MAX = 1000;
const PARAMETERS = 'name prefix protocol at since until after before token holder lost limit'.split(
  ' ',
);

/** A request for history, as members pass it to each other. */
export interface Question extends LockReader {
  /** What the name stands for in each protocol. Absent for all locks. */
  readonly locks: readonly { readonly protocol: string; readonly key: ByteString }[] | undefined;
  /** By protocol: what a lock's name must begin with, in any of these spellings. */
  readonly prefixes?: Readonly<Record<string, readonly string[]>> | undefined;
  readonly protocol: string | undefined;
  readonly since: number;
  readonly until: number;
  /** Only holds that began or ended after this revision. */
  readonly after: number;
  readonly before: Candidate | undefined;
  /** Absent if pages go by token. Later records do not move a hold to a page that has been read. */
  readonly rankedUntil?: number | undefined;
  readonly token: number | undefined;
  readonly holder: string | undefined;
  /** The digest of `holder`. Each member has its own. */
  readonly digest?: string | undefined;
  readonly lost: boolean;
  readonly limit: number;
  /** A tenant reads only what was recorded for these owners after the tenant was added. */
  readonly tenant:
    | { readonly name: string; readonly owners: readonly number[]; readonly start: number }
    | undefined;
}

export function questionOf(monitor: LockMonitor, call: ApiCall): Question {
  const { query, tenant } = call;
  for (const name of query.keys()) {
    if (!PARAMETERS.includes(name)) {
      throw new ApiError(
        400,
        `unknown parameter ${JSON.stringify(name)}`,
        `use ${PARAMETERS.join(', ')}`,
      );
    }
    if (query.getAll(name).length > 1) throw new ApiError(400, `${name} is given more than once`);
  }
  const text = (name: string): string | undefined => query.get(name) || undefined;
  const number = (name: string): number | undefined => wholeNumber(name, query.get(name));
  const [name, protocol, lost = '0'] = [text('name'), text('protocol'), text('lost')];
  const [at, limit = LIMIT_DEFAULT] = [number('at'), number('limit')];
  const [since = at ?? 0, until = at ?? FOREVER] = [number('since'), number('until')];
  if (at !== undefined && (text('since') ?? text('until')) !== undefined) {
    throw new ApiError(400, 'at cannot be combined with since or until');
  }
  if (since > until) throw new ApiError(400, 'since is later than until', 'swap the two times');
  if (limit < 1 || limit > LIMIT_MAX) throw new ApiError(400, `limit must be 1 to ${LIMIT_MAX}`);
  if (!['0', '1', 'false', 'true'].includes(lost)) throw new ApiError(400, 'lost must be 0 or 1');
  const [before, holder] = [text('before'), text('holder')];
  if (before !== undefined && !/^\d{1,16}(-\d{1,10}){2}(-\d{1,16}-\d{1,16})?$/.test(before))
    throw new ApiError(400, 'before is not a cursor', 'pass the one from the previous answer');
  const cursor = before?.split('-').map(Number);
  const prefix = text('prefix');
  if (prefix && name) throw new ApiError(400, 'name cannot be combined with prefix');
  const sources = protocol === undefined ? monitor.sources : [requireSource(monitor, protocol)];
  const locks =
    name === undefined
      ? undefined
      : sources
          .map((source) => ({ source, key: monitor.tenants.keyFor(tenant, source, name) }))
          .filter(({ source, key }) => monitor.tenants.shows(tenant, source, key));
  const rights = tenant?.rights();
  return {
    locks: locks?.map(({ source, key }) => ({ protocol: source.protocol, key })),
    prefixes:
      prefix === undefined
        ? undefined
        : Object.fromEntries(
            sources.map((one) => [
              one.protocol,
              [prefix, (monitor.tenants.homeOf(tenant, one) ?? '') + prefix].map(asListed),
            ]),
          ),
    protocol,
    since,
    until,
    after: number('after') ?? 0,
    token: number('token'),
    before: cursor?.slice(0, 4) as Candidate | undefined,
    rankedUntil: cursor ? cursor[4] : FOREVER,
    holder: holder && keyText(storedValue(keyBytes(holder))),
    digest: digestOf(monitor, holder),
    lost: lost === '1' || lost === 'true',
    limit,
    passesAcls: passesAcls(call),
    tenant: rights && {
      name: rights.name,
      owners: locks?.map(({ source, key }) => monitor.tenants.tenantOf(source, key)?.id ?? 0) ?? [
        rights.id,
      ],
      start: monitor.replica.state.get(TENANTS, rights.name)?.createRevision ?? FOREVER,
    },
  };
}

export const digestOf = ({ journal }: LockMonitor, holder?: string): string | undefined =>
  holder && journal.digestOf(keyBytes(holder));

export const hashesOf = ({ locks }: Question): number[] | undefined =>
  locks && [...new Set(locks.map(({ key }) => hashOf(storedName(key))))];

export const isInScope = (
  { tenant }: Question,
  record: Pick<JournalRecord, 'tenant' | 'position'>,
): boolean =>
  tenant === undefined || (tenant.owners.includes(record.tenant) && record.position > tenant.start);

export function isAskedLock(
  monitor: LockMonitor,
  { locks, prefixes, protocol }: Question,
  record: JournalRecord,
): boolean {
  if (prefixes !== undefined) {
    const name = monitor.sourceOf(record.protocol)?.nameOf(record.key) ?? '';
    return prefixes[record.protocol]?.some((one) => name.startsWith(one)) ?? false;
  }
  if (locks === undefined) return (protocol ?? record.protocol) === record.protocol;
  return locks.some(
    (one) => one.protocol === record.protocol && storedName(one.key) === record.key,
  );
}

export function isAskedHolder(
  question: Question,
  record: JournalRecord,
  client?: Hold['client'],
): boolean {
  const { holder: wanted, digest, tenant } = question;
  const { owner, valueUse } = record;
  if (wanted === undefined) return true;
  if (owner === digest || owner === wanted) return true;
  const holder = valueUse === 'unknown' ? '' : owner;
  const isShown = client !== undefined && (tenant === undefined || client.tenant === tenant.name);
  const names = isShown ? [addressOf(client), client.user, client.name] : [];
  const identifier = identifierFor(question, record, client) ?? '';
  return [keyText(holder), keyText(identifier), ...names].some((text) => text?.includes(wanted));
}
