import type { ByteString, Revision, Token, WallTimeMs } from '@lockstep/model';
import type { LockEnding, Replica } from '@lockstep/replica';
import { type EntryKind, Journal, type JournalEntry } from './journal.ts';

/** Other tenants may read a lock's history, so it has no tenant's name or address. */
export const BY_TENANT = 'its tenant';

const MIB = 1024 * 1024;
const HISTORY_EVENTS_MAX = 100;
const REMOVALS_MAX = 64;

/** A flush: it ends locks without an event for each. */
interface Removal {
  readonly source: number;
  readonly isRemoved: (key: ByteString) => boolean;
  readonly ending: LockEnding;
  readonly position: number;
  readonly at: WallTimeMs;
}

/** The lock events of all protocols that this member remembers, for histories and streams. */
export class LockLog {
  readonly recent = new Journal(65_536, 8 * MIB);
  /** Releases by an administrator are also kept here, so that busy locks do not evict them. */
  readonly #unlocks = new Journal(1024, MIB);
  readonly #removals: Removal[] = [];
  readonly #replica: Replica;
  #interruptedAt = 0;
  /** How often locks changed without journal entries. */
  interruptions = 0;
  /** The revision of the transaction being applied, 0 if it took none, and its wall time. */
  revision: Revision = 0;
  wall: WallTimeMs = 0;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  append(
    source: number,
    key: ByteString,
    kind: EntryKind,
    owner: ByteString,
    token: Token | undefined,
    ms: number | undefined,
  ): void {
    const position = this.revision || this.#replica.state.revision + 0.5;
    this.recent.append(source, key, kind, owner, token, ms, position, this.wall);
    if (typeof kind !== 'string' && kind.cause === 'unlock' && kind.by !== BY_TENANT) {
      this.#unlocks.append(source, key, kind, owner, token, ms, position, this.wall);
    }
  }

  removedAll(source: number, isRemoved: Removal['isRemoved'], ending: LockEnding): void {
    this.#removals.push({ source, isRemoved, ending, position: this.revision, at: this.wall });
    if (this.#removals.length > REMOVALS_MAX) this.#removals.shift();
  }

  /** Records that locks changed without journal entries. No stream can resume across this. */
  interrupt(): void {
    this.interruptions++;
    this.#interruptedAt = this.#replica.state.revision + 0.5;
  }

  /** Whether `recent` has every change after a revision. */
  isCompleteAfter(revision: Revision): boolean {
    const oldest = Math.max(this.#interruptedAt, this.recent.droppedPosition);
    return revision >= oldest && revision <= this.#replica.state.revision;
  }

  /** Newest first. */
  history(source: number, key: ByteString): JournalEntry[] {
    const recent = this.recent.eventsOf(source, key, HISTORY_EVENTS_MAX);
    const oldest = recent.at(-1)?.position ?? Number.POSITIVE_INFINITY;
    const older = this.#unlocks
      .eventsOf(source, key, HISTORY_EVENTS_MAX)
      .filter(({ position }) => position < oldest);
    const removals = this.#removals.filter((one) => one.source === source && one.isRemoved(key));
    const events = withRemovals([...recent, ...older].reverse(), removals);
    return events.reverse().slice(0, HISTORY_EVENTS_MAX);
  }
}

/** Adds an ending for each grant that was open at a removal. All three lists are oldest first. */
function withRemovals(events: readonly JournalEntry[], removals: Removal[]): JournalEntry[] {
  const merged: JournalEntry[] = [];
  let open: JournalEntry[] = [];
  const removeUpTo = (limit: number): void => {
    while (removals[0] !== undefined && removals[0].position <= limit) {
      const { ending: kind, position, at } = removals.shift()!;
      for (const grant of open) {
        merged.push({ ...grant, kind, position, at, ms: Math.max(0, at - grant.at) });
      }
      open = [];
    }
  };
  for (const event of events) {
    removeUpTo(event.position);
    merged.push(event);
    if (event.kind === 'granted') open.push(event);
    else if (event.kind !== 'queued') open = open.filter(({ owner }) => owner !== event.owner);
  }
  removeUpTo(Number.POSITIVE_INFINITY);
  return merged;
}
