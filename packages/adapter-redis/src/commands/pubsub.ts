import type { ByteString } from '@lockstep/model';
import { formatBytes } from '@lockstep/model';
import { boundsShares, hasStrictBindings, lockPlaceAt } from '@lockstep/state-machine';
import type { ClientSession, LocalCommand, SessionCommand } from '../local/client-session.ts';
import type { PubSub, SubscriptionKind } from '../local/pubsub.ts';
import type { Execution, TenantRule } from '../state/command.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { placeName } from '../state/locks/bridge.ts';
import { Unserved } from '../state/locks/unserved-claims.ts';
import { type MessageEvent, REDIS_PROTOCOL } from '../state/notification.ts';
import { requestLimits } from '../state/request-limits.ts';
import { subscriptionsOf } from '../state/subscription-table.ts';
import { writing } from '../values/access.ts';
import { matches } from '../values/scan-options.ts';
import { bridgedBecause, CommandError, NAMES_MAX, tooMany } from '../wire/errors.ts';
import { globFilter } from '../wire/glob.ts';
import { error, flatItems, type Reply } from '../wire/reply.ts';
import { container, noKeys } from './row.ts';

const pubsubOf = ({ server, tenant }: ClientSession): PubSub => server.pubsub.of(tenant?.database);

/** As in Redis, shard channels are counted separately. */
function countShown(session: ClientSession, kind: SubscriptionKind): number {
  const { counts } = session;
  return kind === 'shard' ? counts.shard : counts.channel + counts.pattern;
}

/** Bounded, because names are replicated, and patterns are matched against every message. */
export const NAME_BYTES_MAX = 4096;

/** Returns an error if these subscriptions would exceed a limit. */
export function refusesMore(
  session: ClientSession,
  names: readonly ByteString[],
): Reply | undefined {
  const more = names.length;
  const { counts, tenant, principal, server } = session;
  const count = counts.channel + counts.pattern + counts.shard + more;
  // Celery subscribes to each result that it awaits, and after a reconnect to all in one command.
  const { words } = requestLimits(session.server.replica.state, session.tenant !== undefined);
  if (count > words) return tooMany('subscriptions of a connection', words);
  if (tenant === undefined) return undefined;
  const { gate } = server;
  if (!gate.shares.subscriptions.fits(tenant.id, names)) {
    const bytesMax = gate.shares.subscriptions.limitOf(tenant.id);
    gate.shares.refuse(tenant, 'subscriptions');
    return error(
      `OOM the subscriptions of tenant ${tenant.name} may take ${formatBytes(bytesMax)} at this ` +
        'member: use fewer or shorter channels',
    );
  }
  const { watchesMax } = tenant.record;
  // `mayWatch` counts only the subscriptions that exist, not the earlier ones of this request.
  let fits = more === 1 || gate.countsOf(tenant).watches + more <= watchesMax;
  for (let i = 0; fits && i < more; i++) fits = gate.mayWatch(principal);
  if (fits) return undefined;
  gate.shares.refuse(tenant, 'watches');
  return tooMany(`subscriptions of tenant ${tenant.name}`, watchesMax);
}

/** portalocker holds the lock NAME by a subscription, on a connection called `NAME-lock…`. */
function refuseChannelLock({ name, db, server }: ClientSession, key: ByteString): void {
  const { state } = server.replica;
  if (!name.startsWith(`${key}-lock`)) return;
  const binding = lockPlaceAt(state, keyspaceOf(db), key);
  if (binding === undefined) return;
  state.noteRefusal({
    lock: binding.lock.name,
    place: placeName(db),
    key,
    cause: Unserved.Channel,
  });
  if (hasStrictBindings(state)) throw new CommandError(bridgedBecause(Unserved.Channel));
}

function subscriber(kind: SubscriptionKind, word: string) {
  return (session: ClientSession, argv: readonly ByteString[]): Reply => {
    if (argv.some((name) => name.length > NAME_BYTES_MAX)) {
      throw new CommandError(`ERR name is longer than ${NAME_BYTES_MAX} bytes`);
    }
    const refusal = refusesMore(session, argv.slice(1));
    if (refusal !== undefined) return refusal;
    if (kind === 'channel') refuseChannelLock(session, argv[1]!);
    const items = argv.slice(1).map((name): Reply => {
      session.subscribe(kind, name);
      return { kind: 'push', items: [word, name, countShown(session, kind)] };
    });
    return { kind: 'many', items };
  };
}

function unsubscriber(kind: SubscriptionKind, word: string) {
  return (session: ClientSession, argv: readonly ByteString[]): Reply => {
    const names = argv.length > 1 ? argv.slice(1) : session.subscriptions(kind);
    if (names.length === 0) {
      return { kind: 'push', items: [word, null, countShown(session, kind)] };
    }
    const items = names.map((name): Reply => {
      session.unsubscribe(kind, name);
      return { kind: 'push', items: [word, name, countShown(session, kind)] };
    });
    return { kind: 'many', items };
  };
}

/** The most characters that pattern matching may compare for one message from a script. */
const COMPARED_MAX = 200_000;

/** Counts a message's receivers from the replicated counts only, so 0 below feature level 3. */
function announcedReceivers(execution: Execution, channel: ByteString, sharded: boolean): number {
  let total = 0;
  let compared = 0;
  const patterns: (readonly [ByteString, number])[] = [];
  for (const member of subscriptionsOf(execution.reader).values()) {
    const counts = member.countsIn(execution.tenant?.database);
    total += counts[sharded ? 'shard' : 'channel'].get(channel) ?? 0;
    if (sharded) continue;
    // One tenant's patterns must not use up the budget of another's release script.
    const candidates = boundsShares(execution.reader)
      ? member.patternsFor(channel, execution.tenant?.database)
      : counts.pattern;
    execution.spend(candidates.size);
    for (const entry of candidates) {
      patterns.push(entry);
      compared += entry[0].length * (channel.length + 1);
    }
  }
  // Count all patterns or none, because their order differs between members.
  if (compared > COMPARED_MAX) return total;
  for (const [pattern, count] of patterns) if (matches(execution, pattern, channel)) total += count;
  return total;
}

/** Outside scripts and GUARD, `receivers` replaces the returned count. */
function publish(sharded: boolean) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    const event: MessageEvent = {
      kind: 'message',
      channel: argv[1]!,
      message: argv[2]!,
      sharded,
      within: execution.tenant?.database,
    };
    writing(execution).emit(REDIS_PROTOCOL, event);
    return execution.nested ? announcedReceivers(execution, event.channel, sharded) : 0;
  };
}

function receivers(sharded: boolean) {
  return (session: ClientSession, argv: readonly ByteString[]): Reply =>
    pubsubOf(session).receivers(argv[1]!, sharded);
}

function visibleNames(session: ClientSession, kind: SubscriptionKind): ByteString[] {
  const names = pubsubOf(session).names(kind);
  return session.tenant === undefined ? names : names.filter((name) => session.mayHear(kind, name));
}

function channels(kind: SubscriptionKind) {
  return (session: ClientSession, argv: readonly ByteString[]): Reply => {
    const names = globFilter([argv[2] ?? '*'], visibleNames(session, kind));
    return names.length > NAMES_MAX ? tooMany('channels in a reply') : names.sort();
  };
}

function numsub(kind: SubscriptionKind) {
  return (session: ClientSession, argv: readonly ByteString[]): Reply =>
    flatItems(argv.slice(2), (name): Reply[] => [name, pubsubOf(session).count(kind, name)]);
}

function listening(
  name: string,
  arity: number,
  tenants: TenantRule,
  summary: string,
  local: LocalCommand,
): SessionCommand {
  const flags = ['pubsub', 'noscript', 'loading', 'stale'] as const;
  return {
    name,
    arity,
    flags,
    ...noKeys(tenants),
    categories: [],
    summary,
    local,
    exclusive: true,
  };
}

function publishing(name: string, sharded: boolean, summary: string): SessionCommand {
  return {
    name,
    arity: 3,
    flags: ['pubsub', 'loading', 'stale', 'fast', 'may_replicate'],
    ...noKeys('channels'),
    categories: [],
    summary,
    run: publish(sharded),
    completed: receivers(sharded),
  };
}

function asking(
  name: string,
  arity: number,
  tenants: TenantRule,
  summary: string,
  local: LocalCommand,
): SessionCommand {
  const flags = ['pubsub', 'loading', 'stale'] as const;
  const spec = {
    name: `pubsub|${name}`,
    arity,
    flags,
    ...noKeys(tenants),
    categories: [],
    summary,
    local,
  };
  return { ...spec, exclusive: true, seesSubscribers: 'always' };
}

const asks: readonly SessionCommand[] = [
  asking('channels', -2, 'filtered', 'Lists channels with subscribers.', channels('channel')),
  asking('numsub', -2, 'channels', 'Counts subscribers of channels.', numsub('channel')),
  asking(
    'numpat',
    2,
    'filtered',
    'Counts patterns.',
    (session) => visibleNames(session, 'pattern').length,
  ),
  asking(
    'shardchannels',
    -2,
    'filtered',
    'Lists shard channels with subscribers.',
    channels('shard'),
  ),
  asking('shardnumsub', -2, 'channels', 'Counts subscribers of shard channels.', numsub('shard')),
];

export const pubsubCommands: readonly SessionCommand[] = [
  listening(
    'subscribe',
    -2,
    'channels',
    'Listens to channels.',
    subscriber('channel', 'subscribe'),
  ),
  listening(
    'psubscribe',
    -2,
    'channels',
    'Listens to patterns.',
    subscriber('pattern', 'psubscribe'),
  ),
  listening(
    'ssubscribe',
    -2,
    'channels',
    'Listens to shard channels.',
    subscriber('shard', 'ssubscribe'),
  ),
  listening('unsubscribe', -1, 'open', 'Stops listening.', unsubscriber('channel', 'unsubscribe')),
  listening(
    'punsubscribe',
    -1,
    'open',
    'Stops listening.',
    unsubscriber('pattern', 'punsubscribe'),
  ),
  listening('sunsubscribe', -1, 'open', 'Stops listening.', unsubscriber('shard', 'sunsubscribe')),
  publishing('publish', false, 'Sends a message to a channel.'),
  publishing('spublish', true, 'Sends a message to a shard channel.'),
  container('pubsub', [], 'Looks at subscriptions.', asks),
];
