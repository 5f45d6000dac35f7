import {
  type ByteString,
  type ClusterTimeMs,
  SINCE,
  type Token,
  UnknownFormatError,
} from '@lockstep/model';
import type { AnyKeyspace, BridgeHead, KeyspaceDefinition, StateReader } from '../contract.ts';
import { u32Key } from '../records/checkpoint-rows.ts';
import { bindingIndex, hasBindings, type LockPlace } from './bindings.ts';

export const Role = {
  /** The contender has its own record at its place. */
  Record: 0,
  /** The contender represents one polling client, or all that have no turn of their own. */
  Turn: 1,
  /** The contender waits in the lock table's queue of a key. */
  Waiter: 2,
} as const;
export type Role = (typeof Role)[keyof typeof Role];

/** Identifies a contender within its lock. */
export interface ContenderId {
  readonly place: number;
  readonly role: Role;
  /** The key of the record, or the claimant of a waiter or a turn; empty for a shared turn. */
  readonly key: ByteString;
}

export interface QueueEntry extends ContenderId {
  readonly owner: ByteString;
  readonly since: ClusterTimeMs;
  /** The key of its mirror at each place. Empty if it has none, and at single-key places. */
  readonly mirrors: readonly ByteString[];
  /** Set on a missed turn at the head. A client at any single-key place can then take it. */
  readonly isOpen?: true;
}

/** Stored instead of the role. */
const OPEN_TURN = 3;

/** Whether the head of a queue holds the key at that place, or leaves it free for its clients. */
export const belongsTo = (head: QueueEntry, place: number): boolean =>
  head.place === place || head.isOpen === true;

export interface BridgeContender extends QueueEntry {
  readonly ticket: Token;
  /** When a turn at the head expires. 0 for other contenders. */
  readonly deadline: ClusterTimeMs;
}

export const QUEUE: KeyspaceDefinition<QueueEntry> = {
  id: 12,
  name: 'bridge/queue',
  since: SINCE.bridges,
  unnumbered: true,
  history: false,
  ordered: true,
  codec: {
    encode(writer, { place, role, key, owner, since, mirrors, isOpen }) {
      writer.u8(place).u8(isOpen ? OPEN_TURN : role);
      writer.byteString(key).byteString(owner).f64(since).u8(mirrors.length);
      for (const mirror of mirrors) writer.byteString(mirror);
    },
    decode(reader) {
      const [place, role] = [reader.u8(), reader.u8()];
      if (role > OPEN_TURN) throw new UnknownFormatError(`bridge role ${role} is unknown`);
      const [key, owner, since] = [reader.byteString(), reader.byteString(), reader.f64()];
      const mirrors = Array.from({ length: reader.u8() }, () => reader.byteString());
      const entry = { place, role: role as Role, key, owner, since, mirrors };
      return role === OPEN_TURN ? { ...entry, role: Role.Turn, isOpen: true } : entry;
    },
    sizeBytes: ({ key, owner, mirrors }) =>
      mirrors.reduce((sum, mirror) => sum + 32 + mirror.length, 128 + key.length + owner.length),
  },
};

/** The ticket of each contender, by its id. */
export const TICKETS: KeyspaceDefinition<Token> = {
  id: 13,
  name: 'bridge/tickets',
  since: SINCE.bridges,
  unnumbered: true,
  history: false,
  ordered: true,
  codec: {
    encode: (writer, ticket) => void writer.varint(ticket),
    decode: (reader) => reader.varint(),
    sizeBytes: () => 8,
  },
};

/**
 * Claimants that made an attempt within `bridge-turn-ms`, keyed as in TICKETS. Also the places
 * that were polled recently (users.ts).
 */
export const POLLERS: KeyspaceDefinition<true> = {
  id: 14,
  name: 'bridge/pollers',
  since: SINCE.bridges,
  unnumbered: true,
  history: false,
  ordered: true,
  codec: { encode: () => {}, decode: () => true, sizeBytes: () => 0 },
};

const TICKET_BYTES = 8;
const HALF = 2 ** 32;

const lockKey = (name: ByteString): ByteString => u32Key(name.length) + name;

export const queueKey = (name: ByteString, ticket: Token): ByteString =>
  lockKey(name) + u32Key(Math.floor(ticket / HALF)) + u32Key(ticket % HALF);

export const ticketKey = (name: ByteString, { place, role, key }: ContenderId): ByteString =>
  lockKey(name) + String.fromCharCode(place, role) + key;

export function parseQueueKey(key: ByteString): { name: ByteString; ticket: Token } {
  let ticket = 0;
  for (const byte of key.slice(-TICKET_BYTES)) ticket = ticket * 256 + byte.charCodeAt(0);
  return { name: key.slice(4, -TICKET_BYTES), ticket };
}

/** Up to `limit` contenders of a lock in ticket order, starting at `from`. */
export function contendersOf(
  reader: StateReader,
  name: ByteString,
  limit = Number.POSITIVE_INFINITY,
  from: Token = 0,
): BridgeContender[] {
  const contenders: BridgeContender[] = [];
  reader.range(QUEUE, queueKey(name, from), `${lockKey(name)}\x01`, (key, { value, deadline }) => {
    contenders.push({ ...value, ticket: parseQueueKey(key).ticket, deadline });
    return contenders.length < limit;
  });
  return contenders;
}

export const headOf = (reader: StateReader, name: ByteString): BridgeContender | undefined =>
  contendersOf(reader, name, 1)[0];

export function contenderOf(
  reader: StateReader,
  name: ByteString,
  claim: ContenderId,
): BridgeContender | undefined {
  const ticket = reader.get(TICKETS, ticketKey(name, claim))?.value;
  return ticket === undefined ? undefined : contendersOf(reader, name, 1, ticket)[0];
}

/** The names of the locks that have contenders. The caller may write while it iterates. */
export function* queuedNames(reader: StateReader): Iterable<ByteString> {
  for (let from = ''; ;) {
    const found: ByteString[] = [];
    reader.range(QUEUE, from, undefined, (key) => found.push(parseQueueKey(key).name) < 1);
    if (found[0] === undefined) return;
    yield found[0];
    from = `${lockKey(found[0])}\x01`;
  }
}

/** The bridged lock at a key, in a keyspace whose places are single keys. */
export function lockPlaceAt(
  reader: StateReader,
  keyspace: AnyKeyspace,
  key: ByteString,
): LockPlace | undefined {
  return hasBindings(reader) ? bindingIndex(reader).placeAt(keyspace.id, key) : undefined;
}

/** Whether the record at a single-key place mirrors a contender of another place. */
export function isMirrorKey(reader: StateReader, keyspace: AnyKeyspace, key: ByteString): boolean {
  const lockPlace = lockPlaceAt(reader, keyspace, key);
  const head = lockPlace && headOf(reader, lockPlace.lock.name);
  return head !== undefined && !belongsTo(head, lockPlace!.place);
}

/** Implements `StateReader.bridgeHead`. */
export function headAtKey(
  reader: StateReader,
  keyspace: AnyKeyspace,
  key: ByteString,
): BridgeHead | undefined {
  const lockPlace = lockPlaceAt(reader, keyspace, key);
  if (lockPlace === undefined) return undefined;
  const [head, next] = contendersOf(reader, lockPlace.lock.name, 2);
  if (head === undefined) return { kind: 'none' };
  if (!belongsTo(head, lockPlace.place)) return { kind: 'elsewhere' };
  if (head.role === Role.Waiter) return { kind: 'waiter', claimant: head.key };
  return head.role === Role.Turn ? { kind: 'turn' } : { kind: 'holder', isAlone: !next };
}
