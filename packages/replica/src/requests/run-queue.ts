import {
  type Index,
  invariant,
  LIMITS,
  type LogEntry,
  type MemberId,
  probe,
  type Run,
} from '@lockstep/model';
import { type Arrival, LATE_MS, NONE, SINCE, withItem } from '@lockstep/model/internal';
import type { StateView } from '@lockstep/state-machine';
import { LATE_REQUESTS_OPTION } from '@lockstep/state-machine/internal';
import type { Departures } from './departures.ts';
import { NEVER_LATE } from './pending-commands.ts';
import type { LateRun, RecentChanges } from './recent-changes.ts';

/** Delayed frames come in a burst. A late run waits this long for the departures behind it. */
const BURST_MS = 25;

export interface RunQueueOptions {
  readonly changes: RecentChanges;
  state(): Pick<StateView, 'appliedIndex' | 'revision' | 'featureLevel' | 'option'>;
  /** What to add to a time of that member to get this member's. Undefined if it is unknown. */
  clockOffsetMs(member: MemberId): number | undefined;
}

/** The times are on this member's clock. */
interface Queued extends Arrival {
  readonly run: Run;
  readonly receivedMs: number;
  readonly hasDeparted: boolean;
}

/** The runs for one entry. */
export interface Batch {
  readonly runs: readonly Run[];
  readonly newer: LogEntry['newer'];
  readonly frontierMs: number;
}

/**
 * The runs that wait on the leader for an entry. A run is late if the log may hold requests that
 * arrived over `LATE_MS` after it. Its entry then lists the newer changes that it must not undo.
 * See docs/internals/late-requests.md.
 */
export class RunQueue {
  readonly #options: RunQueueOptions;
  readonly #departures = new Map<MemberId, Departures>();
  #queue: readonly Queued[] = NONE;
  /** No run in the log was received after this. */
  #frontierMs = Number.NEGATIVE_INFINITY;
  /** The last entry that may hold commands. */
  lastIndex: Index = 0;

  constructor(options: RunQueueOptions) {
    this.#options = options;
  }

  get length(): number {
    return this.#queue.length;
  }

  /** A run without an arrival is never late. */
  push(run: Run, arrival: Arrival | undefined, nowMs: number): void {
    let { earliestMs, latestMs, index } = arrival ?? NEVER_LATE;
    if (earliestMs !== NEVER_LATE.earliestMs) {
      const offsetMs = this.#options.clockOffsetMs(run.origin) ?? Number.NEGATIVE_INFINITY;
      earliestMs += offsetMs;
      latestMs += offsetMs;
    }
    const queued = { run, earliestMs, latestMs, index, receivedMs: nowMs, hasDeparted: false };
    this.#queue = this.#departures.has(run.origin)
      ? this.#queue.concat(this.#split(queued))
      : withItem(this.#queue, queued);
  }

  departed(origin: MemberId, departures: Departures): void {
    if (departures.sequences.size === 0) this.#departures.delete(origin);
    else this.#departures.set(origin, departures);
    this.#queue = this.#queue.flatMap((queued) => this.#split(queued));
  }

  /** Gives the commands of departed callers runs of their own. */
  #split(queued: Queued): Queued[] {
    const { origin, incarnation, first, commands } = queued.run;
    const departures = this.#departures.get(origin);
    if (departures?.incarnation !== incarnation || queued.hasDeparted) return [queued];
    const parts: Queued[] = [];
    for (let from = 0, to = 1; to <= commands.length; to++) {
      const hasDeparted = departures.sequences.has(first + from);
      if (to < commands.length && departures.sequences.has(first + to) === hasDeparted) continue;
      const run = { origin, incarnation, first: first + from, commands: commands.slice(from, to) };
      parts.push({ ...queued, run, hasDeparted });
      from = to;
    }
    return parts;
  }

  clear(): void {
    this.#queue = NONE;
  }

  proposed({ runs, frontierMs }: Batch, index: Index): void {
    invariant(runs.length <= this.#queue.length, 'a batch of runs is proposed twice');
    const taken = runs.length === this.#queue.length ? undefined : new Set(runs);
    this.#queue = taken === undefined ? NONE : this.#queue.filter(({ run }) => !taken.has(run));
    this.#frontierMs = frontierMs;
    this.lastIndex = index;
  }

  /**
   * The runs that may be proposed now. They stay queued until `proposed`. The leader must have
   * applied all earlier entries before it can list what has overtaken a late run.
   */
  next(nowMs: number): Batch | undefined {
    if (this.#queue.length === 0) return undefined;
    let runs: readonly Run[] = NONE;
    let late: (Queued | undefined)[] | undefined;
    let waiting: readonly MemberId[] = NONE;
    const isKnown = this.#options.state().appliedIndex >= this.lastIndex;
    let frontierMs = this.#frontierMs;
    let isAlone = true;
    let bytesLeft: number = LIMITS.entryBytesMax;
    let commandsLeft: number = LIMITS.entryCommandsMax;
    for (const queued of this.#queue) {
      const { run, earliestMs, receivedMs, hasDeparted } = queued;
      if (waiting.includes(run.origin)) continue;
      const isLate = hasDeparted || Math.max(frontierMs, receivedMs) - earliestMs > LATE_MS;
      const isSame = run.origin === (runs[0] ?? run).origin;
      const isDue = nowMs - receivedMs >= BURST_MS;
      // The strict rule does not see what other origins change within the entry.
      if (isLate && !(isDue && isKnown && ((isAlone && isSame) || this.#judgesHolds))) {
        if (isDue && runs.length === 0) break;
        waiting = withItem(waiting, run.origin);
        continue;
      }
      for (const command of run.commands) bytesLeft -= command.length + 8;
      commandsLeft -= run.commands.length;
      if ((bytesLeft < 0 || commandsLeft < 0) && runs.length > 0) break;
      if (isLate) {
        late ??= [];
        late[runs.length] = queued;
      }
      runs = withItem(runs, run);
      isAlone &&= isSame;
      frontierMs = Math.max(frontierMs, receivedMs);
    }
    if (runs.length === 0) return undefined;
    return { runs, frontierMs, newer: late && this.#newer(runs, late, nowMs) };
  }

  get #isStrict(): boolean {
    return this.#options.state().option(LATE_REQUESTS_OPTION) === 'strict';
  }

  get #judgesHolds(): boolean {
    return this.#options.state().featureLevel >= SINCE.lateHolds && !this.#isStrict;
  }

  #newer(
    runs: readonly Run[],
    late: readonly (Queued | undefined)[],
    nowMs: number,
  ): LogEntry['newer'] {
    probe('late run proposed');
    const { changes, state } = this.#options;
    const counts = runs.map((): number | 'all' | 'not-late' => 'not-late');
    const lists = runs.map((_, at) => ({ start: 0, hasDeparted: late[at]?.hasDeparted === true }));
    let keys: readonly number[] = NONE;
    for (const origin of new Set(late.flatMap((queued) => queued?.run.origin ?? []))) {
      const own = Array.from(late, (queued): LateRun | undefined =>
        queued?.run.origin === origin
          ? { ...queued, isStrict: this.#isStrict || queued.hasDeparted }
          : undefined,
      );
      const since = changes.since(origin, own, nowMs);
      for (const [at, count] of since.counts.entries()) {
        if (count === 'not-late') continue;
        counts[at] = count;
        lists[at]!.start = keys.length;
      }
      keys = keys.concat(since.keys);
    }
    return { revision: state().revision, keys, counts, ...(this.#judgesHolds && { runs: lists }) };
  }
}
