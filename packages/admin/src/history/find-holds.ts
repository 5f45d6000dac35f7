// The first step of an answer: which holds in this member's journal may match.

import { performance } from 'node:perf_hooks';
import {
  type Cursor,
  isEnd,
  isLoss,
  Kind,
  type SegmentIndex,
  type Span,
  Topic,
} from '@lockstep/journal';
import { keyBytes } from '@lockstep/replica';
import { undoneUntil } from '@lockstep/state-machine';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import {
  type Candidate,
  candidateAt,
  idOf,
  isBefore,
  newestFirst,
  rankedBy,
  rankOf,
} from './candidates.ts';
import { clearedHash } from './flushes.ts';
import {
  digestOf,
  FOREVER,
  hashesOf,
  isAskedHolder,
  isAskedLock,
  isInScope,
  type Question,
} from './question.ts';
import { clientOf } from './records.ts';

export const SEARCH_MS = 4000;
/**
 * A hold that a flush, a restore or a gap ended has only its grant. So many further segments are
 * read for such grants.
 */
const LOOK_BACK_SEGMENTS = 64;
/** Bounds the memory for ends whose grant has not been reached. */
const UNPAIRED_MAX = 100_000;

export interface Found {
  readonly candidates: readonly Candidate[];
  /** No hold with a higher token had begun at the end of the time asked for. */
  readonly tokenMax: number;
  readonly unsearched: readonly Span[];
}

export async function findHolds(monitor: LockMonitor, question: Question): Promise<Found> {
  const { journal } = monitor;
  const search = async (): Promise<Found> => {
    const scan = new HoldScan(monitor, { ...question, digest: digestOf(monitor, question.holder) });
    return scan.result(await journal.scan(scan));
  };
  const known = journal.unreadable;
  const found = await search();
  // A file that turned out to be damaged may have had the ends of earlier grants.
  return journal.unreadable > known ? search() : found;
}

/** It reads backwards, so it meets a hold's end before its grant. */
class HoldScan {
  readonly deadlineMs = performance.now() + SEARCH_MS;
  readonly isOwnOnly: boolean;
  readonly hashes: ReadonlySet<number> | undefined;
  readonly #monitor: LockMonitor;
  readonly #question: Question;
  readonly #hashes: readonly number[] | undefined;
  readonly #holderBytes: string;
  readonly #found = new Map<number, Candidate>();
  /** Ends that match if their grant does. `matches`: it needs no grant to show its holder. */
  readonly #pending = new Map<number, { candidate: Candidate; matches: boolean }>();
  /** Ends that rule their hold out. */
  readonly #excluded = new Set<number>();
  readonly #flushed = new Set<number>();
  /** From this position on, the finished segments have only records that are too late. */
  readonly #tooLate: number;
  #tokenMax = FOREVER;
  /** The newest position that is not too late. A leader's clock may have been ahead before it. */
  #newestInTime = 0;
  /** Enough holds with at least this rank have been found. */
  #rankMin = 0;
  #lookBack = 0;
  /** Whether every end has been seen since grants without one became possible. */
  #seeksUnended = false;
  #unfinished: Span | undefined;

  constructor(monitor: LockMonitor, question: Question) {
    const { since, until, after, lost, holder, tenant } = question;
    const { journal } = monitor;
    this.isOwnOnly = tenant !== undefined;
    this.#monitor = monitor;
    this.#question = question;
    this.#hashes = hashesOf(question);
    this.hashes = this.#hashes && new Set(this.#hashes);
    this.#holderBytes = keyBytes(holder ?? '').split(/[\xfe\xff]/)[0]!;
    const indexes = journal.indexes().filter(({ bounds }) => bounds.lastPosition > 0);
    const later = indexes[indexes.findLastIndex(({ bounds }) => bounds.firstAt <= until) + 1];
    this.#tooLate = later?.bounds.firstPosition ?? FOREVER;
    const hasGap = journal
      .gaps({ hashes: this.#hashes, tenants: tenant?.owners })
      .some((gap) => gap.until.at >= since);
    if (!lost && after === 0 && (hasGap || holder !== undefined)) this.#seekUnended();
  }

  readonly wants = (index: SegmentIndex): boolean => {
    const { since, after, before, token, lost } = this.#question;
    const { lastAt, lastPosition, lowestToken, hasLosses } = index.bounds;
    if (this.#newestInTime === 0) this.#tokenMax = Math.min(this.#tokenMax, this.#tooLate);
    const isEarlier = lastAt < since || lastPosition <= after;
    if (lastPosition < this.#rankMin) return this.#mayHavePending(index);
    const needsFlushes = lost || (!this.#seeksUnended && since + after > 0);
    if (!isEarlier && needsFlushes && index.mayHave(Topic.Kind, Kind.Cleared)) return true;
    if (before !== undefined && lowestToken > rankOf(before)) return false;
    if (lowestToken > this.#tokenMax || (token !== undefined && !index.mayHaveToken(token)))
      return false;
    if (this.#hashes?.some((hash) => index.mayHave(Topic.Lock, hash)) === false) return false;
    if (!isEarlier && (!lost || this.#isUndone(lastPosition))) return true;
    if (this.#seeksUnended && this.#lookBack-- > 0) return true;
    if (this.#seeksUnended) {
      const [from, until] = [
        { revision: 0, at: 0 },
        { revision: lastPosition, at: lastAt },
      ];
      this.#unfinished ??= { from, until, reason: 'unended' };
      this.#seeksUnended = false;
      this.#flushed.clear();
    }
    if (!isEarlier && hasLosses) return true;
    return this.#mayHavePending(index);
  };

  #mayHavePending(index: SegmentIndex): boolean {
    for (const { candidate } of this.#pending.values())
      if (rankOf(candidate) >= this.#rankMin && index.mayHaveToken(candidate[0])) return true;
    return false;
  }

  readonly visit = (cursor: Cursor): boolean => {
    const question = this.#question;
    const { kind, token } = cursor;
    if (kind === Kind.Cleared && !this.#isEarlier(cursor)) {
      this.#flushed.add(cursor.hash);
      this.#seekUnended();
    }
    if (kind < Kind.Granted) return true;
    if (cursor.at > question.until) this.#tokenMax = Math.min(this.#tokenMax, cursor.position);
    else this.#newestInTime ||= cursor.position;
    this.#tokenMax = Math.max(this.#tokenMax, this.#newestInTime);
    if ((question.token ?? token) !== token) return true;
    if (cursor.isBridged || !isInScope(question, cursor)) return true;
    // A rank is never above the revision of its record.
    if (cursor.position < this.#rankMin && this.#pending.size === 0) return false;
    if (question.before !== undefined && token > rankOf(question.before)) return true;
    const candidate = rankedBy(question, candidateAt(cursor), cursor);
    if (isEnd(kind)) this.#end(cursor, candidate);
    else this.#grant(cursor, candidate);
    return true;
  };

  result(unsearched: readonly Span[]): Found {
    for (const { candidate, matches } of this.#pending.values()) {
      if (matches && candidate[0] <= this.#tokenMax) this.#add(candidate);
    }
    const candidates = [...this.#found.values()];
    const unfinished = this.#unfinished ? [this.#unfinished] : [];
    return { candidates, tokenMax: this.#tokenMax, unsearched: [...unsearched, ...unfinished] };
  }

  #end(cursor: Cursor, candidate: Candidate): void {
    const { until, lost, holder, before, rankedUntil = FOREVER } = this.#question;
    const { token } = cursor;
    if (token > this.#tokenMax) return;
    const isShown = !isBefore(candidate, before);
    if (isShown || this.#isEarlier(cursor) || (lost && !isLoss(cursor.kind))) {
      if (this.#excluded.size < UNPAIRED_MAX) this.#excluded.add(idOf(candidate));
      return;
    }
    const isRanked = Math.floor(cursor.position) <= rankedUntil;
    if (isRanked && rankOf(candidate) < this.#rankMin) return;
    const matches = this.#matches(cursor);
    if (matches && isRanked && cursor.at <= until) this.#add(candidate);
    else if (!matches && holder === undefined) return;
    else if (this.#pending.size >= UNPAIRED_MAX) this.#add(candidate);
    else this.#pending.set(idOf(candidate), { candidate, matches });
  }

  #grant(cursor: Cursor, candidate: Candidate): void {
    const id = idOf(candidate);
    const end = this.#pending.get(id);
    const [isPending, isExcluded] = [this.#pending.delete(id), this.#excluded.delete(id)];
    if (cursor.at > this.#question.until) return;
    const isInTime = isPending || (!isExcluded && this.#matchesWithoutEnd(cursor));
    const ranked = end?.candidate[3] === undefined ? candidate : end.candidate;
    if (!isInTime || rankOf(ranked) < this.#rankMin) return;
    if (end?.matches || this.#matches(cursor)) this.#add(ranked);
  }

  #matchesWithoutEnd(cursor: Cursor): boolean {
    const { lost, after } = this.#question;
    if (!lost && (!this.#isEarlier(cursor) || (this.#seeksUnended && after === 0))) return true;
    if (after === 0 && this.#isUndone(cursor.position)) return true;
    return (
      this.#flushed.size > 0 &&
      this.#flushed.has(clearedHash(this.#monitor.places.keyspaceOf(cursor.read())))
    );
  }

  #matches(cursor: Cursor): boolean {
    const question = this.#question;
    const { digest, protocol = '' } = question;
    const hasDigest = digest && cursor.valueUse === 'unknown' && cursor.includes(digest);
    if (!hasDigest && !cursor.includes(this.#holderBytes || protocol)) return false;
    const record = cursor.read();
    if (!isAskedLock(this.#monitor, question, record)) return false;
    if (isEnd(record.kind)) return isAskedHolder(question, record);
    return isAskedHolder(question, record, clientOf(record));
  }

  /** Keeps the highest ranks: one more than the limit, to show that there are more. */
  #add(candidate: Candidate): void {
    const { limit, before } = this.#question;
    const known = this.#found.get(idOf(candidate));
    if (rankOf(candidate) < (known ? rankOf(known) : this.#rankMin)) return;
    if (!isBefore(candidate, before)) return;
    if (this.#found.set(idOf(candidate), candidate).size <= 1.1 * limit + 1) return;
    const sorted = [...this.#found.values()].sort(newestFirst);
    for (const one of sorted.slice(limit + 1)) this.#found.delete(idOf(one));
    this.#rankMin = rankOf(sorted[limit]!);
  }

  #isEarlier({ at, position }: Cursor): boolean {
    return at < this.#question.since || position <= this.#question.after;
  }

  #isUndone(position: number): boolean {
    return undoneUntil(this.#monitor.replica.state, position) !== undefined;
  }

  #seekUnended(): void {
    this.#seeksUnended = true;
    this.#lookBack = LOOK_BACK_SEGMENTS;
  }
}
