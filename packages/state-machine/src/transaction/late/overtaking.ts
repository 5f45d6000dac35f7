import type { LogEntry, Revision } from '@lockstep/model';
import type { StateEvent } from '../../contract.ts';
import { type JudgedTransaction, LateJudge, type Newer } from './late-command.ts';
import { changedKeyOf } from './marks.ts';

/** Judges the late runs of one entry. See docs/internals/late-requests.md. */
export class Overtaking {
  /** For each run; undefined if it is not late. */
  readonly #newer: readonly (Newer | undefined)[];
  readonly #departed: readonly boolean[] | undefined;
  #judge: LateJudge | undefined;

  constructor(
    { revision, keys, counts, departed }: NonNullable<LogEntry['newer']>,
    afterExpiry: Revision,
  ) {
    const positions = new Map(keys.map((key, position) => [key, position]));
    this.#departed = departed;
    this.#newer = counts.map((count): Newer | undefined =>
      count === 'not-late'
        ? undefined
        : {
            isEmpty: count === 0 && afterExpiry <= revision,
            has: (hash) => count === 'all' || (positions.get(hash) ?? count) < count,
            wasPassedOn: (record) =>
              record !== undefined &&
              record.modRevision > revision &&
              record.modRevision <= afterExpiry,
          },
    );
  }

  /** A command of that run starts. The result is its `Transaction.late`. */
  begin(run: number, tx: JudgedTransaction): LateJudge | undefined {
    const newer = this.#newer[run];
    this.#judge = newer && this.#departed && new LateJudge(tx, newer, this.#departed[run]!);
    return this.#judge;
  }

  /** Whether that command, which has caused these events, must be undone. */
  forbids(run: number, events: readonly StateEvent[]): boolean {
    const newer = this.#newer[run];
    if (newer === undefined) return false;
    return this.#judge?.isForbidden ?? events.some((event) => changesNewerKey(event, newer));
  }
}

/** The strict rule, which is the only one at feature level 6. */
function changesNewerKey(event: StateEvent, newer: Newer): boolean {
  const key = changedKeyOf(event);
  if (key === undefined) return false;
  if (event.kind === 'clear') return !newer.isEmpty;
  if (event.kind !== 'change') return newer.has(key);
  return newer.wasPassedOn(event.previous) || newer.has(key) || newer.has(event.keyspace.id);
}
