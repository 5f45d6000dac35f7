// The admin port's side of forwarding to an old Redis: its routes and its alarms.
import { type ForwardingOperator, ForwardingRefusal } from '@lockstep/adapter-redis';
import { type ApiCall, ApiError, type ApiRoute } from '@lockstep/admin';
import type { Alarm } from '@lockstep/admin/api';
import { caughtUp } from '@lockstep/replica';
import { shellWord } from '../client/output.ts';
import { describeForwarding, FORWARDING_PATH } from '../client/redis-forwarding.ts';
import { formatAddress, parseAddress } from '../settings/option-value.ts';

/** How old the list of the old server's clients may be, for a request and for the alarm. */
const REQUEST_AGE_MS = 1000;
const ALARM_AGE_MS = 5000;
const TIMEOUT_MS = { default: 5000, min: 100, max: 600_000 } as const;

type Body = ApiCall['body'];

function text(body: Body, name: string): string | undefined {
  const value = body[name];
  if (value === undefined || typeof value === 'string') return value;
  throw new ApiError(400, `\`${name}\` must be text`);
}

function whole(body: Body, name: string, min: number, max: number): number | undefined {
  const value = body[name] as number | undefined;
  if (value === undefined || (Number.isInteger(value) && value >= min && value <= max))
    return value;
  throw new ApiError(400, `\`${name}\` must be a whole number from ${min} to ${max}`);
}

/** A field that is one value or a list. Returns the only value, or else the several. */
function oneOrMore<T>(
  body: Body,
  name: string,
  read: (body: Body) => T | undefined,
): [one: T | undefined, several: T[] | undefined] {
  const values = [...new Set([body[name]].flat())].map((value) => read({ [name]: value }));
  if (values.length === 0) throw new ApiError(400, `\`${name}\` must not be an empty list`);
  return values.length === 1 ? [values[0], undefined] : [undefined, values as T[]];
}

/** `hasLogins` says whether the Redis port has a password or users. */
export function forwardingRoutes(
  operator: ForwardingOperator,
  hasLogins: () => boolean,
): ApiRoute[] {
  const { replica } = operator.forwarder;

  async function change({ body, audit }: ApiCall): Promise<object> {
    const address = parseAddress(text(body, 'address') ?? '');
    if (address === undefined) throw new ApiError(400, '`address` must be HOST:PORT');
    const login = { user: text(body, 'user') ?? '', password: text(body, 'password') ?? '' };
    const act = { subject: formatAddress(address), reason: text(body, 'reason') };
    const force = body.force === true;
    await caughtUp(replica);
    switch (body.action) {
      case 'forward': {
        const master = text(body, 'sentinel');
        const server = {
          host: address.host,
          port: address.port,
          tls: body.tls === true ? { ca: text(body, 'ca') } : undefined,
          sentinel: master === undefined ? undefined : { master, others: [] },
        };
        const [cert, key] = [text(body, 'cert'), text(body, 'key')];
        const secrets = { cert, key, sentinelPassword: text(body, 'sentinelPassword') };
        await operator.forward(server, secrets, login, hasLogins());
        audit({ action: 'forward Redis clients to', ...act });
        await operator.listClients(0);
        return operator.view;
      }
      case 'log-in':
        await operator.logIn(address, login);
        return operator.view;
      case 'dry-run':
      case 'cut-over': {
        if (body.dryRun !== undefined) throw new ApiError(400, 'use the `action` dry-run');
        const [match, matches] = oneOrMore(body, 'match', (one) => text(one, 'match'));
        const [database, databases] = oneOrMore(body, 'db', (one) => whole(one, 'db', 0, 15));
        const plan = {
          match,
          matches,
          database,
          databases,
          keepWritable: body.keepWritable === true,
          acceptRisks: body.acceptRisks === true,
          timeoutMs: whole(body, 'timeoutMs', TIMEOUT_MS.min, TIMEOUT_MS.max) ?? TIMEOUT_MS.default,
        };
        if (body.action === 'dry-run') return operator.dryRun(address, login, plan);
        const start = await operator.cutOver(address, login, plan, force);
        if (start.attempt !== undefined) audit({ action: 'cut over from Redis', ...act });
        return start;
      }
      case 'stop':
        await operator.stop(address, login, force);
        audit({ action: 'stop forwarding to Redis', ...act });
        return operator.view;
      default:
        throw new ApiError(400, '`action` must be forward, log-in, dry-run, cut-over or stop');
    }
  }

  /** Without `linearizable`, it answers without a quorum too. */
  async function show({ query }: ApiCall): Promise<object> {
    await (query.has('linearizable') ? caughtUp(replica) : operator.listClients(REQUEST_AGE_MS));
    return operator.view;
  }

  const refused = (error: unknown): never => {
    throw error instanceof ForwardingRefusal ? new ApiError(409, error.message) : error;
  };
  return [
    { method: 'GET', path: FORWARDING_PATH, answer: show },
    { method: 'POST', path: FORWARDING_PATH, answer: (call) => change(call).catch(refused) },
  ];
}

export function forwardingAlarms(operator: ForwardingOperator): Alarm[] {
  void operator.listClients(ALARM_AGE_MS);
  const { view } = operator;
  const reason = describeForwarding(view);
  if (reason === undefined) return [];
  const server = shellWord(view.address ?? '');
  const { needsLogin, fenced = [], problem, outage } = view;
  if (outage !== undefined) {
    // The way out gives up locks, so it is not offered as a command to paste.
    const command = 'lockstep status';
    return [{ id: 'redis-old-server', level: 'error', reason, remedy: outage.remedy, command }];
  }
  if (needsLogin === true || fenced.length > 0 || problem !== undefined) {
    const remedy =
      'Check that the old server runs. Repeat --forward with all its flags if the password has ' +
      'changed, or if all members have restarted: they keep it only in memory.';
    const level = fenced.length > 0 ? 'error' : 'warning';
    const command = `lockstep import redis ${server} --forward`;
    return [{ id: 'redis-old-server', level, reason, remedy, command }];
  }
  const remedy = 'Point its clients at Lockstep, then cut over (docs/guides/from-redis-locks.md).';
  const command = `lockstep import redis ${server} --cut-over --dry-run`;
  return [{ id: 'redis-forwarding', level: 'warning', reason, remedy, command }];
}
