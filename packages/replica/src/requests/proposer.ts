import {
  type Arrival,
  EntryKind,
  encodeEntry,
  type Incarnation,
  type Index,
  invariant,
  type LinkInfo,
  type LogEntry,
  type MemberId,
  NONE,
  probe,
  Queue,
  type RenewalGroup,
  type Run,
  type Sequence,
  type Term,
  withItem,
} from '@lockstep/model';
import type { ProposeResult } from '@lockstep/raft';
import type { Engine } from '../engine.ts';
import type { Batch, RunQueue } from './run-queue.ts';

/** What the leader knows of the commands of another member. */
interface Origin {
  readonly incarnation: Incarnation;
  readonly link: number;
  /** The sequences from `start` to before `expected` are gathered or in the log, in order. */
  start: Sequence;
  expected: Sequence;
  /** Its runs that were not yet seen applied: their entries, and their last sequences. */
  readonly proposed: Queue<{ readonly index: Index; readonly last: Sequence }>;
}

/** How far the leader has applied its log, and an origin's incarnation. */
export interface Applied {
  readonly index: Index;
  /** It may have arrived over another connection. */
  readonly sequence: Sequence;
}

export interface EntryTimes {
  readonly clusterMs: number;
  readonly wallMs: number;
}

/**
 * Batches the commands and renewals of all members into entries on the leader. Accepts an origin's
 * runs only from its newest connection and without gaps, so they enter the log in order. It leaves
 * out what it already has: origins resend when commits are slow, and copies would slow them more.
 */
export class Proposer {
  readonly #member: MemberId;
  readonly queue: RunQueue;
  readonly #unreachable: () => LogEntry['unreachable'];
  readonly #origins = new Map<MemberId, Origin>();
  #renewals: readonly RenewalGroup[] = NONE;
  #commands: readonly Uint8Array[] = NONE;
  #tick = false;
  #term: Term = 0;
  /** Size and time of the last entry that had members' commands. */
  readonly lastEntry = { commands: 0, madeMs: 0 };

  constructor(member: MemberId, queue: RunQueue, unreachable: () => LogEntry['unreachable']) {
    this.#member = member;
    this.queue = queue;
    this.#unreachable = unreachable;
  }

  /** Drops whatever was gathered in an earlier term. */
  enterTerm(term: Term): void {
    if (term === this.#term) return;
    this.#term = term;
    this.clear();
  }

  /** Nothing is lost by this: origins resend when they see the new leader. */
  clear(): void {
    this.#origins.clear();
    this.queue.clear();
    this.#renewals = NONE;
    this.#commands = NONE;
    this.#tick = false;
  }

  /**
   * Takes a forwarded run. Returns the expected sequence if there is a gap before the run, and 0 if
   * it was taken or is obsolete.
   */
  takeRun(link: LinkInfo, run: Run, applied: Applied, arrival?: Arrival, nowMs = 0): Sequence {
    const { origin, incarnation, first, commands } = run;
    if (origin !== link.member || first === 0) return 0;
    let known = this.#origins.get(origin);
    if (known !== undefined && (link.link < known.link || incarnation < known.incarnation)) {
      probe('run over a former link dropped');
      return 0;
    }
    if (known?.link !== link.link || known.incarnation !== incarnation) known = undefined;
    // The origin restarts after its last applied sequence: on each connection, and when its runs
    // were void. It may know that before the leader does. Apply voids repeats.
    if (known === undefined || first < known.start || hasVoidRun(known, applied)) {
      known = {
        incarnation,
        link: link.link,
        start: first,
        expected: first,
        proposed: new Queue(),
      };
      this.#origins.set(origin, known);
    }
    known.expected = Math.max(known.expected, applied.sequence + 1);
    if (first > known.expected) {
      probe('run with numbers missing before it');
      return known.expected;
    }
    const { expected } = known;
    const end = first + commands.length;
    if (end <= expected) return 0;
    known.expected = end;
    const rest =
      first === expected
        ? run
        : { ...run, first: expected, commands: commands.slice(expected - first) };
    this.queue.push(rest, arrival, nowMs, link.link);
    return 0;
  }

  takeRenewals(group: RenewalGroup): void {
    this.#renewals = withItem(this.#renewals, group);
  }

  /** A command that only a leader makes (hash check). */
  takeOwn(command: Uint8Array): void {
    this.#commands = withItem(this.#commands, command);
  }

  /** Requests an entry even if it is empty, so that due expiries run. */
  takeTick(): void {
    this.#tick = true;
  }

  /**
   * Proposes everything gathered. With `delaysRuns`, only renewals and the leader's commands get
   * through. Returns how many entries were made.
   */
  propose(engine: Engine, times: () => EntryTimes, delaysRuns: boolean, nowMs: number): number {
    for (let count = 0; ; count++) {
      const batch = delaysRuns ? undefined : this.queue.next(nowMs);
      const hasOther = this.#renewals.length > 0 || this.#commands.length > 0 || this.#tick;
      if (batch === undefined && !hasOther) return count;
      const entry = this.#build(times(), batch);
      if (this.proposeEntry(engine, entry) !== 'ok') return count;
      for (const { origin } of entry.runs) engine.awaitedBy?.(origin);
      for (const { origin } of entry.renewals) engine.awaitedBy?.(origin);
      this.#consume(batch, engine.lastIndex, nowMs);
    }
  }

  proposeEntry(engine: Engine, entry: LogEntry): ProposeResult {
    return engine.propose([encodeEntry(entry)]);
  }

  #build(times: EntryTimes, batch: Batch | undefined): LogEntry {
    const renewals = this.#renewals;
    let runs = batch?.runs.map(({ run }) => run) ?? NONE;
    let newer = batch?.newer;
    if (this.#commands.length > 0) {
      runs = [
        { origin: this.#member, incarnation: 0, first: 0, commands: this.#commands },
        ...runs,
      ];
      newer &&= {
        ...newer,
        counts: ['not-late', ...newer.counts],
        runs: newer.runs && [{ start: 0, hasDeparted: false }, ...newer.runs],
        pipelines: newer.pipelines && [0, ...newer.pipelines],
      };
    }
    invariant(!newer || newer.counts.length === runs.length, 'an entry judges only some runs');
    const { clusterMs: time, wallMs: wall } = times;
    const unreachable = this.#unreachable();
    return { kind: EntryKind.Commands, time, wall, renewals, runs, unreachable, newer };
  }

  #consume(batch: Batch | undefined, index: Index, nowMs: number): void {
    this.#renewals = NONE;
    this.#commands = NONE;
    this.#tick = false;
    if (batch === undefined) return;
    this.queue.proposed(batch, index);
    let commands = 0;
    for (const { run } of batch.runs) {
      commands += run.commands.length;
      const last = run.first + run.commands.length - 1;
      this.#origins.get(run.origin)?.proposed.push({ index, last });
    }
    this.lastEntry.commands = commands;
    this.lastEntry.madeMs = nowMs;
  }
}

/** Forgets the runs whose entries are applied. A snapshot can hide a void one from its origin. */
function hasVoidRun({ proposed }: Origin, { index, sequence }: Applied): boolean {
  while (proposed.length > 0 && proposed.first!.index <= index) {
    if (proposed.shift()!.last > sequence) return true;
  }
  return false;
}
