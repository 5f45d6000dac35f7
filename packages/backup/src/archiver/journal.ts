import { setImmediate } from 'node:timers/promises';
import type { Clock, Index } from '@lockstep/model';
import type { FollowedLog, LogFollower, MemberReplica } from '@lockstep/replica';
import type { AnyKeyspace } from '@lockstep/state-machine';
import { digestOf, type StoredEntry, type Summary } from '../format/index.ts';
import { Deletions } from './deletions.ts';

/** The state after an entry. It is known only during apply, so a piece can end only at a cut. */
export type Cut = Pick<Summary, 'last' | 'term' | 'time' | 'wall' | 'revision' | 'digest'>;

const PAGE_BYTES = 256 * 1024;
const PIECE_BYTES = 8 * 1024 * 1024;
/** More than a member's log holds. */
const CUTS_MAX = 100;
const CHANGE_STEP_MS = 500;
const CHANGES_MAX = 1000;

/** The entries that are not stored yet. They stay in the member's log; this adds what apply saw. */
export class Journal implements LogFollower {
  keepFrom: Index = 0;
  readonly deletions: Deletions = new Deletions();
  readonly close: () => void;
  readonly #replica: MemberReplica;
  readonly #log: FollowedLog;
  readonly #readers: (() => void)[] = [];
  readonly #clock: Clock;
  #cuts: Cut[] = [];
  /** Entries up to `last` changed data, none before `sinceMs`. Lease renewals are no change. */
  #changes: { readonly sinceMs: number; last: Index }[] = [];
  #bytes = 0;
  /** As after the last whole entry. The state's own values move on within the next one. */
  #revision = 0;
  #time = 0;
  #wall = 0;

  constructor(replica: MemberReplica, clock: Clock, keyspaces: readonly AnyKeyspace[]) {
    this.#replica = replica;
    this.#clock = clock;
    this.#log = replica.followLog(this);
    const begin = (): void => {
      this.deletions.count(replica.state, keyspaces);
      this.applied(0, true);
    };
    begin();
    this.close = replica.subscribe({
      idle: true,
      transaction: (one) =>
        this.deletions.note(one, replica.state.appliedIndex + 1, this.#revision),
      skipped: begin,
    });
  }

  applied(entryBytes: number, hasCommands: boolean): void {
    const { revision, time, wall, appliedIndex } = this.#replica.state;
    if (hasCommands || revision !== this.#revision) this.#changed(appliedIndex);
    this.#revision = revision;
    this.#time = time;
    this.#wall = wall;
    this.#bytes += entryBytes;
    if (this.#bytes < PIECE_BYTES) return;
    this.#bytes = 0;
    if (this.#cuts.push(this.#cut()) > CUTS_MAX) this.#cuts.shift();
  }

  #changed(last: Index): void {
    const nowMs = this.#clock.monotonicMs();
    const newest = this.#changes.at(-1);
    const isFull = this.#changes.length >= CHANGES_MAX;
    if (newest && (isFull || nowMs - newest.sinceMs < CHANGE_STEP_MS)) newest.last = last;
    else this.#changes.push({ sinceMs: nowMs, last });
  }

  #cut(): Cut {
    const { state } = this.#replica;
    const { appliedIndex: last, appliedTerm: term } = state;
    const digest = digestOf(state.stateHash());
    return { last, term, time: this.#time, wall: this.#wall, revision: this.#revision, digest };
  }

  available(): void {
    for (const resume of this.#readers.splice(0)) resume();
  }

  has(index: Index): boolean {
    return this.#log.firstIndex() <= index;
  }

  async *pages(first: Index, last: Index): AsyncGenerator<readonly StoredEntry[], void> {
    for (let next = first; next <= last; ) {
      const page = this.#log.entries(next, last + 1, PAGE_BYTES);
      if (page === 'compacted') throw new Error(`the log no longer has entry ${next}`);
      if (page === 'pending') await new Promise<void>((resume) => this.#readers.push(resume));
      else {
        next += page.length;
        yield page;
        // Clients are served between pages.
        await setImmediate();
      }
    }
  }

  /** Where the next piece ends. */
  nextCut(): Cut {
    return this.#cuts[0] ?? this.#cut();
  }

  get hasWholePiece(): boolean {
    return this.#cuts.length > 0;
  }

  /** The age of the oldest change that is not stored. Undefined if there is none. */
  get behindMs(): number | undefined {
    const oldest = this.#changes[0];
    return oldest && this.#clock.monotonicMs() - oldest.sinceMs;
  }

  /** The archive reaches `last`. That entry is kept too: `survey` compares it. */
  stored(last: Index): void {
    this.keepFrom = last;
    this.#cuts = this.#cuts.filter((cut) => cut.last > last);
    this.#changes = this.#changes.filter((change) => change.last > last);
  }
}
