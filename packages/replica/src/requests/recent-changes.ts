import type { Index, LogEntry, MemberId } from '@lockstep/model';
import { type Arrival, LATE_MS, Queue } from '@lockstep/model/internal';
import type { AppliedTransaction, StateView } from '@lockstep/state-machine';
import { HoldChange, type Protector, protect } from '@lockstep/state-machine/internal';
import { type Change, ChangeRing, type Place } from './change-ring.ts';

/** An entry that is this much younger than a request cannot have been answered before it. */
const MARGIN_MS = LATE_MS / 2;
/** Two members' clocks may differ in speed by this much. */
const DRIFT = 0.25;
/** The margins cover the drift of this much time. */
const DRIFT_FREE_MS = 1000;

/** The times are on this member's clock. */
export interface LateRun extends Arrival {
  /** Newer values conflict too, and not only newer holds. */
  readonly isStrict: boolean;
  readonly hasDeparted: boolean;
}

/** The recent history of one hold. */
interface Hold {
  readonly last: Change;
  /** The last change that could come from a holder that had given up a release. */
  readonly retry: Change | undefined;
}

/** What the last entries have changed. Every member keeps this, because it may lead next. */
export class RecentChanges implements Protector {
  readonly #values = new ChangeRing();
  readonly #holds = new ChangeRing();
  /** When this member's log reached each index that is not applied yet. */
  #appended = new Queue<{ readonly index: Index; readonly ms: number }>();
  #lastIndex: Index = 0;
  readonly #place: Place = { origin: 0, index: 0, ms: 0, time: 0 };

  /** The state after that entry came from a checkpoint or snapshot. */
  restart(index: Index, ms: number): void {
    this.#values.restart(index, ms);
    this.#holds.restart(index, ms);
  }

  appended(first: Index, last: Index, applied: Index, ms: number): void {
    if (first <= this.#lastIndex) this.#appended = new Queue();
    this.#lastIndex = last;
    this.#appendedMs(applied);
    this.#appended.push({ index: last, ms });
  }

  /** Forgets the times of earlier entries. */
  #appendedMs(index: Index): number | undefined {
    const appended = this.#appended;
    while (appended.length > 0 && appended.first!.index < index) appended.shift();
    return appended.first?.ms;
  }

  record(state: StateView, transaction: AppliedTransaction, nowMs: number): void {
    const place = this.#place;
    place.origin = transaction.origin;
    place.time = transaction.time;
    place.index = state.appliedIndex + 1;
    place.ms = this.#appendedMs(place.index) ?? nowMs;
    protect(state, transaction, this);
  }

  value(hash: number): void {
    this.#values.add(this.#place, hash, HoldChange.Granted);
  }

  hold(hash: number, change: HoldChange, keyHash?: number): void {
    this.#holds.add(this.#place, hash, change, keyHash);
  }

  /**
   * What has changed since each of an origin's runs arrived; undefined for a run that is not late.
   * The origin's own changes are left out, because a connection's commands keep their order.
   */
  since(
    origin: MemberId,
    runs: readonly (LateRun | undefined)[],
    nowMs: number,
  ): Pick<NonNullable<LogEntry['newer']>, 'keys' | 'counts'> {
    const late = runs.filter((run) => run !== undefined);
    // Each run's keys include those of the runs before it here.
    late.sort((a, b) => Number(a.isStrict) - Number(b.isStrict) || b.earliestMs - a.earliestMs);
    const oldest = late.reduce(
      (index, run) => Math.min(index, run.index),
      Number.POSITIVE_INFINITY,
    );
    const isOthers = (change: Change): boolean => change.origin !== origin;
    const values = late.at(-1)!.isStrict ? this.#values.after(oldest).filter(isOthers) : [];
    const changes = this.#holds.after(oldest);
    const others = presentHolds(changes.filter(isOthers));
    // A caller that has gone may have come back to the same member.
    const all = late.some((run) => run.hasDeparted) ? presentHolds(changes) : others;
    const keys = new Set<number>();
    const counts = new Map<LateRun | undefined, number | 'all'>();
    for (const run of late) {
      const driftMs = DRIFT * Math.max(0, nowMs - run.earliestMs - DRIFT_FREE_MS);
      const isAfter = (change: Pick<Change, 'index' | 'ms'> | undefined, ms: number): boolean =>
        change !== undefined && change.index > run.index && change.ms > ms - driftMs;
      const holds = run.hasDeparted ? all : others;
      for (const hold of holds) {
        const isNewer =
          isAfter(hold.last, run.latestMs + MARGIN_MS) ||
          isAfter(hold.retry, run.earliestMs + LATE_MS);
        if (!isNewer) continue;
        keys.add(hold.last.hash).add(hold.last.keyHash);
        holds.delete(hold);
      }
      while (run.isStrict && isAfter(values.at(-1), run.earliestMs - MARGIN_MS))
        keys.add(values.pop()!.hash);
      const rings = run.isStrict ? [this.#holds, this.#values] : [this.#holds];
      const isUnknown = rings.some(({ forgotten }) => isAfter(forgotten, run.earliestMs));
      counts.set(run, isUnknown ? 'all' : keys.size);
    }
    return { keys: [...keys], counts: runs.map((run) => counts.get(run) ?? 'not-late') };
  }
}

/**
 * A request that is read after a freeze can be older or newer than a grant during that freeze. It
 * can only be the release of an earlier hold if that hold expired, or was left alone for as long as
 * a caller waits before it gives up.
 */
function presentHolds(changes: readonly Change[]): Set<Hold> {
  const holds = new Map<number, Hold>();
  for (const change of changes) {
    const { last, retry } = holds.get(change.hash) ?? {};
    const wasQuiet =
      last === undefined || Math.max(change.ms - last.ms, change.time - last.time) > LATE_MS;
    const isGrant = change.kind === HoldChange.Granted;
    const mayBeRetry = isGrant ? last?.kind === HoldChange.Expired : wasQuiet;
    holds.set(change.hash, { last: change, retry: mayBeRetry ? change : retry });
  }
  return new Set([...holds.values()].filter(({ last }) => last.kind < HoldChange.Released));
}
