import { setImmediate } from 'node:timers/promises';
import type { Clock, Index, Term, WallTimeMs } from '@lockstep/model';
import {
  backgroundSink,
  type FollowedLog,
  type LogFollower,
  type MemberReplica,
} from '@lockstep/replica';
import type { AnyKeyspace } from '@lockstep/state-machine';
import { digestOf, type StoredEntry, type Summary } from '../format/index.ts';
import { Deletions } from './deletions.ts';
import type { Point } from './progress.ts';

/** The state after an entry. It is known only during apply, so a piece can end only at a cut. */
export type Cut = Pick<Summary, 'last' | 'term' | 'time' | 'wall' | 'revision' | 'digest'>;

const PAGE_BYTES = 256 * 1024;
const PIECE_BYTES = 8 * 1024 * 1024;
/** More than a member's log holds. */
const CUTS_MAX = 100;
const CHANGE_STEP_MS = 500;
const CHANGES_MAX = 1000;
const TERMS_MAX = 100;
/** A backup that works stores every change within this time. */
const PROMISED_MS = 10_000;

/** The entries that are not stored yet. They stay in the member's log; this adds what apply saw. */
export class LogTail implements LogFollower {
  keepFrom: Index = 0;
  readonly deletions: Deletions = new Deletions();
  readonly close: () => void;
  readonly #replica: MemberReplica;
  readonly #log: FollowedLog;
  readonly #readers: (() => void)[] = [];
  readonly #clock: Clock;
  #cuts: Cut[] = [];
  /** Entries up to `last` changed data, none before `sinceMs`. Lease renewals are no change. */
  #changes: { readonly sinceMs: number; readonly wall: WallTimeMs; last: Index }[] = [];
  /** The state that this member loaded. It does not know when the changes up to there were made. */
  #loaded = { last: 0, revision: 0 };
  #terms: { readonly first: Index; readonly term: Term }[] = [];
  #stored: Point | undefined;
  /** When `#wall` was first seen. */
  #seen = { wall: 0, atMs: 0 };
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
      this.#loaded = { last: replica.state.appliedIndex, revision: replica.state.revision };
      this.#terms = [];
      this.applied(0, true);
    };
    begin();
    this.close = replica.subscribe(
      backgroundSink({
        transaction: (one) =>
          this.deletions.note(one, replica.state.appliedIndex + 1, this.#revision),
        skipped: begin,
      }),
    );
  }

  applied(entryBytes: number, hasCommands: boolean): void {
    const { revision, time, wall, appliedIndex, appliedTerm: term } = this.#replica.state;
    if (hasCommands || revision !== this.#revision) this.#changed(appliedIndex, wall);
    if (term !== this.#terms.at(-1)?.term) {
      this.#terms = [...this.#terms.slice(-TERMS_MAX), { first: appliedIndex, term }];
    }
    this.#revision = revision;
    this.#time = time;
    this.#wall = wall;
    this.#bytes += entryBytes;
    if (this.#bytes < PIECE_BYTES) return;
    this.#bytes = 0;
    if (this.#cuts.push(this.cut()) > CUTS_MAX) this.#cuts.shift();
  }

  #changed(last: Index, wall: WallTimeMs): void {
    const nowMs = this.#clock.monotonicMs();
    const newest = this.#changes.at(-1);
    const isFull = this.#changes.length >= CHANGES_MAX;
    const stepMs = newest ? Math.max(nowMs - newest.sinceMs, wall - newest.wall) : 0;
    if (newest && (isFull || stepMs < CHANGE_STEP_MS)) newest.last = last;
    else this.#changes.push({ sinceMs: nowMs, wall, last });
  }

  cut(): Cut {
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

  /** Also for an entry that the log has dropped, if this process applied it. */
  termAt(index: Index): Term | undefined {
    return this.#terms.findLast(({ first }) => first <= index)?.term;
  }

  async *pages(first: Index, last: Index): AsyncGenerator<readonly StoredEntry[], void> {
    for (let next = first; next <= last;) {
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
    return this.#cuts[0] ?? this.cut();
  }

  get hasWholePiece(): boolean {
    return this.#cuts.length > 0;
  }

  /** The age of the oldest change that is not stored. Undefined if there is none. */
  get behindMs(): number | undefined {
    const oldest = this.#changes[0];
    if (oldest === undefined) return undefined;
    const nowMs = this.#clock.monotonicMs();
    const appliedMs = nowMs - oldest.sinceMs;
    const [stored, loaded] = [this.#stored, this.#loaded];
    if (stored === undefined) return appliedMs;
    // After a restart, changes are older than their apply. The log's own wall time tells how old.
    const lacksLoaded =
      stored.last < loaded.last && (stored.revision < loaded.revision || appliedMs > PROMISED_MS);
    const isLoaded = oldest.last <= loaded.last;
    if (isLoaded && !lacksLoaded) return appliedMs;
    const wall = Math.max(this.#wall, this.#seen.wall + nowMs - this.#seen.atMs);
    return Math.max(appliedMs, wall - (lacksLoaded ? stored.wallMax : oldest.wall));
  }

  /** The archive reaches `end`. That entry is kept too: `survey` compares it. */
  stored(end: Point | undefined): void {
    const [last, before] = [end?.last ?? 0, this.#stored];
    const nowMs = this.#clock.monotonicMs();
    if (this.#seen.wall !== this.#wall) this.#seen = { wall: this.#wall, atMs: nowMs };
    if (before !== undefined && last < before.last) {
      this.#changes.unshift({ sinceMs: nowMs, wall: end?.wallMax ?? 0, last: before.last });
    }
    this.#stored = end;
    this.keepFrom = last;
    this.#cuts = this.#cuts.filter((cut) => cut.last > last);
    this.#changes = this.#changes.filter((change) => change.last > last);
  }
}
