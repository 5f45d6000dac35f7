import { type ByteString, NameMap } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { encodeReleaseWaiter } from '@lockstep/state-machine';
import { encodeSentries, SENTRY_KEYS_MAX, SENTRY_LEVEL } from '../state/absent-watch.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import type { WatchingSession, WatchRegistry } from './door-session.ts';

const WATCHED_OVERHEAD_BYTES = 16;

/**
 * Who watches which key at this member. A change after WATCH makes EXEC answer null even when the
 * key looks as before (absent, set, deleted again); the entry's own preconditions do the rest.
 */
export class WatchTable implements WatchRegistry {
  readonly #watchers = new NameMap<Set<WatchingSession>>();

  add(session: WatchingSession, watched: WatchedKey): void {
    const { db, key, token } = watched;
    session.watched.push(watched);
    session.watchedBytes += WATCHED_OVERHEAD_BYTES + key.length;
    // Of a lock's token EXEC itself tells whether it is the same: none is given twice.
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

  /** Nobody can tell what changed: events were skipped. */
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
 * Before an EXEC that watches absent keys: waits for the events that this member may lag behind
 * with. `done` gets the sentries, or nothing when a key has changed or may have.
 */
export function catchUp(
  replica: Replica,
  session: { readonly dirty: boolean; readonly closed: boolean },
  absent: readonly WatchedKey[],
  done: (posted?: readonly number[]) => void,
): void {
  const failed = () => done();
  if (replica.state.featureLevel < SENTRY_LEVEL || absent.length > SENTRY_KEYS_MAX) {
    replica.barrier({ reached: () => done([]), failed });
    return;
  }
  const sequence = replica.submit(encodeSentries(absent), {
    applied(outcome) {
      const posted = outcome.kind === 'void' ? [] : (outcome.result as readonly number[]);
      if (posted.length === 0) return done();
      if (session.dirty || session.closed) replica.submit(encodeReleaseWaiter(sequence));
      return done(posted);
    },
    failed,
  });
}
