import { type ByteString, bisect, NameMap } from '@lockstep/model';
import type { Reply } from '../wire/reply.ts';
import type { ClientSession } from './client-session.ts';

/** What CLIENT TRACKING ON chose for a connection. */
export interface TrackingMode {
  /** Which reads are tracked: all, only after CLIENT CACHING YES, or except after CACHING NO. */
  readonly remembers: 'always' | 'optin' | 'optout';
  /** BCAST: report every change under these prefixes. Sorted; none is a prefix of another. */
  readonly prefixes: readonly ByteString[] | undefined;
  /** Do not report the connection's own changes. */
  readonly noLoop: boolean;
  /** Id of the connection that gets the invalidations, or 0 for this one. */
  readonly redirect: number;
}

export function remembersReads(session: Pick<ClientSession, 'tracking' | 'caching'>): boolean {
  const { tracking, caching } = session;
  if (tracking === undefined || tracking.prefixes !== undefined) return false;
  return tracking.remembers === 'always' || (caching ?? tracking.remembers === 'optout');
}

/** A change to the name in any database that the reader may use invalidates it. */
type Key = ByteString;

/** Redis's default for tracking-table-max-keys. */
const TRACKED_KEYS_MAX = 1_000_000;

/** Bounds memory when keys are unusually long. */
const TRACKED_BYTES_MAX = 256 * 2 ** 20;

/**
 * The share that an eviction keeps. It removes a batch, because finding a Map's oldest key is slow
 * after many deletions.
 */
const KEPT_SHARE = 0.999;

/** A key's readers are pruned when they exceed twice the tracking clients plus this number. */
const READERS_SPARE = 16;

/** The memory of a tracked key and of a prefix, besides its bytes. */
const KEY_BYTES = 300;
const PREFIX_BYTES = 32;

/** What a tenant's connection tracks. It counts as that connection's memory, and ends with it. */
interface Held {
  readonly keys: NameMap<true>;
  bytes: number;
}

/** The channel on which RESP2 connections receive redirected invalidations. */
const CHANNEL = '__redis__:invalidate';

/**
 * Client-side caching for this member's connections: which of them read each key since it last
 * changed, and which follow a prefix. A key is forgotten once it is invalidated. Keys over the
 * limit are invalidated early, which is always safe.
 */
export class TrackingTable {
  readonly #sessions: ReadonlyMap<number, ClientSession>;
  #keysMax: number;
  readonly #bytesMax: number;
  #bytes = 0;
  /** Holds connection ids, so that closed sessions are not kept alive. */
  readonly #readers = new NameMap<Set<number>>();
  #readerCount = 0;
  readonly #broadcast = new Map<ClientSession, Key[]>();
  readonly #clients = new Set<ClientSession>();
  /** By the id of a tenant's connection. */
  readonly #held = new Map<number, Held>();
  /** Invalidations to send at the end of the transaction, after the replies to served waiters. */
  #invalidations: (readonly [id: number, key: Key | null])[] = [];
  #all = false;

  constructor(
    sessions: ReadonlyMap<number, ClientSession>,
    keysMax = TRACKED_KEYS_MAX,
    bytesMax = TRACKED_BYTES_MAX,
  ) {
    this.#sessions = sessions;
    this.#keysMax = keysMax;
    this.#bytesMax = bytesMax;
  }

  /** Sets tracking-table-max-keys. 0 means no limit. */
  limitKeys(most: number): void {
    this.#keysMax = most || Number.POSITIVE_INFINITY;
    this.#forgetOldest();
  }

  get isEmpty(): boolean {
    return this.#readers.size === 0 && this.#broadcast.size === 0;
  }

  get keys(): number {
    return this.#readers.size;
  }

  /** Total of BCAST prefixes over all connections. */
  get prefixes(): number {
    let count = 0;
    for (const session of this.#broadcast.keys()) count += session.tracking!.prefixes!.length;
    return count;
  }

  /** Number of pairs of key and reader. */
  get readers(): number {
    return this.#readerCount;
  }

  bytesOf({ id }: ClientSession): number {
    return this.#held.get(id)?.bytes ?? 0;
  }

  #changeHeld({ id, tenant, tracking }: ClientSession): void {
    const held = this.#held.get(id) ?? { keys: new NameMap<true>(), bytes: 0 };
    if (tracking === undefined) {
      this.#held.delete(id);
      for (const key of held.keys.keys()) this.#dropReader(key, this.#readers.get(key)!, id);
    } else if (tenant !== undefined) {
      this.#held.set(id, held);
      held.bytes =
        tracking.prefixes?.reduce((sum, one) => sum + PREFIX_BYTES + one.length, 0) ?? held.bytes;
    }
  }

  #dropReader(key: Key, readers: Set<number>, id: number): void {
    const held = this.#held.get(id);
    if (held?.keys.delete(key)) held.bytes -= KEY_BYTES + key.length;
    readers.delete(id);
    this.#readerCount--;
    if (readers.size > 0) return;
    this.#readers.delete(key);
    this.#bytes -= key.length;
  }

  changedMode(session: ClientSession): void {
    this.#changeHeld(session);
    if (session.tracking !== undefined) this.#clients.add(session);
    else if (this.#clients.delete(session) && this.#clients.size === 0) this.#forgetAll();
    if (session.tracking?.prefixes === undefined) this.#broadcast.delete(session);
    else if (!this.#broadcast.has(session)) this.#broadcast.set(session, []);
  }

  remember(session: ClientSession, keys: readonly Key[]): void {
    const held = this.#held.get(session.id);
    for (const key of keys) {
      if (held?.keys.has(key) === false) {
        held.keys.set(key, true);
        held.bytes += KEY_BYTES + key.length;
      }
      const readers = this.#readers.get(key);
      if (readers?.has(session.id) !== true) this.#readerCount++;
      if (readers === undefined) {
        this.#readers.set(key, new Set([session.id]));
        this.#bytes += key.length;
      } else {
        readers.add(session.id);
        if (readers.size > 2 * this.#clients.size + READERS_SPARE) this.#forgetGone(readers);
      }
    }
    this.#forgetOldest();
  }

  #forgetOldest(): void {
    if (this.#isWithin(1)) return;
    for (const key of this.#readers.keys()) {
      if (this.#isWithin(KEPT_SHARE)) break;
      this.#invalidate(key);
    }
    this.flush();
  }

  #isWithin(share: number): boolean {
    return (
      this.#readers.size <= Math.ceil(this.#keysMax * share) &&
      this.#bytes <= Math.ceil(this.#bytesMax * share)
    );
  }

  /** With `db`, only for the readers that may use it. */
  #invalidate(key: Key, db?: number): void {
    const readers = this.#readers.get(key);
    if (readers === undefined) return;
    for (const id of readers) {
      if (db !== undefined && this.#sessions.get(id)?.tenant?.uses(db) === false) continue;
      this.#dropReader(key, readers, id);
      this.#invalidations.push([id, key]);
    }
  }

  changed(key: Key, db = 0): void {
    this.#invalidate(key, db);
    for (const [session, pending] of this.#broadcast) {
      const { prefixes, noLoop } = session.tracking!;
      if ((noLoop && session.isAuthor) || session.tenant?.uses(db) === false) continue;
      if (prefixOf(prefixes!, key) !== undefined && session.mayRead(key)) pending.push(key);
    }
  }

  /** A tenant's database was emptied. Other tenants keep their caches. */
  cleared(db: number): void {
    for (const session of this.#clients) {
      if (session.tenant?.uses(db) !== false) this.#invalidations.push([session.id, null]);
    }
  }

  /** Everything may have changed: a database was emptied, or events were skipped. */
  changedAll(): void {
    this.#forgetAll();
    this.#all = true;
  }

  #forgetAll(): void {
    for (const held of this.#held.values()) {
      if (held.keys.size > 0) held.bytes = 0;
      held.keys.clear();
    }
    this.#readers.clear();
    this.#readerCount = 0;
    this.#bytes = 0;
  }

  /** Without pruning, a key that never changes would collect the ids of closed connections. */
  #forgetGone(readers: Set<number>): void {
    for (const id of readers) {
      if (this.#sessions.get(id)?.tracking !== undefined) continue;
      readers.delete(id);
      this.#readerCount--;
    }
  }

  notifyReaders(): void {
    const invalidations = this.#invalidations;
    this.#invalidations = [];
    for (const [id, key] of invalidations) this.#notifyReader(id, key);
  }

  /** End of a transaction: broadcasts go out, one message for each prefix, as Redis does. */
  flush(): void {
    if (this.#invalidations.length === 0 && !this.#all && this.#broadcast.size === 0) return;
    this.notifyReaders();
    if (this.#all) {
      this.#all = false;
      for (const session of this.#clients) notify(this.#sessions, session, null);
    }
    for (const [session, pending] of this.#broadcast) {
      if (pending.length === 0) continue;
      for (const keys of byPrefix(session.tracking!.prefixes!, pending.splice(0))) {
        notify(this.#sessions, session, keys);
        // Delivery closes a connection that has fallen too far behind.
        if (session.tracking === undefined) break;
      }
    }
  }

  #notifyReader(id: number, key: Key | null): void {
    const session = this.#sessions.get(id);
    const mode = session?.tracking;
    if (session === undefined || mode === undefined) return;
    if (key !== null && (mode.prefixes !== undefined || (mode.noLoop && session.isAuthor))) return;
    notify(this.#sessions, session, key === null ? null : [key]);
  }
}

/** Prefixes do not nest, so only the last one that sorts at or before `key` can match. */
function prefixOf(prefixes: readonly ByteString[], key: Key): ByteString | undefined {
  const low = bisect(0, prefixes.length, (at) => prefixes[at]! <= key);
  const prefix = prefixes[low - 1];
  return prefix !== undefined && key.startsWith(prefix) ? prefix : undefined;
}

/** Groups keys by prefix, in prefix order. */
function byPrefix(prefixes: readonly ByteString[], keys: readonly Key[]): Key[][] {
  const groups = new NameMap<Key[]>();
  for (const key of keys) {
    const prefix = prefixOf(prefixes, key)!;
    const group = groups.get(prefix);
    if (group === undefined) groups.set(prefix, [key]);
    else group.push(key);
  }
  return [...groups.keys()].sort().map((prefix) => groups.get(prefix)!);
}

/** Null invalidates all keys. RESP2 has no push, so it gets invalidations only by REDIRECT. */
function notify(
  sessions: ReadonlyMap<number, ClientSession>,
  session: ClientSession,
  keys: readonly Key[] | null,
): void {
  const { redirect } = session.tracking!;
  const target = redirect === 0 ? session : sessions.get(redirect);
  const payload: Reply = keys;
  if (target === undefined) {
    if (session.protocol === 3) {
      session.deliver({ kind: 'push', items: ['tracking-redir-broken', redirect] });
    }
  } else if (target.protocol === 3) {
    target.deliver({ kind: 'push', items: ['invalidate', payload] });
  } else if (redirect !== 0 && target.subscribed) {
    target.deliver({ kind: 'push', items: ['message', CHANNEL, payload] });
  }
}
