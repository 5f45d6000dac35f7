import {
  EMPTY_BYTES,
  type Index,
  invariant,
  LIMITS,
  type LogEntry,
  type MemberId,
  probe,
  type Run,
} from '@lockstep/model';
import { type Arrival, LATE_MS, NONE, SINCE, withItem } from '@lockstep/model/internal';
import type { StateMachine } from '@lockstep/state-machine';
import { LATE_REQUESTS_OPTION } from '@lockstep/state-machine/internal';
import { BROKEN, type Departures, type Doubt, isSameDoubt } from './departures.ts';
import { NEVER_LATE } from './pending-commands.ts';
import type { DatedRun, RecentChanges } from './recent-changes.ts';

/** What a member has said within this time counts as up to date. */
const FRESH_MS = LATE_MS / 2;
/** A caller closes before it retries elsewhere. Its first member reports that within this time. */
const CLOSE_MS = 25;
/** A link that stays slow is never up to date, so its runs wait only this long for that. */
const LAGGING_MS_MAX = 1000;

type News = 'known' | 'due' | 'awaited' | 'obsolete';

const NO_DOUBT: Doubt = { pipeline: 0, hasDeparted: false, mayTake: false };

export interface RunQueueOptions {
  readonly changes: RecentChanges;
  state(): Pick<
    StateMachine,
    'appliedIndex' | 'revision' | 'featureLevel' | 'option' | 'lastSequence'
  >;
  /** What to add to a time of that member to get this member's. Undefined if it is unknown. */
  clockOffsetMs(member: MemberId): number | undefined;
  /** When that member sent its newest frame. Undefined if this connection to it has ended. */
  stampedMs(member: MemberId, link: number): number | undefined;
}

interface Queued extends DatedRun {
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

/**
 * The runs that wait on the leader for an entry. If a run's callers are doubted, its entry lists
 * the newer changes that it must not undo. See docs/internals/late-requests.md.
 */
export class RunQueue {
  readonly #options: RunQueueOptions;
  readonly #departures = new Map<MemberId, Departures>();
  #queue: readonly Queued[] = NONE;
  /** No run in the log was received after this. */
  #frontierMs = Number.NEGATIVE_INFINITY;
  /** The same for each origin. */
  readonly #receivedMs = new Map<MemberId, number>();
  /** The last entry that may hold commands. */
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
    if (earliestMs !== NEVER_LATE.earliestMs) {
      const offsetMs = this.#options.clockOffsetMs(run.origin) ?? Number.NEGATIVE_INFINITY;
      earliestMs += offsetMs;
      latestMs += offsetMs;
    }
    const queued: Queued = {
      run,
      earliestMs,
      latestMs,
      index,
      link,
      receivedMs,
      isDoubted: false,
      hasDeparted: false,
      mayTake: false,
      pipeline: 0,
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
      const isDoubted = doubt !== undefined && doubt.pipeline !== BROKEN;
      parts.push({ ...queued, run, isDoubted, ...(isDoubted ? doubt : NO_DOUBT) });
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

  /**
   * The runs that may be proposed now. They stay queued until `proposed`. The leader must have
   * applied all earlier entries before it can list what has overtaken a run.
   */
  next(nowMs: number): Batch | undefined {
    if (this.#queue.length === 0) return undefined;
    let runs: readonly Queued[] = NONE;
    let judged: (Queued | undefined)[] | undefined;
    let waiting: readonly MemberId[] = NONE;
    const isKnown = this.#options.state().appliedIndex >= this.lastIndex;
    let frontierMs = this.#frontierMs;
    let isAlone = true;
    let bytesLeft: number = LIMITS.entryBytesMax;
    let commandsLeft: number = LIMITS.entryCommandsMax;
    for (const queued of this.#queue) {
      const { run, earliestMs, receivedMs, isDoubted, hasDeparted } = queued;
      const { origin } = run;
      // The log may hold its retry.
      const isLate = Math.max(frontierMs, receivedMs) - earliestMs > LATE_MS;
      let news = isLate || isDoubted ? this.#news(queued, nowMs) : 'known';
      if (news === 'obsolete') this.#queue = this.#queue.filter((other) => other !== queued);
      if (news === 'obsolete' || waiting.includes(origin)) continue;
      const isJudged =
        (isLate || isDoubted) && (this.#isStrict ? isLate || hasDeparted : isDoubted);
      if (news === 'known' && isLate && !isJudged)
        news = this.#newsSinceOthers(queued, runs, nowMs);
      if (news === 'due') break;
      const isSame = origin === (runs[0] ?? queued).run.origin;
      // The strict rule does not see what other origins change within the entry.
      const awaitsLog =
        (isJudged || isDoubted) && !(isKnown && ((isAlone && isSame) || this.#judgesHolds));
      if (news === 'awaited' || awaitsLog) {
        if (news === 'known' && runs.length === 0) break;
        waiting = withItem(waiting, origin);
        continue;
      }
      for (const command of run.commands) bytesLeft -= command.length + 8;
      commandsLeft -= run.commands.length;
      if ((bytesLeft < 0 || commandsLeft < 0) && runs.length > 0) break;
      if (isJudged) {
        judged ??= [];
        judged[runs.length] = queued;
      }
      runs = withItem(runs, queued);
      isAlone &&= isSame;
      frontierMs = Math.max(frontierMs, receivedMs);
    }
    return runs.length === 0
      ? undefined
      : { runs, newer: judged && this.#newer(runs, judged, nowMs) };
  }

  /** Whether the origin has said who still waits, and what became of their earlier commands. */
  #news(queued: Queued, nowMs: number): News {
    const { run, link, receivedMs, pipeline } = queued;
    const stampedMs = this.#options.stampedMs(run.origin, link);
    const applied = this.#options.state().lastSequence(run.origin, run.incarnation);
    // A live origin resends on its new connection.
    if (stampedMs === undefined || run.first + run.commands.length <= applied + 1)
      return 'obsolete';
    if (stampedMs < Math.min(receivedMs, nowMs - FRESH_MS)) {
      // A member that thaws sends frames before it has read its clients' sockets.
      queued.dueMs = nowMs + Math.min(FRESH_MS, nowMs - receivedMs);
      return 'awaited';
    }
    return nowMs < queued.dueMs || (pipeline > 0 && pipeline <= applied) ? 'awaited' : 'known';
  }

  /**
   * Whether the origin has reported since the other origins' runs, which may hold a retry. While
   * that news is `due`, later runs wait too, or it would never catch up with them.
   */
  #newsSinceOthers(queued: Queued, before: readonly Queued[], nowMs: number): News {
    const { origin } = queued.run;
    const stampedMs = this.#options.stampedMs(origin, queued.link)!;
    const isNewer = (from: MemberId, ms: number): boolean =>
      from !== origin && ms + CLOSE_MS > stampedMs;
    const mayFollowRetry =
      before.some(({ run, receivedMs }) => isNewer(run.origin, receivedMs)) ||
      [...this.#receivedMs].some(([from, ms]) => isNewer(from, ms));
    if (!mayFollowRetry) return 'known';
    probe('late run waits for news of a close');
    if (stampedMs >= nowMs - FRESH_MS) return 'due';
    return stampedMs < queued.receivedMs + LAGGING_MS_MAX ? 'awaited' : 'known';
  }

  get #isStrict(): boolean {
    return this.#options.state().option(LATE_REQUESTS_OPTION) === 'strict';
  }

  get #judgesHolds(): boolean {
    return this.#options.state().featureLevel >= SINCE.lateHolds && !this.#isStrict;
  }

  #newer(
    runs: readonly Queued[],
    judged: readonly (Queued | undefined)[],
    nowMs: number,
  ): LogEntry['newer'] {
    probe('late run proposed');
    const { revision, featureLevel } = this.#options.state();
    const counts = runs.map((): number | 'all' | 'not-late' => 'not-late');
    const isDetailed = featureLevel >= SINCE.closedPipelines;
    const lists = runs.map(({ hasDeparted, mayTake }) =>
      isDetailed && mayTake
        ? { start: 0, hasDeparted, mayTake }
        : { start: 0, hasDeparted: hasDeparted && !mayTake },
    );
    let keys: readonly number[] = NONE;
    // A list's runs inherit each other's keys, so an old request must not precede a departed one.
    const listOf = ({ run, hasDeparted }: Queued): number =>
      hasDeparted && this.#judgesHolds ? -run.origin : run.origin;
    for (const list of new Set(judged.flatMap((queued) => (queued ? listOf(queued) : [])))) {
      const own = Array.from(judged, (one) => (one && listOf(one) === list ? one : undefined));
      const origin = Math.abs(list);
      const since = this.#options.changes.since(origin, own, this.#isStrict, nowMs);
      for (const [at, count] of since.counts.entries()) {
        if (count === 'not-late') continue;
        counts[at] = count;
        lists[at]!.start = keys.length;
      }
      keys = keys.concat(since.keys);
    }
    const pipelines = isDetailed ? runs.map((one) => one.pipeline) : undefined;
    return { revision, keys, counts, runs: this.#judgesHolds ? lists : undefined, pipelines };
  }
}
