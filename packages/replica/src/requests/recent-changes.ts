import type { Index, MemberId, Sequence } from '@lockstep/model';
import { CLOCK_MARGIN_MS, hasDeparted, Queue, undoes } from '@lockstep/model';
import type { AppliedTransaction, StateEvent, StateView } from '@lockstep/state-machine';
import { type Protector, protect } from '@lockstep/state-machine';
import { ChangeRing, type Place, UNDATED } from './change-ring.ts';
import { type DatedRun, loggedAfterArrival, UnlistedChanges } from './unlisted-changes.ts';

/** If an overwrite is forgotten, the command that gives way to it leaves a hole. */
const OVERWRITES_MAX = 16_384;

const isWaiterEvent = ({ kind }: StateEvent): boolean => kind === 'waiter';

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

  record(
    state: StateView,
    transaction: AppliedTransaction,
    clock: { readonly nowMs: number },
  ): void {
    const place = this.#place;
    place.origin = transaction.origin;
    place.index = state.appliedIndex + 1;
    place.ms = this.#appendedMs(place.index) ?? clock.nowMs;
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
   * or `all` possible ones if this member does not remember that far back. Each run inherits the
   * keys of the runs before it, so they are taken in the order of `byFewestNewer`.
   */
  since(
    origin: MemberId,
    runs: readonly DatedRun[],
    isStrict: boolean,
    nowMs: number,
  ): { keys: number[]; counts: Map<DatedRun, number | 'all'> } {
    const needsValues = ({ state }: DatedRun): boolean =>
      isStrict || undoes(state, 'replacesValue');
    const needsOverwrites = ({ state }: DatedRun): boolean => hasDeparted(state) && !isStrict;
    const oldest = runs.reduce((index, run) => Math.min(index, run.index), Infinity);
    const incarnation = runs.reduce((newest, { run }) => Math.max(newest, run.incarnation), 0);
    const keys = new Set<number>();
    const unlisted = (ring: ChangeRing, isNeeded: boolean): UnlistedChanges =>
      new UnlistedChanges(isNeeded ? ring.after(oldest) : [], origin, incarnation, nowMs, keys);
    const holds = unlisted(this.#holds, true);
    const values = unlisted(this.#values, runs.some(needsValues));
    const overwrites = unlisted(this.#overwrites, runs.some(needsOverwrites));
    const counts = new Map<DatedRun, number | 'all'>();
    for (const run of runs.toSorted(byFewestNewer)) {
      holds.listOthers(run, 0);
      if (run.state === 'departed-in-fault') holds.listOwnSinceRead(run);
      if (needsValues(run)) values.listOthers(run, CLOCK_MARGIN_MS);
      if (run.state !== 'waiting') {
        holds.listOwnByArrival(run);
        holds.listUndatedSinceRead(run);
      }
      if (hasDeparted(run.state)) {
        values.listOwnByArrival(run);
        overwrites.listOthers(run, CLOCK_MARGIN_MS);
        overwrites.listOwnByArrival(run);
      }
      const isAfter = loggedAfterArrival(run, nowMs);
      const isUnknown =
        isAfter(this.#holds.forgotten) || (needsValues(run) && isAfter(this.#values.forgotten));
      counts.set(run, isUnknown ? 'all' : keys.size);
    }
    return { keys: [...keys], counts };
  }
}

const byFewestNewer = (a: DatedRun, b: DatedRun): number =>
  Number(hasDeparted(a.state)) - Number(hasDeparted(b.state)) ||
  b.run.incarnation - a.run.incarnation ||
  b.originMs - a.originMs ||
  b.latestMs - a.latestMs;
