// The deprecated `LockLog.history`, which cannot wait for the journal's files. It reads the
// stream's ring, so only flushes and administrators' releases are noted for it.
import type { ByteString, WallTimeMs } from '@lockstep/model';
import type { LockEnding } from '@lockstep/replica';
import { ChangeRing, type LockChange } from './change-ring.ts';

const EVENTS_MAX = 100;
const REMOVALS_MAX = 64;

/** A flush: it ends locks without an event for each. */
interface Removal {
  readonly source: number;
  readonly isRemoved: (key: ByteString) => boolean;
  readonly ending: LockEnding;
  readonly position: number;
  readonly at: WallTimeMs;
}

export class RingHistory {
  readonly #recent: ChangeRing;
  readonly #removals: Removal[] = [];
  #unlocks: ChangeRing | undefined;

  constructor(recent: ChangeRing) {
    this.#recent = recent;
  }

  /** Keeps the ring's newest entry, so that busy locks do not evict it. */
  keepNewest(): void {
    const { source, key, kind, owner, token, ms, position, at } = this.#recent.entry(
      this.#recent.end - 1,
    );
    this.#unlocks ??= new ChangeRing(1024, 1024 * 1024);
    this.#unlocks.append(source, key, kind, owner, token, ms, position, at);
  }

  removedAll(removal: Removal): void {
    if (this.#removals.push(removal) > REMOVALS_MAX) this.#removals.shift();
  }

  /** Newest first. */
  of(source: number, key: ByteString): LockChange[] {
    const recent = this.#recent.eventsOf(source, key, EVENTS_MAX);
    const oldest = recent.at(-1)?.position ?? Infinity;
    const unlocks = this.#unlocks?.eventsOf(source, key, EVENTS_MAX) ?? [];
    const events = [...recent, ...unlocks.filter(({ position }) => position < oldest)];
    const removals = this.#removals.filter((one) => one.source === source && one.isRemoved(key));
    return withRemovals(events.reverse(), removals).reverse().slice(0, EVENTS_MAX);
  }
}

/** Adds an ending for each grant that was open at a removal. All three lists are oldest first. */
function withRemovals(events: readonly LockChange[], removals: Removal[]): LockChange[] {
  const merged: LockChange[] = [];
  let open: LockChange[] = [];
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
