import type { Incarnation, Index, MemberId, Run, Sequence } from '@lockstep/model';
import {
  type Arrival,
  CLOCK_DRIFT,
  CLOCK_MARGIN_MS,
  DRIFT_FREE_MS,
  hasDeparted,
  Queue,
  undoes,
} from '@lockstep/model';
import type { AppliedTransaction, StateEvent, StateView } from '@lockstep/state-machine';
import { type Protector, protect } from '@lockstep/state-machine';
import { type Change, ChangeRing, type Place } from './change-ring.ts';
import type { Doubt } from './departures.ts';

/** Only the leader that proposed a change knows when its request arrived. */
const UNDATED = Number.NEGATIVE_INFINITY;

/** If an overwrite is forgotten, the command that gives way to it leaves a hole. */
const OVERWRITES_MAX = 16_384;

const isWaiterEvent = ({ kind }: StateEvent): boolean => kind === 'waiter';

/** The times are on this member's clock. */
export interface DatedRun extends Arrival, Doubt {
  readonly run: Run;
  /** `earliestMs` as the origin has sent it, on its own clock. */
  readonly originMs: number;
}

/** What the last entries have changed. Every member keeps this, because it may lead next. */
export class RecentChanges implements Protector {
  readonly #values = new ChangeRing();
  readonly #holds = new ChangeRing();
  readonly #overwrites = new ChangeRing(OVERWRITES_MAX);
  /** When this member's log reached each index that is not applied yet. */
  #appended = new Queue<{ readonly index: Index; readonly ms: number }>();
  #lastIndex: Index = 0;
  /** The runs that this member has proposed, until they are applied. */
  readonly #proposed = new Queue<{ readonly index: Index; readonly dated: DatedRun }>();
  readonly #place: Place = {
    origin: 0,
    index: 0,
    ms: 0,
    arrivedMs: 0,
    originMs: 0,
    incarnation: 0,
  };
  #renewal: Sequence = 0;

  /** The state after that entry came from a checkpoint or snapshot. */
  restart(index: Index, ms: number): void {
    this.#values.restart(index, ms);
    this.#holds.restart(index, ms);
    this.#overwrites.restart(index, ms);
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
    const dated = this.#runOf(place.index, transaction);
    place.arrivedMs = dated?.earliestMs ?? UNDATED;
    place.originMs = dated?.originMs ?? UNDATED;
    place.incarnation = dated?.run.incarnation ?? 0;
    // A session's new node and a waiter's turn are grants, even if they are not reported as such.
    const mayGrant = transaction.session !== undefined || transaction.events.some(isWaiterEvent);
    this.#renewal = mayGrant ? 0 : transaction.sequence;
    protect(state, transaction, this);
  }

  proposed(runs: readonly DatedRun[], index: Index, applied: Index): void {
    const proposed = this.#proposed;
    while (proposed.length > 0 && proposed.first!.index <= applied) proposed.shift();
    for (const dated of runs) proposed.push({ index, dated });
  }

  #runOf(index: Index, { origin, sequence }: AppliedTransaction): DatedRun | undefined {
    const proposed = this.#proposed;
    for (
      ;
      sequence > 0 && proposed.length > 0 && proposed.first!.index <= index;
      proposed.shift()
    ) {
      const { dated } = proposed.first!;
      const { run } = dated;
      const isIn = run.origin === origin && sequence < run.first + run.commands.length;
      if (isIn && proposed.first!.index === index) return dated;
    }
    return undefined;
  }

  value(hash: number): void {
    this.#values.add(this.#place, hash);
  }

  hold(hash: number, isGrant: boolean): void {
    this.#holds.add(this.#place, hash, isGrant ? 0 : this.#renewal);
  }

  overwrite(hash: number): void {
    this.#overwrites.add(this.#place, hash);
  }

  /** Whether `since` can list every change that is newer than that run. */
  remembersSince(dated: DatedRun, nowMs: number): boolean {
    const isAfter = loggedAfterArrival(dated, nowMs);
    const rings = [this.#holds, this.#values, this.#overwrites];
    if (rings.some(({ forgotten }) => isAfter(forgotten, CLOCK_MARGIN_MS))) return false;
    // The origin's own overwrites are listed by their arrival, which a new leader does not know.
    const own = this.#overwrites
      .after(dated.index)
      .filter(({ origin }) => origin === dated.run.origin);
    return !own.some((change) => change.arrivedMs === UNDATED && isAfter(change, CLOCK_MARGIN_MS));
  }

  /**
   * The changes that are newer than each of an origin's runs. The first `count` keys concern a run,
   * or `all` possible ones if this member does not remember that far back.
   *
   * Another origin's change is newer if it reached the log after the run arrived. The origin's own
   * changes are mostly a pipeline's earlier commands, so they are newer only if their requests
   * arrived later. Arrivals do not show that after a fault, or to a new leader. An own hold is then
   * newer if it reached the log after the run was read, unless it is only a renewal that the origin
   * reports as an earlier request. So a holder's release does not give way to its own renewal.
   */
  since(
    origin: MemberId,
    runs: readonly DatedRun[],
    isStrict: boolean,
    nowMs: number,
  ): { keys: number[]; counts: Map<DatedRun, number | 'all'> } {
    const needsValues = ({ state }: DatedRun): boolean =>
      isStrict || undoes(state, 'replacesValue');
    const oldest = runs.reduce((index, run) => Math.min(index, run.index), Infinity);
    const incarnation = runs.reduce((newest, { run }) => Math.max(newest, run.incarnation), 0);
    const holds = this.#holds.after(oldest);
    const values = runs.some(needsValues) ? this.#values.after(oldest) : [];
    const [otherHolds, ownHolds] = byOrigin(holds, origin, incarnation);
    const [otherValues, ownValues] = byOrigin(values, origin, incarnation);
    const overwrites =
      runs.some(({ state }) => hasDeparted(state)) && !isStrict
        ? this.#overwrites.after(oldest)
        : [];
    const [otherOverwrites, ownOverwrites] = byOrigin(overwrites, origin, incarnation);
    const ownInLogOrder = holds.filter((change) => change.origin === origin);
    const own = byRenewal(ownInLogOrder);
    const undated = byRenewal(ownInLogOrder.filter(({ arrivedMs }) => arrivedMs === UNDATED));
    const keys = new Set<number>();
    const counts = new Map<DatedRun, number | 'all'>();
    /** Moves the newest changes to `keys`. Each run inherits the keys of the runs before it. */
    const list = (changes: Change[], isNewer: (change: Change) => boolean): void => {
      while (changes.length > 0 && isNewer(changes.at(-1)!)) keys.add(changes.pop()!.hash);
    };
    for (const run of runs.toSorted(byFewestNewer)) {
      const { state, orderedBelow = 0 } = run;
      const isAfter = loggedAfterArrival(run, nowMs);
      const listSinceRead = ({ grants, renewals }: Holds, marginMs: number): void => {
        const isNewer = (change: Change): boolean =>
          isAfter(change) && change.ms > run.latestMs + marginMs;
        list(grants, isNewer);
        list(renewals, (change) => isNewer(change) && change.renewal >= orderedBelow);
      };
      const listLater = ({ current, former }: Own): void => {
        const isLater = ({ originMs }: Change): boolean =>
          originMs > run.originMs + CLOCK_MARGIN_MS;
        list(current, isLater);
        const lastEarlier = former.findLastIndex(
          ({ arrivedMs }) => arrivedMs <= run.earliestMs + CLOCK_MARGIN_MS,
        );
        for (const change of former.splice(lastEarlier + 1)) {
          if (isLater(change)) keys.add(change.hash);
          else former.push(change);
        }
      };
      list(otherHolds, isAfter);
      if (state === 'departed-in-fault') listSinceRead(own, 0);
      if (needsValues(run)) list(otherValues, (change) => isAfter(change, CLOCK_MARGIN_MS));
      if (state !== 'waiting') {
        listLater(ownHolds);
        listSinceRead(undated, CLOCK_MARGIN_MS);
      }
      if (hasDeparted(state)) {
        listLater(ownValues);
        list(otherOverwrites, (change) => isAfter(change, CLOCK_MARGIN_MS));
        listLater(ownOverwrites);
      }
      const isUnknown =
        isAfter(this.#holds.forgotten) || (needsValues(run) && isAfter(this.#values.forgotten));
      counts.set(run, isUnknown ? 'all' : keys.size);
    }
    return { keys: [...keys], counts };
  }
}

type Holds = Record<'grants' | 'renewals', Change[]>;

const byRenewal = (holds: readonly Change[]): Holds => ({
  grants: holds.filter(({ renewal }) => renewal === 0),
  renewals: holds.filter(({ renewal }) => renewal !== 0),
});

const byFewestNewer = (a: DatedRun, b: DatedRun): number =>
  Number(hasDeparted(a.state)) - Number(hasDeparted(b.state)) ||
  b.run.incarnation - a.run.incarnation ||
  b.originMs - a.originMs ||
  b.latestMs - a.latestMs;

/** The arrival was measured on another clock, so this errs towards an earlier one by its drift. */
function loggedAfterArrival(
  { earliestMs, index }: Arrival,
  nowMs: number,
): (change: Pick<Change, 'index' | 'ms'>, marginMs?: number) => boolean {
  const sinceMs = earliestMs - CLOCK_DRIFT * Math.max(0, nowMs - earliestMs - DRIFT_FREE_MS);
  return (change, marginMs = 0) => change.index > index && change.ms > sinceMs - marginMs;
}

/**
 * An origin's own changes, in the order of their arrival.
 *
 * Its own clock gives that order in its `current` incarnation. On this member's clock, a request
 * that waited in a freeze of 5 s can seem 1 s older than it is, and so older than a renewal just
 * before it. A `former` incarnation may have ended in such a freeze, or in a restart that has reset
 * the origin's clock. So its changes are later than a request only if both clocks say so.
 */
type Own = Record<'current' | 'former', Change[]>;

/** The others' changes in the order of the log, and that origin's. */
function byOrigin(
  changes: readonly Change[],
  origin: MemberId,
  incarnation: Incarnation,
): [Change[], Own] {
  const own = changes.filter((change) => change.origin === origin && change.arrivedMs !== UNDATED);
  const current = own.filter((change) => change.incarnation === incarnation);
  const former = own.filter((change) => change.incarnation !== incarnation);
  current.sort((a, b) => a.originMs - b.originMs);
  former.sort((a, b) => a.arrivedMs - b.arrivedMs);
  return [changes.filter((change) => change.origin !== origin), { current, former }];
}
