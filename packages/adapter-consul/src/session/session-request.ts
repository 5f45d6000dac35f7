import { millisecondsOf, parseGoDuration } from '@lockstep/model';
import type { NewSession } from '../procedures/sessions.ts';
import { memberOf } from '../state/machines.ts';
import { RequestError } from '../wire/errors.ts';
import { bytesOf, JsonFields, parseJson, withoutMarkup } from '../wire/json.ts';

const SECOND = 1_000_000_000n;
const TTL_NS_MAX = 86_400n * SECOND;
const LOCK_DELAY_NS_DEFAULT = 15n * SECOND;
/** A lock-delay below this is in seconds, and any other in nanoseconds. */
const SECONDS_BELOW = 1000n;

const CHECKS_MAX = 32;

/** This check always passes: there is no agent on the client's machine. */
export const HEALTH_CHECK = 'serfHealth';

export interface SessionRules {
  /** The caller's node, which is the default. */
  readonly node: string;
  readonly members: readonly string[];
  readonly ttlMinMs: number;
}

/** The body of `session/create`. Throws RequestError. */
export function parseNewSession(body: Uint8Array, rules: SessionRules): Omit<NewSession, 'id'> {
  try {
    return newSession(new JsonFields(body.length === 0 ? {} : parseJson(body), 'a session'), rules);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new RequestError(400, `Request decode failed: ${error.message}`);
  }
}

function newSession(fields: JsonFields, rules: SessionRules): Omit<NewSession, 'id'> {
  const { members, ttlMinMs } = rules;
  const name = fields.text('Name') ?? '';
  const node = fields.text('Node') ?? rules.node;
  const ttl = fields.text('TTL') ?? '';
  const behavior = fields.text('Behavior') || 'release';
  const lockDelayNs = lockDelayOf(fields);
  const { shown, ids } = checksOf(fields);
  if (behavior !== 'release' && behavior !== 'delete') {
    throw new RequestError(500, `Invalid Behavior setting '${behavior}'`);
  }
  const ttlMs = ttlMsOf(ttl, ttlMinMs);
  if (node !== rules.node && !members.includes(memberOf(node)))
    throw new RequestError(500, 'Missing node registration');
  const checks = ids.filter((check) => check !== HEALTH_CHECK);
  if (ids.length > CHECKS_MAX)
    throw new RequestError(400, `A session has at most ${CHECKS_MAX} checks.`);
  const hasHealthCheck = ids.includes(HEALTH_CHECK);
  const isPlain = shown === plainCheckLists(hasHealthCheck);
  const session = {
    name: bytesOf(name),
    node: bytesOf(node),
    ttl: bytesOf(ttl),
    lockDelayNs,
    deletesKeys: behavior === 'delete',
    hasHealthCheck,
    ...(!isPlain && { checkLists: bytesOf(shown) }),
  };
  return { ttlMs, session, checks: checks.map(bytesOf) };
}

function ttlMsOf(text: string, minMs: number): number {
  const ttl = text === '' ? 0n : parseGoDuration(text);
  if (ttl === undefined) {
    throw new RequestError(500, `Session TTL '${text}' invalid: use a duration such as 15s`);
  }
  if (ttl === 0n || (ttl >= minMs * 1e6 && ttl <= TTL_NS_MAX)) return millisecondsOf(ttl);
  const range = `[${minMs / 1000}s=24h0m0s]`;
  throw new RequestError(500, `Invalid Session TTL '${ttl}', must be between ${range}`);
}

function lockDelayOf(fields: JsonFields): bigint {
  const given = fields.get('LockDelay');
  if (given === undefined) return LOCK_DELAY_NS_DEFAULT;
  const isText = typeof given === 'string';
  const delay = isText ? parseGoDuration(given) : fields.integer('LockDelay', 0n, 2n ** 63n - 1n);
  if (delay === undefined) throw new SyntaxError('LockDelay must be a duration such as 15s');
  return delay > 0n && delay < SECONDS_BELOW ? delay * SECOND : delay;
}

/** The three lists as Consul shows them, and the ids in them. */
function checksOf(fields: JsonFields): { shown: string; ids: string[] } {
  const texts = (name: string): readonly string[] | undefined => {
    const list = fields.list(name) ?? (fields.isNull(name) ? [] : undefined);
    if (list === undefined || list.every((check) => typeof check === 'string')) return list;
    throw new SyntaxError('a check must be a string');
  };
  const older = texts('Checks');
  const NodeChecks = texts('NodeChecks') ?? (older?.length === 0 ? [] : [HEALTH_CHECK]);
  const Checks = older?.some((check) => check !== HEALTH_CHECK) ? older : undefined;
  const ServiceChecks =
    fields.list('ServiceChecks')?.map((check) => {
      return { ID: new JsonFields(check, 'a service check').text('ID') ?? '', Namespace: '' };
    }) ?? null;
  const ids = [...(older ?? []), ...NodeChecks, ...(ServiceChecks ?? []).map(({ ID }) => ID)];
  const json = withoutMarkup(JSON.stringify({ NodeChecks, ServiceChecks, Checks }));
  return { shown: json.slice(1, -1), ids };
}

/** The lists of a session that has none stored. */
export const plainCheckLists = (hasHealthCheck: boolean): string =>
  `"NodeChecks":[${hasHealthCheck ? `"${HEALTH_CHECK}"` : ''}],"ServiceChecks":null`;
