import type { ByteString, Token, WallTimeMs } from '@lockstep/model';
import type { AppliedTransaction, ChangeEvent, StateReader } from '@lockstep/state-machine';
import type { RedisRecord } from './keyspaces.ts';
import { decodeLockDetails } from './lock-session.ts';
import { DOOR, type RedisDoorEvent } from './notification.ts';

/** How a lock changed hands. `disconnect`: the connection of a SESSION lock ended. */
export type LockEventName = CountedEvent | 'flush';

/** What INFO counts: not a flush, which is one event for thousands of locks. */
const COUNTED = ['acquire', 'extend', 'release', 'expire', 'disconnect', 'force'] as const;
type CountedEvent = (typeof COUNTED)[number];

export interface LockEvent {
  readonly name: LockEventName;
  readonly token: Token;
  readonly owner: ByteString;
  readonly wallMs: WallTimeMs;
  /** Address of who took it; null when a plain SET did. */
  readonly client: ByteString | null;
}

/** What all locks remembered may take, about; those that changed hands last stay. */
const BYTES_MAX = 8 * 1024 * 1024;
const BYTES_KEPT = BYTES_MAX - 256 * 1024;
const EVENTS_MAX = 32;
/** More than are forgotten at once. */
const SPARE_MAX = 1024;
/** A lock keeps its place for so many events of all: a Map is slow to find what it often moves. */
const PLACE_EVENTS = 4096;
/** An event beside the text of its owner, a lock beside its name. */
const EVENT_BYTES = 160;
const LOCK_BYTES = 200;
/** Longer texts are no lock's name or owner. */
const NAME_BYTES_MAX = 1024;

/** Owner of a record that ends by itself: a string, or a hash of one field as Redisson has it. An
 * empty one is nobody: the lock is closed. */
export function ownerOf(record: RedisRecord | undefined): ByteString | undefined {
  if (record === undefined || (record.deadline === 0 && record.lease === 0)) return undefined;
  const { value } = record;
  if (value.kind === 'string') return value.text || undefined;
  return value.kind === 'hash' && value.elements?.length === 1
    ? value.elements[0]!.name || undefined
    : undefined;
}

/** Written over when it is forgotten. */
type KeptEvent = { -readonly [Field in keyof LockEvent]: LockEvent[Field] };

/** Events of one lock, oldest first, and what they take with its name. */
interface Remembered {
  readonly events: KeptEvent[];
  bytes: number;
  /** Number of the last of them. */
  at: number;
  /** Number of the one that gave it its place among the others. */
  placedAt: number;
}

/** The last FLUSHDB of a database, behind the event of that number. */
interface Flush {
  readonly at: number;
  readonly wallMs: WallTimeMs;
}

/**
 * Who had a lock and how it was lost, for LOCK HISTORY: seen in the event stream, so that every
 * member knows the same since it started, and no lock costs a write more.
 */
export class LockHistory {
  /** By database and key, those that changed hands last at the end. */
  readonly #locks = new Map<string, Remembered>();
  /** Forgotten, and used for other locks. What is remembered lives long enough to grow old: as
   * garbage it would have the whole heap collected every few seconds. */
  readonly #spare: Remembered[] = [];
  /** By database. A lock gets its own event of it when it is asked for or changes again: a flush
   * costs the same however many there are. */
  readonly #flushes = new Map<number, Flush>();
  /** Why the last transaction removed locks: there may be thousands, and as many events. */
  #loss: { readonly transaction: AppliedTransaction; readonly name: CountedEvent } | undefined;
  #bytes = 0;
  #count = 0;
  /** How often each happened, to any lock. */
  readonly counts = new Map<CountedEvent, number>(COUNTED.map((name) => [name, 0]));

  changed(
    db: number,
    { keyspace, key, record, previous }: ChangeEvent,
    transaction: AppliedTransaction,
    state: StateReader,
  ): void {
    const after = ownerOf(record as RedisRecord | undefined);
    const before = ownerOf(previous as RedisRecord | undefined);
    if (after === undefined && before === undefined) return;
    if (key.length > NAME_BYTES_MAX || (after ?? before)!.length > NAME_BYTES_MAX) return;
    const { wall: wallMs } = transaction;
    const name = lockName(db, key);
    for (const flush of this.#flushOf(db, name)) this.#add(name, flush);
    const last = this.#locks.get(name)?.events.at(-1);
    if (after === undefined) {
      const client = last?.client ?? null;
      const token = previous!.token;
      const loss = this.#lossOf(transaction);
      this.#countOne(loss);
      this.#add(name, { name: loss, token, owner: before!, wallMs, client });
    } else if (record!.token !== previous?.token) {
      const note = state.lockNote(keyspace, key);
      const client = note === undefined ? undefined : decodeLockDetails(note.meta).client;
      const { token } = record!;
      const address = client?.address ?? null;
      this.#countOne('acquire');
      this.#add(name, { name: 'acquire', token, owner: after, wallMs, client: address });
    } else {
      const client = last?.client ?? null;
      const { token } = record!;
      this.#countOne('extend');
      this.#add(name, { name: 'extend', token, owner: after, wallMs, client });
    }
  }

  #countOne(name: CountedEvent): void {
    this.counts.set(name, this.counts.get(name)! + 1);
  }

  /** FLUSHDB, FLUSHALL: whoever held a lock of that database has lost it. */
  cleared(db: number, wallMs: WallTimeMs): void {
    this.#flushes.set(db, { at: this.#count, wallMs });
  }

  /** How a flush ended what a lock's last event tells of, unless that is told already. */
  #flushOf(db: number, name: string): readonly LockEvent[] {
    const flush = this.#flushes.get(db);
    const lock = flush && this.#locks.get(name);
    if (lock === undefined || lock.at > flush!.at) return NONE;
    const last = lock.events.at(-1)!;
    const isHeld = last.name === 'acquire' || last.name === 'extend';
    return isHeld ? [{ ...last, name: 'flush', wallMs: flush!.wallMs }] : NONE;
  }

  #add(name: string, event: LockEvent): void {
    const at = ++this.#count;
    const lock = this.#locks.get(name);
    if (lock === undefined) {
      const fresh = this.#spare.pop() ?? { events: [blankEvent()], bytes: 0, at, placedAt: at };
      overwrite(fresh.events[0]!, event);
      fresh.bytes = LOCK_BYTES + name.length + sizeOf(event);
      fresh.at = at;
      fresh.placedAt = at;
      this.#bytes += fresh.bytes;
      this.#locks.set(name, fresh);
    } else {
      const before = lock.bytes;
      addEvent(lock, event);
      lock.at = at;
      this.#bytes += lock.bytes - before;
      if (at - lock.placedAt > PLACE_EVENTS) {
        lock.placedAt = at;
        this.#locks.delete(name);
        this.#locks.set(name, lock);
      }
    }
    if (this.#bytes > BYTES_MAX) this.#forget();
  }

  /** Some at once: to find the oldest takes long, behind the places that others left empty. */
  #forget(): void {
    for (const [name, lock] of this.#locks) {
      if (this.#bytes <= BYTES_KEPT) return;
      this.#locks.delete(name);
      this.#bytes -= lock.bytes;
      if (lock.events.length === 1 && this.#spare.length < SPARE_MAX) this.#spare.push(lock);
    }
  }

  /** Newest first; good until the next change of any lock. */
  of(db: number, key: ByteString): readonly LockEvent[] {
    const name = lockName(db, key);
    return [...(this.#locks.get(name)?.events ?? []), ...this.#flushOf(db, name)].reverse();
  }

  #lossOf(transaction: AppliedTransaction): CountedEvent {
    if (this.#loss?.transaction !== transaction) {
      this.#loss = { transaction, name: lossOf(transaction) };
    }
    return this.#loss.name;
  }
}

const NONE: readonly LockEvent[] = [];

const sizeOf = ({ owner }: LockEvent): number => EVENT_BYTES + owner.length;

const blankEvent = (): KeptEvent => ({
  name: 'flush',
  token: 0,
  owner: '',
  wallMs: 0,
  client: null,
});

function overwrite(kept: KeptEvent, event: LockEvent): KeptEvent {
  kept.name = event.name;
  kept.token = event.token;
  kept.owner = event.owner;
  kept.wallMs = event.wallMs;
  kept.client = event.client;
  return kept;
}

function addEvent(lock: Remembered, event: LockEvent): void {
  const { events } = lock;
  // One that is extended all the time shows the last time.
  const isRepeated = event.name === 'extend' && events.at(-1)?.name === 'extend';
  const left = isRepeated ? events.pop() : events.length === EVENTS_MAX && events.shift();
  if (left) lock.bytes -= sizeOf(left);
  events.push(overwrite(left || blankEvent(), event));
  lock.bytes += sizeOf(event);
}

/** From the events of the transaction that removed a lock. */
function lossOf({ origin, events }: AppliedTransaction): CountedEvent {
  for (const event of events) {
    if (event.kind === 'lease-ended') return 'disconnect';
    const isOurs = event.kind === 'door' && event.door === DOOR;
    if (isOurs && (event.payload as RedisDoorEvent).kind === 'forced') return 'force';
  }
  return origin === 0 ? 'expire' : 'release';
}

/**
 * The key itself in database 0, which shares the text with its record; in others behind a character
 * that no byte string has.
 */
const lockName = (db: number, key: ByteString): string =>
  db === 0 ? key : String.fromCharCode(256 + db) + key;
