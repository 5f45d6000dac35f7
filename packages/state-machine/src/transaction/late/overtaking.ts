import {
  judgedState,
  type LogEntry,
  type MemberId,
  probe,
  type Revision,
  type Run,
  undoes,
} from '@lockstep/model';
import type {
  AppliedTransaction,
  CommandOutcome,
  StateEvent,
  StateReader,
} from '../../contract.ts';
import { type JudgedTransaction, LateJudge, type Newer } from './late-command.ts';
import { changedKeyOf } from './marks.ts';
import { protect } from './protection.ts';

/** Stands for more than one origin. */
const SEVERAL: MemberId = -1;

/** Whether a closed connection loses its later commands after this outcome. */
export const leavesHole = (outcome: CommandOutcome): boolean =>
  outcome.kind === 'void' &&
  (outcome.reason === 'empty' || (outcome.reason === 'overtaken' && !outcome.isReplaced));

/** Judges the late runs of one entry. See docs/internals/late-requests.md. */
export class Overtaking {
  /** For each run: what the leader has listed; undefined if it is not late. */
  readonly #listed: readonly (Newer | undefined)[];
  readonly #runs: NonNullable<LogEntry['newer']>['runs'];
  readonly #pipelines: readonly number[] | undefined;
  /** The closed connections that have lost a command in this entry. */
  readonly #broken = new Set<string>();
  /** The leader cannot list this entry's own changes. These have them, with their origins. */
  readonly #values = new Map<number, MemberId>();
  readonly #holds = new Map<number, MemberId>();
  /** The last late command, by its run and its place in that run. */
  readonly #last: { readonly run: number; readonly at: number };
  /** The running command, in the same terms. */
  #run = 0;
  #at = 0;
  #judge: LateJudge | undefined;

  constructor(
    { revision, keys, counts, runs, pipelines }: NonNullable<LogEntry['newer']>,
    afterExpiry: Revision,
    all: readonly Run[],
  ) {
    const last = counts.findLastIndex((count) => count !== 'not-late');
    this.#last = { run: last, at: (all[last]?.commands.length ?? 0) - 1 };
    const lists = new Map<number, ReadonlyMap<number, number>>();
    this.#runs = runs;
    this.#pipelines = pipelines;
    this.#listed = counts.map((count, run): Newer | undefined => {
      if (count === 'not-late') return undefined;
      const start = runs?.[run]?.start ?? 0;
      const positions = lists.get(start) ?? firstPositions(keys.slice(start));
      lists.set(start, positions);
      return {
        isEmpty: count === 0 && afterExpiry <= revision,
        isUnknown: count === 'all',
        has: (hash) => count === 'all' || (positions.get(hash) ?? count) < count,
        wasPassedOn: (record) =>
          record !== undefined &&
          record.modRevision > revision &&
          record.modRevision <= afterExpiry,
      };
    });
  }

  /** The methods below concern this command of this run. */
  moveTo(run: number, at: number): void {
    this.#run = run;
    this.#at = at;
  }

  /** Whether an earlier command of the run's closed connection was lost. */
  followsHole(origin: MemberId): boolean {
    const run = this.#run;
    const follows = this.#broken.has(`${origin} ${this.#pipelines?.[run]}`);
    if (follows) probe('command after a hole skipped in its entry');
    return follows;
  }

  ended(origin: MemberId, outcome: CommandOutcome): void {
    const run = this.#run;
    if (leavesHole(outcome) && this.#pipelines?.[run])
      this.#broken.add(`${origin} ${this.#pipelines[run]}`);
  }

  /** The command starts. The result is its `Transaction.late`. */
  begin(tx: JudgedTransaction): LateJudge | undefined {
    const run = this.#run;
    const [listed, judged, { origin }] = [this.#listed[run], this.#runs?.[run], tx];
    this.#judge = undefined;
    if (listed === undefined || judged === undefined) return undefined;
    const state = judgedState(judged);
    const isOthers = (changes: Map<number, MemberId>, hash: number): boolean =>
      (changes.get(hash) ?? origin) !== origin;
    // After a fault, the order of an origin's own commands does not show which arrived first.
    const isInEntry = (hash: number): boolean =>
      (state === 'departed-in-fault' ? this.#holds.has(hash) : isOthers(this.#holds, hash)) ||
      (undoes(state, 'replacesValue') && isOthers(this.#values, hash));
    const changes = [this.#holds, this.#values];
    const newer: Newer = {
      get isEmpty(): boolean {
        return listed.isEmpty && !changes.some((one) => [...one.keys()].some(isInEntry));
      },
      isUnknown: listed.isUnknown,
      has: (hash) => listed.has(hash) || isInEntry(hash),
      wasPassedOn: listed.wasPassedOn,
    };
    this.#judge = new LateJudge(tx, newer, state);
    return this.#judge;
  }

  /** Whether the command, which has caused these events, must be undone. */
  forbids(events: readonly StateEvent[]): boolean {
    const listed = this.#listed[this.#run];
    if (listed === undefined) return false;
    return this.#judge?.isForbidden ?? events.some((event) => changesNewerKey(event, listed));
  }

  /** The overwrites of the command that must be undone, if newer ones have replaced them all. */
  get replaced(): readonly number[] | undefined {
    return this.#judge?.replaced;
  }

  /** The command has written. Every member must report the same ones. */
  committed(state: StateReader, applied: AppliedTransaction): void {
    const [run, at] = [this.#run, this.#at];
    const hasDeparted = this.#runs?.[run]?.hasDeparted;
    // Only late commands read the changes, and noting those of a large MULTI delays renewals.
    const isRead = run < this.#last.run || (run === this.#last.run && at < this.#last.at);
    if (hasDeparted === undefined || !isRead) return;
    // From level 8, a caller that waits may be a doubted one's retry at the same member.
    const origin = this.#pipelines && !this.#listed[run] ? SEVERAL : applied.origin;
    const add = (changes: Map<number, MemberId>, hash: number): void =>
      void changes.set(hash, (changes.get(hash) ?? origin) === origin ? origin : SEVERAL);
    protect(state, applied, {
      value: (hash) => add(this.#values, hash),
      overwrite: (hash) => add(this.#values, hash),
      hold: (hash, isGrant) => {
        // A caller that has gone relies on no confirmation, but its release can serve a waiter.
        if (isGrant || !hasDeparted) add(this.#holds, hash);
      },
    });
  }
}

const firstPositions = (keys: readonly number[]): ReadonlyMap<number, number> =>
  new Map(keys.map((key, position) => [key, position] as const).reverse());

/** The strict rule, which is the only one at feature level 6. */
function changesNewerKey(event: StateEvent, newer: Newer): boolean {
  const key = changedKeyOf(event);
  if (key === undefined) return false;
  if (event.kind === 'clear') return !newer.isEmpty;
  if (event.kind !== 'change') return newer.has(key);
  return newer.wasPassedOn(event.previous) || newer.has(key) || newer.has(event.keyspace.id);
}
