// A late command must not change what a newer one has changed. The leader lists those changes in
// the entry, so the state keeps nothing for this. See docs/internals/late-requests.md.
import type { ByteString, LogEntry, Revision } from '@lockstep/model';
import type { AnyKeyspace, StateEvent, Transaction } from '../contract.ts';

const CONFIRMED = 'confirmed-key';
const NOTE_CHANGED = 'changed-note';

/** FNV-1a. It is stored in entries. A collision only refuses a late command needlessly. */
function hashOf({ id }: AnyKeyspace, key: ByteString): number {
  let hash = Math.imul(0x811c9dc5 ^ id, 0x01000193);
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  return hash >>> 0;
}

/** The client now relies on this key as it is, so it is protected as if it had been changed. */
export function confirmKey(tx: Transaction, keyspace: AnyKeyspace, key: ByteString): void {
  tx.emit(CONFIRMED, hashOf(keyspace, key), true);
}

/** A change of a lock that leaves its record alone. It conflicts like a change of the record. */
export function noteChanged(tx: Transaction, keyspace: AnyKeyspace, key: ByteString): void {
  tx.emit(NOTE_CHANGED, hashOf(keyspace, key), true);
}

/** The hash of the key that an event protects from late commands. A clear has its keyspace's id. */
export function protectedKeyOf(event: StateEvent): number | undefined {
  if (event.kind === 'door')
    return event.door === CONFIRMED || event.door === NOTE_CHANGED
      ? (event.payload as number)
      : undefined;
  if (event.kind === 'clear') return event.keyspace.unnumbered ? undefined : event.keyspace.id;
  if (event.kind !== 'change') return undefined;
  const { keyspace, key, previous, record } = event;
  const conflicts = keyspace.conflicts?.(previous?.value, record?.value) ?? !keyspace.unnumbered;
  return conflicts ? hashOf(keyspace, key) : undefined;
}

/** Judges the late runs of one entry. */
export class Overtaking {
  readonly #newer: NonNullable<LogEntry['newer']>;
  readonly #positions: ReadonlyMap<number, number>;
  readonly #afterExpiry: Revision;

  constructor(newer: NonNullable<LogEntry['newer']>, afterExpiry: Revision) {
    this.#newer = newer;
    this.#positions = new Map(newer.keys.map((key, position) => [key, position]));
    this.#afterExpiry = afterExpiry;
  }

  /** Whether a command of that run, which has caused these events, must be undone. */
  forbids(run: number, events: readonly StateEvent[]): boolean {
    const count = this.#newer.counts[run]!;
    return count !== 'not-late' && events.some((event) => this.#conflicts(event, count));
  }

  #conflicts(event: StateEvent, count: number | 'all'): boolean {
    if (event.kind === 'door' && event.door === CONFIRMED) return false;
    const key = protectedKeyOf(event);
    if (key === undefined) return false;
    if (count === 'all') return true;
    const { revision } = this.#newer;
    if (event.kind === 'clear') return count > 0 || this.#afterExpiry > revision;
    const isListed = (hash: number): boolean => (this.#positions.get(hash) ?? count) < count;
    if (event.kind !== 'change') return isListed(key);
    // An expiry that the leader had not applied may have passed the lock to a waiter.
    const changedAt = event.previous?.modRevision ?? 0;
    if (changedAt > revision && changedAt <= this.#afterExpiry) return true;
    return isListed(key) || isListed(event.keyspace.id);
  }
}
