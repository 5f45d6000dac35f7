// Which changes are newer than a late request. That depends on who made the change:
//
//   Another origin   It reached the log after the request arrived.
//   The same origin  Its own request arrived later. Most such changes are a pipeline's earlier
//                    commands, which reach the log after all of the pipeline has arrived.
//
// Arrivals do not show the order after a fault, or to a new leader. An own hold is then newer if it
// reached the log after the request was read, unless it is only a renewal that the origin reports
// as an earlier request. So a holder's release does not give way to its own renewal.
import type { Arrival, Incarnation, MemberId, Run } from '@lockstep/model';
import { CLOCK_DRIFT, CLOCK_MARGIN_MS, DRIFT_FREE_MS } from '@lockstep/model';
import { type Change, UNDATED } from './change-ring.ts';
import type { Doubt } from './departures.ts';

/** The times are on this member's clock. */
export interface DatedRun extends Arrival, Doubt {
  readonly run: Run;
  /** `earliestMs` as the origin has sent it, on its own clock. */
  readonly originMs: number;
}

/** The arrival was measured on another clock, so this errs towards an earlier one by its drift. */
export function loggedAfterArrival(
  { earliestMs, index }: Arrival,
  nowMs: number,
): (change: Pick<Change, 'index' | 'ms'>, marginMs?: number) => boolean {
  const sinceMs = earliestMs - CLOCK_DRIFT * Math.max(0, nowMs - earliestMs - DRIFT_FREE_MS);
  return (change, marginMs = 0) => change.index > index && change.ms > sinceMs - marginMs;
}

/** Both are in the order of the log. */
type Holds = Record<'grants' | 'renewals', Change[]>;

const byRenewal = (holds: readonly Change[]): Holds => ({
  grants: holds.filter(({ renewal }) => renewal === 0),
  renewals: holds.filter(({ renewal }) => renewal !== 0),
});

/**
 * Recent changes of one kind, as one origin's runs see them. Each method moves those that are newer
 * than a run to `keys`. The lists end with the newest, so many runs need only one pass.
 */
export class UnlistedChanges {
  readonly #nowMs: number;
  readonly #keys: Set<number>;
  readonly #others: Change[];
  /** The origin's dated changes, in the order of their arrival, by its incarnation. */
  readonly #current: Change[];
  readonly #former: Change[];
  readonly #own: Holds;
  readonly #undated: Holds;

  /** `changes` is in the order of the log. */
  constructor(
    changes: readonly Change[],
    origin: MemberId,
    incarnation: Incarnation,
    nowMs: number,
    keys: Set<number>,
  ) {
    this.#nowMs = nowMs;
    this.#keys = keys;
    this.#others = changes.filter((change) => change.origin !== origin);
    const own = changes.filter((change) => change.origin === origin);
    this.#own = byRenewal(own);
    this.#undated = byRenewal(own.filter(({ arrivedMs }) => arrivedMs === UNDATED));
    const dated = own.filter(({ arrivedMs }) => arrivedMs !== UNDATED);
    this.#current = dated.filter((change) => change.incarnation === incarnation);
    this.#current.sort((a, b) => a.originMs - b.originMs);
    this.#former = dated.filter((change) => change.incarnation !== incarnation);
    this.#former.sort((a, b) => a.arrivedMs - b.arrivedMs);
  }

  listOthers(run: DatedRun, marginMs: number): void {
    const isAfter = loggedAfterArrival(run, this.#nowMs);
    this.#list(this.#others, (change) => isAfter(change, marginMs));
  }

  /**
   * The origin's own clock gives the order in its current incarnation. On this member's clock, a
   * request that waited in a freeze of 5 s can seem 1 s older than it is, and so older than a
   * renewal just before it. A former incarnation may have ended in such a freeze, or in a restart
   * that has reset the origin's clock. So its changes are later only if both clocks say so.
   */
  listOwnByArrival(run: DatedRun): void {
    const isLater = ({ originMs }: Change): boolean => originMs > run.originMs + CLOCK_MARGIN_MS;
    this.#list(this.#current, isLater);
    const lastEarlier = this.#former.findLastIndex(
      ({ arrivedMs }) => arrivedMs <= run.earliestMs + CLOCK_MARGIN_MS,
    );
    for (const change of this.#former.splice(lastEarlier + 1)) {
      if (isLater(change)) this.#keys.add(change.hash);
      else this.#former.push(change);
    }
  }

  /** For holds, after a fault. */
  listOwnSinceRead(run: DatedRun): void {
    this.#listSinceRead(this.#own, run, 0);
  }

  /** For the holds that a former leader has proposed. */
  listUndatedSinceRead(run: DatedRun): void {
    this.#listSinceRead(this.#undated, run, CLOCK_MARGIN_MS);
  }

  #listSinceRead({ grants, renewals }: Holds, run: DatedRun, marginMs: number): void {
    const { latestMs, orderedBelow = 0 } = run;
    const isAfter = loggedAfterArrival(run, this.#nowMs);
    const isNewer = (change: Change): boolean => isAfter(change) && change.ms > latestMs + marginMs;
    this.#list(grants, isNewer);
    this.#list(renewals, (change) => isNewer(change) && change.renewal >= orderedBelow);
  }

  #list(changes: Change[], isNewer: (change: Change) => boolean): void {
    while (changes.length > 0 && isNewer(changes.at(-1)!)) this.#keys.add(changes.pop()!.hash);
  }
}
