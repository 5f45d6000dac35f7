import type { ByteString, Token, WallTimeMs } from '@lockstep/model';
import type { AppliedTransaction, ChangeEvent, StateReader } from '@lockstep/state-machine';
import { tenantsOf } from '@lockstep/tenants';
import { lockKey } from '../../state/locks/recognize.ts';
import type { RedisRecord } from '../../state/value.ts';
import { ownerOf } from '../../state/value.ts';
import { Recent, RecentTable } from '../recent-table.ts';
import { keepsToken, newOwnerOf, takerOf, wasLock } from './change.ts';
import { lossOf, type Removal } from './removal.ts';

/** How a lock changed hands. `disconnect`: the connection of a SESSION lock ended. */
export type LockEventName = ChangeName | 'flush';
type ChangeName = CountedEvent | Removal | 'shorten';

/** The events that INFO counts. A flush is left out: it is one event for thousands of locks. */
const COUNTED = ['acquire', 'extend', 'release', 'expire', 'disconnect', 'force'] as const;
type CountedEvent = (typeof COUNTED)[number];
const COUNTED_AS: Readonly<Record<ChangeName, CountedEvent>> = {
  ...(Object.fromEntries(COUNTED.map((name) => [name, name])) as Record<
    CountedEvent,
    CountedEvent
  >),
  shorten: 'extend',
  delete: 'release',
  overwrite: 'release',
  rename: 'release',
};

export interface LockEvent {
  readonly name: LockEventName;
  readonly token: Token;
  readonly owner: ByteString;
  readonly wallMs: WallTimeMs;
  /** Address of the client that acquired the lock. Null if a plain SET did. */
  readonly client: ByteString | null;
}

/** Approximate memory limit. The locks that changed least recently are evicted first. */
const BYTES_MAX = 8 * 1024 * 1024;
const EVENTS_MAX = 32;
/** More than the number of locks that one new lock evicts. */
const SPARE_MAX = 16;
/** The events of a lock that was acquired once. A spare keeps its ring, so it must be small. */
const SPARE_EVENTS_MAX = 3;
/** A lock moves to the newest position at most once per this many events, to save work. */
const MOVE_EVENTS = 4096;
/** Estimated overhead of an event without its owner, and of a lock without its name. */
const EVENT_BYTES = 160;
const LOCK_BYTES = 200;
/** A record with a longer key or value is not treated as a lock. */
const NAME_BYTES_MAX = 1024;

/** Offsets of an event's fields in the ring. The time is split so that V8 boxes neither half. */
const NAME = 0;
const TOKEN = 1;
const OWNER = 2;
const OWNER_BYTES = 3;
const WALL_HIGH = 4;
const WALL_LOW = 5;
const CLIENT = 6;
const FIELDS = 7;
const WALL_SPLIT = 2 ** 30;

/**
 * A ring of one lock's latest events. All fields share one flat array, because an object per event
 * causes enough cache misses to slow a busy member.
 */
class Remembered extends Recent {
  readonly #ring: (string | number | null)[] = [];
  /** Events so far; the newest are in the ring. */
  count = 0;
  /** Estimated memory of the events and the lock's name. */
  bytes = 0;
  /** Number of this lock's last event, counted across all locks. */
  at = 0;
  /** The event count at which this lock last moved to the newest position. */
  movedAt = 0;
  /** The client of the last event. */
  client: ByteString | null = null;

  get last(): LockEvent | undefined {
    return this.count === 0 ? undefined : this.#event(0);
  }

  /** Newest first. */
  events(): LockEvent[] {
    const length = Math.min(this.count, EVENTS_MAX);
    return Array.from({ length }, (_, back) => this.#event(back));
  }

  add({ name, token, owner, wallMs, client }: LockEvent): void {
    const ring = this.#ring;
    // Consecutive extensions collapse into the latest one.
    const isRepeated =
      name === 'extend' && this.count > 0 && ring[this.#startOf(0) + NAME] === 'extend';
    if (!isRepeated) this.count++;
    const start = this.#startOf(0);
    const isReplaced = isRepeated || this.count > EVENTS_MAX;
    this.bytes +=
      owner.length + (isReplaced ? -(ring[start + OWNER_BYTES] as number) : EVENT_BYTES);
    const high = Math.floor(wallMs / WALL_SPLIT);
    ring[start + NAME] = name;
    ring[start + TOKEN] = token;
    ring[start + OWNER] = owner;
    ring[start + OWNER_BYTES] = owner.length;
    ring[start + WALL_HIGH] = high;
    ring[start + WALL_LOW] = wallMs - high * WALL_SPLIT;
    ring[start + CLIENT] = client;
    this.client = client;
  }

  /** `back` is 0 for the newest event. */
  #startOf(back: number): number {
    return ((this.count - 1 - back) % EVENTS_MAX) * FIELDS;
  }

  #event(back: number): LockEvent {
    const field = <T>(offset: number): T => this.#ring[this.#startOf(back) + offset] as T;
    return {
      name: field(NAME),
      token: field(TOKEN),
      owner: field(OWNER),
      wallMs: field<number>(WALL_HIGH) * WALL_SPLIT + field<number>(WALL_LOW),
      client: field(CLIENT),
    };
  }
}

/** A database's last flush. `at` is the event count at that moment. */
interface Flush {
  readonly at: number;
  readonly wallMs: WallTimeMs;
}

/**
 * LOCK HISTORY: who held a lock and how it was lost. It is derived from the event stream, so it
 * costs no extra write, and each member knows the events since it started.
 */
export class LockHistory {
  /** By database and key, roughly in the order of their last change. */
  readonly #locks: RecentTable<Remembered>;
  /**
   * Evicted entries, kept for reuse. Entries live long enough to reach V8's old generation, so
   * discarding them would cause a full garbage collection every few seconds.
   */
  readonly #spare: Remembered[] = [];
  /**
   * By database. A lock gets its `flush` event only when it is next read or changed, so a flush
   * takes constant time.
   */
  readonly #flushes = new Map<number, Flush>();
  #bytes = 0;
  #count = 0;
  /** Totals over all locks. */
  readonly counts = new Map(COUNTED.map((name) => [name, { times: 0 }]));

  constructor(seed: number) {
    this.#locks = new RecentTable(seed);
  }

  changed(
    db: number,
    event: ChangeEvent,
    transaction: AppliedTransaction,
    state: StateReader,
  ): void {
    const { key, record, previous } = event;
    const after = ownerOf(record as RedisRecord | undefined);
    const before = ownerOf(previous as RedisRecord | undefined);
    if (after === undefined && before === undefined) return;
    if (key.length > NAME_BYTES_MAX || (after ?? before)!.length > NAME_BYTES_MAX) return;
    const lock = this.#touched(nameOf(state, db, key));
    const { bytes } = lock;
    const flush = this.#flushOf(db, lock);
    if (flush !== undefined) lock.add(flush);
    const { wall: wallMs } = transaction;
    if (keepsToken(event)) {
      const owner = (after ?? before)!;
      const name = isShortened(event, owner, transaction) ? 'shorten' : 'extend';
      this.#add(lock, { name, token: previous!.token, owner, wallMs, client: lock.client });
    } else if (before !== undefined && (after === undefined || wasLock(event))) {
      // The condition leaves out an overwritten cache key, which is not the loss of a lock.
      const loss = lossOf(transaction, event, before);
      const name = loss === 'unlock' ? 'force' : loss;
      this.#add(lock, { name, token: previous!.token, owner: before, wallMs, client: lock.client });
    }
    const owner = newOwnerOf(event);
    if (owner !== undefined) {
      const client = takerOf(state, event)?.address ?? null;
      this.#add(lock, { name: 'acquire', token: record!.token, owner, wallMs, client });
    }
    this.#bytes += lock.bytes - bytes;
    while (this.#bytes > BYTES_MAX) this.#forget(this.#locks.oldest!);
  }

  #add(lock: Remembered, event: LockEvent & { name: ChangeName }): void {
    lock.add(event);
    lock.at = ++this.#count;
    this.counts.get(COUNTED_AS[event.name])!.times++;
  }

  /** Finds or creates a lock's entry, and keeps it among the newest. */
  #touched(name: string): Remembered {
    let lock = this.#locks.get(name);
    if (lock === undefined) {
      lock = this.#spare.pop() ?? new Remembered();
      lock.count = 0;
      lock.client = null;
      lock.bytes = LOCK_BYTES + name.length;
      this.#bytes += lock.bytes;
    } else if (this.#count - lock.movedAt > MOVE_EVENTS) this.#locks.remove(lock);
    else return lock;
    lock.movedAt = this.#count;
    this.#locks.add(name, lock);
    return lock;
  }

  cleared(db: number, wallMs: WallTimeMs): void {
    this.#flushes.set(db, { at: this.#count, wallMs });
  }

  /** The `flush` event to add, if the lock was held when its database was last flushed. */
  #flushOf(db: number, lock: Remembered): LockEvent | undefined {
    const flush = this.#flushes.get(db);
    if (flush === undefined || lock.at > flush.at) return undefined;
    const { last } = lock;
    const isHeld = last?.name === 'acquire' || last?.name === 'extend' || last?.name === 'shorten';
    return isHeld ? { ...last, name: 'flush', wallMs: flush.wallMs } : undefined;
  }

  #forget(lock: Remembered): void {
    this.#locks.remove(lock);
    this.#bytes -= lock.bytes;
    if (lock.count <= SPARE_EVENTS_MAX && this.#spare.length < SPARE_MAX) this.#spare.push(lock);
  }

  /** Newest first. */
  of(state: StateReader, db: number, key: ByteString): readonly LockEvent[] {
    const lock = this.#locks.get(nameOf(state, db, key));
    if (lock === undefined) return [];
    const flush = this.#flushOf(db, lock);
    return flush === undefined ? lock.events() : [flush, ...lock.events()];
  }
}

/** Each owner of a database has a history of its own. No key contains the separator. */
function nameOf(state: StateReader, db: number, key: ByteString): string {
  const owner = db === 0 ? undefined : tenantsOf(state).ownerOfDatabase(db);
  return owner === undefined ? lockKey(db, key) : `${lockKey(db, key)}\u0100${owner}`;
}

/** Whether a request that did not name the owner brought a lock's expiry forward. */
function isShortened(
  event: ChangeEvent,
  owner: ByteString,
  transaction: AppliedTransaction,
): boolean {
  const { deadline } = event.record!;
  if (deadline === 0 || deadline >= event.previous!.deadline || !wasLock(event)) return false;
  return (
    event.previousNote?.sharers === undefined && lossOf(transaction, event, owner) === 'overwrite'
  );
}
