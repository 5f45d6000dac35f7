import {
  BinaryWriter,
  type ByteString,
  EMPTY_BYTES,
  LeaseKind,
  type MemberId,
  NameMap,
  NO_LEASE,
  ProcedureFamily,
  SINCE,
  writeCommandHead,
} from '@lockstep/model';
import {
  ELECTION_TIMEOUT_OPTION,
  type KeyspaceDefinition,
  type KeyspaceIndex,
  type Lease,
  type LiveRecord,
  type Procedure,
  type StateReader,
  type Transaction,
} from '@lockstep/state-machine';
import { SUBSCRIPTIONS_TABLE } from './keyspace-numbers.ts';
import { type KillEvent, REDIS_PROTOCOL } from './notification.ts';
import { PatternIndex } from './pattern-index.ts';

/**
 * Each member's subscriptions, as replicated state. Some lock libraries count holders by counting
 * subscribers, so the counts must be linearizable. A member's records are attached to one lease,
 * which ends with the member's incarnation.
 */

/** `shard` is a channel of SSUBSCRIBE. */
export type SubscriptionKind = 'channel' | 'pattern' | 'shard';

/** The first character of a row's name. Each comment gives the rest of the name and the value. */
export const Row = {
  /** A name, and the number of its subscribers. */
  channel: 'c',
  pattern: 'p',
  shard: 's',
  /** The id of a subscribed connection, and its line of CLIENT LIST. */
  client: 'i',
  /** No name. The member has announced all its subscriptions. */
  complete: '!',
  /** The id of a connection that its member is asked to close. Not stored. */
  kill: 'k',
  /** A byte for a tenant's database, then one of the first three rows. From feature level 5. */
  database: 'd',
} as const;

/** A row's name and its new value; an empty value deletes the row. */
export type Announcement = readonly [row: ByteString, value: ByteString];

export type Counts = Readonly<Record<SubscriptionKind, NameMap<number>>>;

/** `database` is 0 for the shared channels. */
export const countRow = (kind: SubscriptionKind, name: ByteString, database: number): ByteString =>
  (database === 0 ? '' : Row.database + String.fromCharCode(database)) + Row[kind] + name;

export class MemberSubscriptions {
  readonly #counts: Counts[] = [];
  readonly counts: Counts = this.countsIn(0);
  readonly clients = new Map<number, ByteString>();
  /** By database. Each is built on first use, and only a cluster with tenants uses them. */
  readonly #patterns: PatternIndex[] = [];

  /** 0 removes the name. */
  setCount(database: number, kind: SubscriptionKind, name: ByteString, count: number): void {
    if (count === 0) this.countsIn(database)[kind].delete(name);
    else this.countsIn(database)[kind].set(name, count);
    if (kind === 'pattern') this.#patterns[database]?.[count === 0 ? 'delete' : 'add'](name);
  }

  /** The patterns that begin like the channel, with their counts. */
  patternsFor(channel: ByteString, database = 0): Map<ByteString, number> {
    const { pattern: counts } = this.countsIn(database);
    this.#patterns[database] ??= new PatternIndex(counts.keys());
    const found = [...this.#patterns[database].candidates(channel)];
    return new Map(found.map((pattern) => [pattern, counts.get(pattern)!]));
  }

  /** The channels of a database's owner, or with 0 the shared ones. */
  countsIn(database = 0): Counts {
    this.#counts[database] ??= {
      channel: new NameMap(),
      pattern: new NameMap(),
      shard: new NameMap(),
    };
    return this.#counts[database];
  }
}

const KINDS: Readonly<Record<string, SubscriptionKind>> = {
  [Row.channel]: 'channel',
  [Row.pattern]: 'pattern',
  [Row.shard]: 'shard',
};

class SubscriptionIndex implements KeyspaceIndex<ByteString> {
  readonly members = new Map<MemberId, MemberSubscriptions>();

  changed(key: ByteString, _: unknown, after: LiveRecord<ByteString> | undefined): void {
    const colon = key.indexOf(':');
    const id = Number(key.slice(0, colon));
    const database = key[colon + 1] === Row.database ? key.charCodeAt(colon + 2) : 0;
    const rowAt = colon + (database === 0 ? 1 : 3);
    const [row, name] = [key[rowAt]!, key.slice(rowAt + 1)];
    const member = this.members.get(id) ?? new MemberSubscriptions();
    this.members.set(id, member);
    if (row === Row.complete) return;
    if (row === Row.client) {
      if (after === undefined) member.clients.delete(Number(name));
      else member.clients.set(Number(name), after.value);
    } else member.setCount(database, KINDS[row]!, name, Number(after?.value ?? 0));
  }
}

/** Keys are the member's id, a colon and the row's name. */
export const subscriptionKeyspace: KeyspaceDefinition<ByteString> = {
  id: SUBSCRIPTIONS_TABLE,
  name: 'redis/subscriptions',
  since: SINCE.redisSubscriptions,
  unnumbered: true,
  leftByRestore: true,
  history: false,
  ordered: false,
  codec: {
    encode: (writer, value) => void writer.byteString(value),
    decode: (reader) => reader.byteString(),
    sizeBytes: (value) => value.length,
  },
  index: () => new SubscriptionIndex(),
};

/** The order of these maps depends on history, so procedures may only sum over them. */
export function subscriptionsOf(reader: StateReader): ReadonlyMap<MemberId, MemberSubscriptions> {
  return reader.index<SubscriptionIndex>(subscriptionKeyspace).members;
}

/** Negative, because connections' leases have positive ids. */
const leaseIdOf = (member: MemberId): bigint => BigInt(-member);

export const isSubscriptionLease = ({ id }: Lease): boolean => id < 0n;

/** Counts connections with SESSION locks, leaving out the members' leases of the same kind. */
export function countConnectionLeases(state: StateReader): number {
  const kind = LeaseKind.RedisConnection;
  const own = state.members().filter(({ id }) => state.leaseById(kind, leaseIdOf(id)));
  return state.leaseCount(kind) - own.length;
}

export const announceSubscriptions: Procedure<readonly Announcement[], undefined> = {
  id: ProcedureFamily.Redis + 5,
  version: 1,
  since: SINCE.redisSubscriptions,
  name: 'redis.announceSubscriptions',
  readOnly: false,
  decode(reader) {
    const rows: Announcement[] = [];
    for (let left = reader.varint(); left > 0; left--) {
      rows.push([reader.byteString(), reader.byteString()]);
    }
    return rows;
  },
  run(tx, rows) {
    const id = leaseIdOf(tx.origin);
    const { handle: lease } =
      tx.leaseById(LeaseKind.RedisConnection, id) ??
      tx.grantLease(LeaseKind.RedisConnection, id, 0, EMPTY_BYTES);
    for (const [row, value] of rows) {
      const key = `${tx.origin}:${row}`;
      if (row[0] === Row.kill) {
        const event: KillEvent = { kind: 'kill', connection: Number(row.slice(1)) };
        tx.emit(REDIS_PROTOCOL, event);
      } else if (value === '') tx.delete(subscriptionKeyspace, key);
      else tx.put(subscriptionKeyspace, key, value, { lease, deadline: 0 });
    }
    return undefined;
  },
};

export function encodeAnnouncements(rows: readonly Announcement[]): Uint8Array {
  const { id, version } = announceSubscriptions;
  const writer = writeCommandHead(new BinaryWriter(512), id, version).varint(rows.length);
  for (const [row, value] of rows) writer.byteString(row).byteString(value);
  return writer.take();
}

/**
 * How long a member that has lost contact keeps its subscribers. It notices the loss before its
 * lease can end, and the cluster counts them this long after that, so they are closed first.
 */
export function subscriberGraceMs(reader: StateReader): number {
  return 4 * reader.option(ELECTION_TIMEOUT_OPTION);
}

/** Ends an incarnation's rows. Without a restart, its subscribers may still be connected. */
export function endSubscriptions(tx: Transaction, { handle, origin, incarnation }: Lease): void {
  const hasRestarted = tx.origin === origin && tx.incarnation > incarnation;
  const deadline = tx.time + subscriberGraceMs(tx);
  for (const { key } of tx.leaseKeys(handle)) {
    const { value } = tx.get(subscriptionKeyspace, key)!;
    if (hasRestarted) tx.delete(subscriptionKeyspace, key);
    else tx.put(subscriptionKeyspace, key, value, { lease: NO_LEASE, deadline });
  }
}
