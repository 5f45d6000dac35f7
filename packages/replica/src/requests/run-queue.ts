import {
  type Arrival,
  awaitsReport,
  CLOSE_MS,
  EMPTY_BYTES,
  FRESH_MS,
  hasDeparted,
  type Index,
  invariant,
  LAGGING_MS_MAX,
  LATE_MS,
  LIMITS,
  type LogEntry,
  type MemberId,
  NONE,
  probe,
  type Run,
  type Sequence,
  undoes,
  withItem,
} from '@lockstep/model';
import type { StateMachine } from '@lockstep/state-machine';
import { BROKEN, type Departures, isSameDoubt, NO_DOUBT, NO_PIPELINE } from './departures.ts';
import { listNewer, ruleOf } from './newer-lists.ts';
import { NEVER_LATE } from './pending-commands.ts';
import type { RecentChanges } from './recent-changes.ts';
import type { DatedRun } from './unlisted-changes.ts';

/** What the leader does with a queued run while it fills an entry. */
type Step =
  | 'propose'
  /** This run and its origin's later ones wait. Other origins' runs pass them. */
  | 'delay origin'
  /** The entry ends before this run. */
  | 'delay all'
  /** It is applied already, or its origin will send it again. */
  | 'discard';

export interface RunQueueOptions {
  readonly changes: RecentChanges;
  state(): Pick<StateMachine, 'appliedIndex' | 'revision' | 'option' | 'lastSequence'>;
  /** What to add to a time of that member to get this member's. Undefined if it is unknown. */
  clockOffsetMs(member: MemberId): number | undefined;
  /** When that member sent its newest frame. Undefined if this connection to it has ended. */
  stampedMs(member: MemberId, link: number): number | undefined;
}

interface Queued extends DatedRun {
  run: Run;
  readonly link: number;
  readonly receivedMs: number;
  /** It is not proposed before this. */
  dueMs: number;
}

/** The runs for one entry. */
export interface Batch {
  readonly runs: readonly Queued[];
  readonly newer: LogEntry['newer'];
}

/** The entry that is being filled. */
class Draft {
  runs: readonly Queued[] = NONE;
  judged: Set<Queued> | undefined;
  /** No run in the log or in this entry was received after this. */
  #frontierMs: number;
  #delayed: readonly MemberId[] = NONE;
  #hasSeveralOrigins = false;
  #bytes = 0;
  #commands = 0;

  constructor(frontierMs: number) {
    this.#frontierMs = frontierMs;
  }

  /** Its caller may have timed out and repeated it, so the repeat may already be in the log. */
  isLate({ receivedMs, earliestMs }: Queued): boolean {
    return Math.max(this.#frontierMs, receivedMs) - earliestMs > LATE_MS;
  }

  /** An origin's runs keep their order, so its later ones wait too. */
  delay(queued: Queued): void {
    if (!this.delays(queued)) this.#delayed = withItem(this.#delayed, queued.run.origin);
  }

  delays({ run }: Queued): boolean {
    return this.#delayed.includes(run.origin);
  }

  hasOtherOriginThan(origin: MemberId): boolean {
    return this.#hasSeveralOrigins || (this.runs[0]?.run.origin ?? origin) !== origin;
  }

  /** False if the entry is full. Its first run always fits. */
  addIfFits(queued: Queued, isJudged: boolean): boolean {
    const { commands, origin } = queued.run;
    for (let at = 0; at < commands.length; at++) this.#bytes += commands[at]!.length + 8;
    this.#commands += commands.length;
    const isFull = this.#bytes > LIMITS.entryBytesMax || this.#commands > LIMITS.entryCommandsMax;
    if (isFull && this.runs.length > 0) return false;
    if (isJudged) this.judged = (this.judged ?? new Set<Queued>()).add(queued);
    this.#hasSeveralOrigins = this.hasOtherOriginThan(origin);
    this.runs = withItem(this.runs, queued);
    this.#frontierMs = Math.max(this.#frontierMs, queued.receivedMs);
    return true;
  }
}

/**
 * The runs that wait on the leader for an entry. If a run's callers are doubted, its entry lists
 * the newer changes that it must not undo. The model's late/rules.ts explains why.
 */
export class RunQueue {
  readonly #options: RunQueueOptions;
  readonly #departures = new Map<MemberId, Departures>();
  #queue: readonly Queued[] = NONE;
  /** No run in the log was received after this. */
  #frontierMs = Number.NEGATIVE_INFINITY;
  /** The same for each origin. */
  readonly #receivedMs = new Map<MemberId, number>();
  /** The last entry that may have commands. */
  lastIndex: Index = 0;

  constructor(options: RunQueueOptions) {
    this.#options = options;
  }

  get length(): number {
    return this.#queue.length;
  }

  /** A run without an arrival is never late. */
  push(run: Run, arrival: Arrival | undefined, receivedMs: number, link = 0): void {
    let { earliestMs, latestMs, index } = arrival ?? NEVER_LATE;
    const originMs = earliestMs;
    if (earliestMs !== NEVER_LATE.earliestMs) {
      const offsetMs = this.#options.clockOffsetMs(run.origin) ?? Number.NEGATIVE_INFINITY;
      earliestMs += offsetMs;
      latestMs += offsetMs;
    }
    const queued: Queued = {
      run,
      earliestMs,
      latestMs,
      originMs,
      index,
      link,
      receivedMs,
      state: 'waiting',
      pipeline: NO_PIPELINE,
      dueMs: receivedMs,
    };
    // A former incarnation's runs would wait for news that never comes.
    const isCurrent = ({ run: { origin, incarnation } }: Queued): boolean =>
      origin !== run.origin || incarnation >= run.incarnation;
    if (run.first === 1) this.#queue = this.#queue.filter(isCurrent);
    this.#queue = this.#departures.has(run.origin)
      ? this.#queue.concat(this.#split(queued))
      : withItem(this.#queue, queued);
  }

  departed(origin: MemberId, departures: Departures): void {
    if (departures.doubted.size === 0) this.#departures.delete(origin);
    else this.#departures.set(origin, departures);
    this.#queue = this.#queue.flatMap((queued) => this.#split(queued));
  }

  /** Gives the commands of doubted callers runs of their own, and drops those after a hole. */
  #split(queued: Queued): Queued[] {
    const { origin, incarnation, first, commands } = queued.run;
    const departures = this.#departures.get(origin);
    if (departures?.incarnation !== incarnation) return [queued];
    const { doubted } = departures;
    const parts: Queued[] = [];
    for (let from = 0, to = 1; to <= commands.length; to++) {
      const doubt = doubted.get(first + from);
      if (to < commands.length && isSameDoubt(doubt, doubted.get(first + to))) continue;
      const kept = commands.slice(from, to);
      if (doubt?.pipeline === BROKEN) {
        probe('command after a hole proposed without its body');
        kept.fill(EMPTY_BYTES);
      }
      const run = { origin, incarnation, first: first + from, commands: kept };
      // A command without a body needs no judging.
      const isDoubted = doubt !== undefined && doubt.pipeline !== BROKEN;
      const orderedBelow = kept.reduce(
        (lowest, _, at) => Math.min(lowest, doubted.get(run.first + at)?.orderedBelow ?? 0),
        run.first,
      );
      parts.push({ ...queued, run, ...(isDoubted ? doubt : NO_DOUBT), orderedBelow });
      from = to;
    }
    return parts;
  }

  clear(): void {
    this.#queue = NONE;
  }

  proposed({ runs }: Batch, index: Index): void {
    invariant(runs.length <= this.#queue.length, 'a batch of runs is proposed twice');
    const taken = runs.length === this.#queue.length ? undefined : new Set(runs);
    this.#queue = taken === undefined ? NONE : this.#queue.filter((queued) => !taken.has(queued));
    this.#frontierMs = Math.max(this.#frontierMs, runs.at(-1)!.receivedMs);
    for (const { run, receivedMs } of runs) this.#receivedMs.set(run.origin, receivedMs);
    this.lastIndex = index;
    this.#options.changes.proposed(runs, index, this.#options.state().appliedIndex);
  }

  /** The runs that may be proposed now. They stay queued until `proposed`. */
  next(nowMs: number): Batch | undefined {
    if (this.#queue.length === 0) return undefined;
    const draft = new Draft(this.#frontierMs);
    for (const queued of this.#queue) {
      const isLate = draft.isLate(queued);
      const step = this.#stepFor(queued, isLate, draft, nowMs);
      if (step === 'delay all') break;
      if (step === 'delay origin') draft.delay(queued);
      else if (step === 'discard') this.#discard(queued);
      else {
        if (queued.followsSkip) this.#emptyIfSkipIsForgotten(queued, nowMs);
        if (!draft.addIfFits(queued, this.#isJudged(queued, isLate))) break;
      }
    }
    const { runs, judged } = draft;
    if (runs.length === 0) return undefined;
    const options = this.#options;
    return {
      runs,
      newer: judged && listNewer(options.changes, options.state(), runs, judged, nowMs),
    };
  }

  /**
   * A young run of waiting callers is proposed at once. Any other needs its origin's report. Then
   * the leader must know that no caller has just closed, and what is newer.
   */
  #stepFor(queued: Queued, isLate: boolean, draft: Draft, nowMs: number): Step {
    const { state } = queued;
    if (!awaitsReport(state, isLate)) return draft.delays(queued) ? 'delay origin' : 'propose';
    if (this.#isObsolete(queued)) return 'discard';
    this.#postponeIfOriginIsSilent(queued, nowMs);
    if (draft.delays(queued) || !this.#isReported(queued, nowMs)) return 'delay origin';
    // By the strict rule, a late run is judged alike whether or not its callers have closed.
    const closeMatters = isLate && !hasDeparted(state) && ruleOf(this.#options.state()) === 'holds';
    const step = closeMatters ? this.#waitForClose(queued, draft, nowMs) : 'propose';
    const needsList = state !== 'waiting' || this.#isJudged(queued, isLate);
    return step === 'propose' && needsList ? this.#waitForApply(queued, draft) : step;
  }

  #discard(queued: Queued): void {
    this.#queue = this.#queue.filter((other) => other !== queued);
  }

  /** Whether apply compares the run's commands with newer changes. */
  #isJudged({ state }: Queued, isLate: boolean): boolean {
    if (state === 'waiting' && !isLate) return false;
    if (ruleOf(this.#options.state()) === 'strict') return isLate || hasDeparted(state);
    return undoes(state, 'endsHold');
  }

  /**
   * After a skipped `DEL list`, apply undoes `RPUSH list x` only if the entry lists that skip. A
   * leader that may have forgotten it drops the commands, as it does after a hole.
   */
  #emptyIfSkipIsForgotten(queued: Queued, nowMs: number): void {
    if (this.#options.changes.remembersSince(queued, nowMs)) return;
    queued.run = { ...queued.run, commands: queued.run.commands.map(() => EMPTY_BYTES) };
  }

  #isOriginSilent({ run, link, receivedMs }: Queued, nowMs: number): boolean {
    const stampedMs = this.#options.stampedMs(run.origin, link);
    return stampedMs !== undefined && stampedMs < Math.min(receivedMs, nowMs - FRESH_MS);
  }

  /** A member that thaws sends frames before it has read its clients' sockets. Give it time. */
  #postponeIfOriginIsSilent(queued: Queued, nowMs: number): void {
    if (this.#isOriginSilent(queued, nowMs))
      queued.dueMs = nowMs + Math.min(FRESH_MS, nowMs - queued.receivedMs);
  }

  #isObsolete({ run, link }: Queued): boolean {
    const isDisconnected = this.#options.stampedMs(run.origin, link) === undefined;
    return isDisconnected || run.first + run.commands.length <= this.#lastApplied(run) + 1;
  }

  /** Whether the origin has said who still waits, and what became of their earlier commands. */
  #isReported(queued: Queued, nowMs: number): boolean {
    const { run, pipeline, dueMs } = queued;
    if (this.#isOriginSilent(queued, nowMs) || nowMs < dueMs) return false;
    // The report is older than the outcome of the pipeline's first command.
    const mayFollowHole = pipeline !== NO_PIPELINE && pipeline <= this.#lastApplied(run);
    return !mayFollowHole;
  }

  #lastApplied({ origin, incarnation }: Run): Sequence {
    return this.#options.state().lastSequence(origin, incarnation);
  }

  /** The leader must have applied all earlier entries before it can list what is newer. */
  #waitForApply({ run }: Queued, draft: Draft): Step {
    const state = this.#options.state();
    // Only the rule for holds sees what other origins change within the entry.
    const needsOwnEntry = draft.hasOtherOriginThan(run.origin) && ruleOf(state) !== 'holds';
    if (state.appliedIndex >= this.lastIndex && !needsOwnEntry) return 'propose';
    return draft.runs.length === 0 ? 'delay all' : 'delay origin';
  }

  /**
   * For a late run whose callers have not departed. Any run of another origin may be a retry, whose
   * caller closed just before. So the origin must have reported since those runs. While that report
   * is about to come, all later runs wait too, or it would never catch up with them.
   */
  #waitForClose(queued: Queued, draft: Draft, nowMs: number): Step {
    const { origin } = queued.run;
    const stampedMs = this.#options.stampedMs(origin, queued.link)!;
    const isNewer = (from: MemberId, ms: number): boolean =>
      from !== origin && ms + CLOSE_MS > stampedMs;
    const mayFollowRetry =
      draft.runs.some(({ run, receivedMs }) => isNewer(run.origin, receivedMs)) ||
      [...this.#receivedMs].some(([from, ms]) => isNewer(from, ms));
    if (!mayFollowRetry) return 'propose';
    probe('late run waits for news of a close');
    if (stampedMs >= nowMs - FRESH_MS) return 'delay all';
    return stampedMs < queued.receivedMs + LAGGING_MS_MAX ? 'delay origin' : 'propose';
  }
}
