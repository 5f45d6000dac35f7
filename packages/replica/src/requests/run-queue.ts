import {
  type Index,
  invariant,
  LIMITS,
  type LogEntry,
  type MemberId,
  probe,
  type Run,
} from '@lockstep/model';
import { type Arrival, LATE_MS, NONE, withItem } from '@lockstep/model/internal';
import type { StateView } from '@lockstep/state-machine';
import type { RecentChanges } from './recent-changes.ts';

/** Two members' clocks may differ in speed by this much. */
const DRIFT = 0.25;
/** Limits how long new requests wait for the backlog of an outage. */
const CATCH_UP_MS_MAX = 500;
/** Lets the members send what their schedulers held back behind the last step of a backlog. */
const CATCH_UP_PAUSE_MS = 10;

export interface RunQueueOptions {
  readonly changes: RecentChanges;
  state(): Pick<StateView, 'appliedIndex' | 'revision'>;
  /** What to add to a time of that member to get this member's. Undefined if it is unknown. */
  clockOffsetMs(member: MemberId): number | undefined;
}

/** The times are on this member's clock. */
interface Queued extends Arrival {
  readonly run: Run;
  /** Its place in the queue: `latestMs`, but never before its origin's earlier runs. */
  readonly orderMs: number;
}

/** The runs for one entry. */
export interface Batch {
  readonly runs: readonly Run[];
  readonly newer: LogEntry['newer'];
  readonly frontierMs: number;
}

/**
 * The runs that wait on the leader for an entry, in the order of their arrival. A run is late if
 * the log may hold requests that arrived over `LATE_MS` after it. Its entry then lists what they
 * have changed. See docs/internals/late-requests.md.
 */
export class RunQueue {
  readonly #options: RunQueueOptions;
  #queue: readonly Queued[] = NONE;
  /** No request in the log arrived after this. */
  #frontierMs = Number.NEGATIVE_INFINITY;
  /** The last entry that may hold commands. */
  #lastIndex: Index = 0;
  #catchUpUntilMs = Number.NEGATIVE_INFINITY;
  #nextStepMs: number | undefined;

  constructor(options: RunQueueOptions) {
    this.#options = options;
  }

  get length(): number {
    return this.#queue.length;
  }

  get frontierMs(): number {
    return this.#frontierMs;
  }

  /** True once the leader knows what all commands in its log have changed. */
  get isApplied(): boolean {
    return this.#options.state().appliedIndex >= this.#lastIndex;
  }

  /** A run without an arrival is never late. */
  push(run: Run, arrival: Arrival | undefined, nowMs: number): void {
    const offsetMs = this.#options.clockOffsetMs(run.origin);
    const earliestMs =
      arrival === undefined || arrival.earliestMs === Number.POSITIVE_INFINITY
        ? Number.POSITIVE_INFINITY
        : arrival.earliestMs + (offsetMs ?? Number.NEGATIVE_INFINITY);
    const latestMs = Math.min(
      nowMs,
      (arrival?.latestMs ?? Number.POSITIVE_INFINITY) + (offsetMs ?? Number.POSITIVE_INFINITY),
    );
    const queue = this.#queue;
    let at = queue.length;
    while (at > 0 && queue[at - 1]!.orderMs > latestMs && queue[at - 1]!.run.origin !== run.origin)
      at--;
    const orderMs = at === 0 ? latestMs : Math.max(latestMs, queue[at - 1]!.orderMs);
    const queued = { run, earliestMs, latestMs, index: arrival?.index ?? 0, orderMs };
    this.#queue = at === queue.length ? withItem(queue, queued) : queue.toSpliced(at, 0, queued);
  }

  clear(): void {
    this.#queue = NONE;
  }

  /** Another leader was serving requests at that time. */
  servedAt(ms: number): void {
    this.#frontierMs = Math.max(this.#frontierMs, ms);
  }

  /** A peer knows that all requests in this member's log had arrived by then. */
  notServedAfter(ms: number): void {
    this.#frontierMs = Math.min(this.#frontierMs, ms);
  }

  /**
   * No member was served for a while. Their backlogs now enter the log in short steps, oldest
   * first, so that none overtakes another.
   */
  catchUp(lastIndex: Index, nowMs: number): void {
    this.#lastIndex = lastIndex;
    this.#catchUpUntilMs = nowMs + CATCH_UP_MS_MAX;
    this.#nextStepMs = undefined;
  }

  isCatchingUp(nowMs: number): boolean {
    return nowMs < this.#catchUpUntilMs && nowMs - this.#frontierMs > LATE_MS / 2;
  }

  /** The runs that may be proposed now. They stay queued until `proposed`. */
  next(nowMs: number): Batch | undefined {
    const isCatchingUp = this.isCatchingUp(nowMs);
    if (isCatchingUp) {
      if (this.isApplied) this.#nextStepMs ??= nowMs + CATCH_UP_PAUSE_MS;
      if (this.#nextStepMs === undefined || nowMs < this.#nextStepMs) return undefined;
    }
    const first = this.#queue[0];
    if (first !== undefined)
      return this.#batch(
        first.run.origin,
        isCatchingUp ? first.orderMs + LATE_MS / 2 : nowMs,
        nowMs,
      );
    this.#frontierMs = nowMs;
    return undefined;
  }

  proposed({ runs, frontierMs }: Batch, index: Index): void {
    invariant(runs.length <= this.#queue.length, 'a batch of runs is proposed twice');
    const taken = runs.length === this.#queue.length ? undefined : new Set(runs);
    this.#queue = taken === undefined ? NONE : this.#queue.filter(({ run }) => !taken.has(run));
    this.#frontierMs = frontierMs;
    this.#lastIndex = index;
    this.#nextStepMs = undefined;
  }

  /** Late runs must precede all runs of other origins, whose changes are not known yet. */
  #batch(origin: MemberId, untilMs: number, nowMs: number): Batch | undefined {
    const { changes, state } = this.#options;
    let runs: readonly Run[] = NONE;
    const arrivals: (Index | undefined)[] = [];
    let waiting: readonly MemberId[] = NONE;
    let mayBeLate = this.isApplied;
    let frontierMs = this.#frontierMs;
    let bytesLeft: number = LIMITS.entryBytesMax;
    let commandsLeft: number = LIMITS.entryCommandsMax;
    for (const { run, earliestMs, latestMs, index, orderMs } of this.#queue) {
      if (orderMs > untilMs) break;
      const isLate = frontierMs - earliestMs > LATE_MS;
      if (waiting.includes(run.origin)) continue;
      if (isLate && !(mayBeLate && run.origin === origin)) {
        if (runs.length === 0) break;
        waiting = withItem(waiting, run.origin);
        continue;
      }
      for (const command of run.commands) bytesLeft -= command.length + 8;
      commandsLeft -= run.commands.length;
      if ((bytesLeft < 0 || commandsLeft < 0) && runs.length > 0) break;
      if (isLate) {
        // An origin that lags had not seen all that preceded the request.
        const surelyBeforeMs = earliestMs - DRIFT * (nowMs - earliestMs);
        arrivals[runs.length] = Math.max(index, changes.appliedBy(surelyBeforeMs));
      }
      runs = withItem(runs, run);
      mayBeLate &&= run.origin === origin;
      frontierMs = Math.max(frontierMs, latestMs);
    }
    if (runs.length === 0) return undefined;
    if (arrivals.length === 0) return { runs, newer: undefined, frontierMs };
    invariant(this.isApplied, 'a late run is judged before the newer changes are known');
    probe('late run proposed');
    const since = changes.since(
      origin,
      runs.map((_, at) => arrivals[at]),
    );
    return { runs, newer: { revision: state().revision, ...since }, frontierMs };
  }
}
