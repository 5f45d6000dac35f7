import { type ByteString, NameMap } from '@lockstep/model';
import { encodeReleaseWaiter } from '@lockstep/state-machine';
import { ABSENT_KEYS_MAX, encodeWatchAbsent } from '../state/absent-watch.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import type { ClientSession, WatchingSession, WatchRegistry } from './client-session.ts';

const WATCHED_OVERHEAD_BYTES = 16;

/**
 * The watched keys of this member's sessions. Any change after WATCH makes EXEC return null, even
 * if the key looks as before (absent, set, deleted again). EXEC's entry also checks revisions.
 */
export class WatchTable implements WatchRegistry {
  readonly #watchers = new NameMap<Set<WatchingSession>>();

  add(session: WatchingSession, watched: WatchedKey): void {
    const { db, key, token } = watched;
    session.watched.push(watched);
    session.watchedBytes += WATCHED_OVERHEAD_BYTES + key.length;
    // Tokens are never reused, so EXEC's own comparison at apply is enough.
    if (token !== undefined) return;
    const name = nameOf(db, key);
    const present = this.#watchers.get(name);
    if (present === undefined) this.#watchers.set(name, new Set([session]));
    else present.add(session);
  }

  clear(session: WatchingSession): void {
    for (const { db, key } of session.watched) {
      const name = nameOf(db, key);
      const present = this.#watchers.get(name);
      present?.delete(session);
      if (present?.size === 0) this.#watchers.delete(name);
    }
    session.watched = [];
    session.watchedBytes = 0;
    session.dirty = false;
  }

  get isEmpty(): boolean {
    return this.#watchers.size === 0;
  }

  changed(db: number, key: ByteString): void {
    for (const session of this.#watchers.get(nameOf(db, key)) ?? []) session.dirty = true;
  }

  /** Called when events were skipped, so any key may have changed. */
  changedAll(): void {
    for (const sessions of this.#watchers.values()) {
      for (const session of sessions) session.dirty = true;
    }
  }
}

function nameOf(db: number, key: ByteString): string {
  return `${db}/${key}`;
}

/**
 * Before an EXEC that watches absent keys, waits until this member has applied all earlier events.
 * `done` gets the ids of the waiters now watching them, or undefined if a key may have changed.
 */
export function catchUp(
  { server: { replica }, flow, tenant, principal }: ClientSession,
  isWanted: () => boolean,
  absent: readonly WatchedKey[],
  done: (posted?: readonly number[]) => void,
): void {
  const failed = () => done();
  if (absent.length > ABSENT_KEYS_MAX) {
    replica.readIndex({ reached: () => done([]), failed });
    return;
  }
  const sequence = flow.submit(encodeWatchAbsent(absent, tenant && principal), {
    applied(outcome) {
      // A tenant that is full, or may only read a key, relies on this member's events alone.
      if (outcome.kind === 'void' && tenant !== undefined) return done([]);
      const posted = outcome.kind === 'void' ? [] : (outcome.result as readonly number[]);
      if (posted.length === 0) return done();
      if (!isWanted()) replica.submit(encodeReleaseWaiter(sequence));
      return done(posted);
    },
    failed,
  });
}
