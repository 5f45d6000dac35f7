import type { Index, LogEntry, MemberId, Run } from '@lockstep/model';
import { type Arrival, LATE_MS, Queue } from '@lockstep/model/internal';
import type { AppliedTransaction, StateView } from '@lockstep/state-machine';
import { type Protector, protect } from '@lockstep/state-machine/internal';
import { type Change, ChangeRing, type Place } from './change-ring.ts';
import type { Doubt } from './departures.ts';

/** Covers the error of comparing two members' times. */
const MARGIN_MS = LATE_MS / 2;
/** Two members' clocks may differ in speed by this much. */
const DRIFT = 0.25;
/** The margins cover the drift of this much time. */
const DRIFT_FREE_MS = 1000;

/** The times are on this member's clock. */
export interface DatedRun extends Arrival, Doubt {
  readonly run: Run;
  /** Its callers may have given up. */
  readonly isDoubted: boolean;
}

/** What the last entries have changed. Every member keeps this, because it may lead next. */
export class RecentChanges implements Protector {
  readonly #values = new ChangeRing();
  readonly #holds = new ChangeRing();
  /** When this member's log reached each index that is not applied yet. */
  #appended = new Queue<{ readonly index: Index; readonly ms: number }>();
  #lastIndex: Index = 0;
  /** The runs that this member has proposed, until they are applied. */
  readonly #proposed = new Queue<{ readonly index: Index; readonly dated: DatedRun }>();
  readonly #place: Place = { origin: 0, index: 0, ms: 0, arrivedMs: 0 };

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
    place.index = state.appliedIndex + 1;
    place.ms = this.#appendedMs(place.index) ?? nowMs;
    place.arrivedMs = this.#arrivedMs(place.index, transaction);
    protect(state, transaction, this);
  }

  proposed(runs: readonly DatedRun[], index: Index, applied: Index): void {
    const proposed = this.#proposed;
    while (proposed.length > 0 && proposed.first!.index <= applied) proposed.shift();
    for (const dated of runs) proposed.push({ index, dated });
  }

  #arrivedMs(index: Index, { origin, sequence }: AppliedTransaction): number {
    const proposed = this.#proposed;
    for (
      ;
      sequence > 0 && proposed.length > 0 && proposed.first!.index <= index;
      proposed.shift()
    ) {
      const { run, earliestMs } = proposed.first!.dated;
      const isIn = run.origin === origin && sequence < run.first + run.commands.length;
      if (isIn && proposed.first!.index === index) return earliestMs;
    }
    return Number.NEGATIVE_INFINITY;
  }

  value(hash: number): void {
    this.#values.add(this.#place, hash);
  }

  hold(hash: number): void {
    this.#holds.add(this.#place, hash);
  }

  /**
   * What has changed since each of an origin's runs arrived; undefined for one that is not judged.
   * A connection's commands keep their order, so the origin's own changes count only if their
   * requests arrived later. After a freeze, arrivals do not show which came first.
   */
  since(
    origin: MemberId,
    runs: readonly (DatedRun | undefined)[],
    isStrict: boolean,
    nowMs: number,
  ): Pick<NonNullable<LogEntry['newer']>, 'keys' | 'counts'> {
    const late = runs.filter((run) => run !== undefined);
    // Each run's keys include those of the runs before it here.
    late.sort(
      (a, b) =>
        +a.hasDeparted - +b.hasDeparted || b.earliestMs - a.earliestMs || b.latestMs - a.latestMs,
    );
    const oldest = late.reduce((index, run) => Math.min(index, run.index), Infinity);
    const holds = this.#holds.after(oldest);
    const values = isStrict || late.at(-1)!.hasDeparted ? this.#values.after(oldest) : [];
    const [[otherHolds, ownHolds], [otherValues, ownValues]] = [
      byOrigin(holds, origin),
      byOrigin(values, origin),
    ];
    // Only the leader that proposed a change knows when its request arrived.
    const undatedHolds = ownHolds.filter(({ arrivedMs }) => arrivedMs === Number.NEGATIVE_INFINITY);
    const keys = new Set<number>();
    const counts = new Map<DatedRun | undefined, number | 'all'>();
    const list = (changes: Change[], isNewer: (change: Change) => boolean): void => {
      while (changes.length > 0 && isNewer(changes.at(-1)!)) keys.add(changes.pop()!.hash);
    };
    for (const run of late) {
      const { earliestMs, index, isDoubted, hasDeparted } = run;
      const sinceMs = earliestMs - DRIFT * Math.max(0, nowMs - earliestMs - DRIFT_FREE_MS);
      const isAfter = (change: Pick<Change, 'index' | 'ms'>, marginMs = 0): boolean =>
        change.index > index && change.ms > sinceMs - marginMs;
      const arrivedLater = ({ arrivedMs }: Change): boolean => arrivedMs > earliestMs + MARGIN_MS;
      const hasValues = isStrict || hasDeparted;
      list(otherHolds, isAfter);
      if (hasDeparted && !run.mayTake)
        list(holds, (change) => isAfter(change) && change.ms > run.latestMs);
      if (hasValues) list(otherValues, (change) => isAfter(change, MARGIN_MS));
      if (isDoubted) list(ownHolds, arrivedLater);
      if (isDoubted)
        list(undatedHolds, (change) => isAfter(change) && change.ms > run.latestMs + MARGIN_MS);
      if (hasDeparted) list(ownValues, arrivedLater);
      const isUnknown =
        isAfter(this.#holds.forgotten) || (hasValues && isAfter(this.#values.forgotten));
      counts.set(run, isUnknown ? 'all' : keys.size);
    }
    return { keys: [...keys], counts: runs.map((run) => counts.get(run) ?? 'not-late') };
  }
}

/** The others' changes in the order of the log, and that origin's in the order of their arrival. */
const byOrigin = (changes: readonly Change[], origin: MemberId): [Change[], Change[]] => [
  changes.filter((change) => change.origin !== origin),
  changes.filter((change) => change.origin === origin).sort((a, b) => a.arrivedMs - b.arrivedMs),
];
