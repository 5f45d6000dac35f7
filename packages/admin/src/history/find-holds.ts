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
} from '@lockstep/journal/internal';
import { keyBytes } from '@lockstep/replica';
import { undoneUntil } from '@lockstep/state-machine/internal';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import {
  FOREVER,
  hashesOf,
  isAskedHolder,
  isAskedLock,
  isInScope,
  type Question,
} from './question.ts';
import { clearedHash, clientOf, GRANT } from './records.ts';

export const SEARCH_MS = 4000;
/**
 * A hold that a flush, a restore or a gap ended has only its grant. So many further segments are
 * read for such grants.
 */
const LOOK_BACK_SEGMENTS = 64;
/** Bounds the memory for ends whose grant has not been reached. */
const UNPAIRED_MAX = 100_000;
export const UNFINISHED =
  'Holds from this time without a recorded end were not searched. Ask by name or token.';

/** The holds of one lock with one token. The newest ranks highest. */
export type Candidate = readonly [hash: number, token: number, rank: number];

export interface Found {
  readonly candidates: readonly Candidate[];
  /** No hold with a higher token had begun at the end of the time asked for. */
  readonly tokenMax: number;
  readonly unsearched: readonly Span[];
}

export async function findHolds(monitor: LockMonitor, question: Question): Promise<Found> {
  const scan = new HoldScan(monitor, question);
  return scan.result(await monitor.journal.scan(scan));
}

/** It reads backwards, so it meets a hold's end before its grant. */
class HoldScan {
  readonly deadlineMs = performance.now() + SEARCH_MS;
  readonly isOwnOnly: boolean;
  readonly #monitor: LockMonitor;
  readonly #question: Question;
  readonly #hashes: readonly number[] | undefined;
  readonly #holderBytes: string;
  readonly #found = new Map<number, Candidate>();
  /** Ends that match if their grant does. Those with a candidate also match without a grant. */
  readonly #pending = new Map<number, { token: number; candidate: Candidate | undefined }>();
  /** Ends that rule their hold out. */
  readonly #excluded = new Set<number>();
  readonly #flushed = new Set<number>();
  #tokenMax: number;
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
    this.#holderBytes = keyBytes(holder ?? '').split(/[\xfe\xff]/)[0]!;
    const later = journal
      .indexes()
      .find(({ bounds }) => bounds.lastPosition > 0 && bounds.firstAt > until);
    this.#tokenMax = later?.bounds.firstPosition ?? FOREVER;
    const hasGap = journal.gaps({ hashes: [], tenants: [] }).some((gap) => gap.until.at >= since);
    if (!lost && after === 0 && (hasGap || holder !== undefined)) this.#seekUnended();
  }

  readonly wants = (index: SegmentIndex): boolean => {
    const { since, after, token, lost } = this.#question;
    const { lastAt, lastPosition, lowestToken, hasLosses } = index.bounds;
    const isEarlier = lastAt < since || lastPosition <= after;
    const needsFlushes = lost || (!this.#seeksUnended && since + after > 0);
    if (!isEarlier && needsFlushes && index.mayHave(Topic.Kind, Kind.Cleared)) return true;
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
      this.#unfinished ??= { from, until, reason: UNFINISHED };
      this.#seeksUnended = false;
      this.#flushed.clear();
    }
    if (!isEarlier && hasLosses) return true;
    for (const one of this.#pending.values())
      if (!one.candidate && index.mayHaveToken(one.token)) return true;
    return false;
  };

  readonly visit = (cursor: Cursor): boolean => {
    const question = this.#question;
    const { kind, token } = cursor;
    if (kind === Kind.Cleared && !this.#isEarlier(cursor)) {
      this.#flushed.add(cursor.hash);
      this.#seekUnended();
    }
    if (kind < Kind.Granted) return true;
    if (cursor.at > question.until) this.#tokenMax = Math.min(this.#tokenMax, cursor.position);
    if (this.#hashes?.includes(cursor.hash) === false || (question.token ?? token) !== token)
      return true;
    if (cursor.isBridged || !isInScope(question, cursor)) return true;
    if (isEnd(kind)) this.#end(cursor);
    else this.#grant(cursor);
    return this.#found.size <= question.limit;
  };

  result(unsearched: readonly Span[]): Found {
    const candidates = [...this.#found.values()];
    for (const { candidate } of this.#pending.values()) {
      if (candidates.length > this.#question.limit) break;
      if (candidate && candidate[1] <= this.#tokenMax) candidates.push(candidate);
    }
    const unfinished = this.#unfinished ? [this.#unfinished] : [];
    return { candidates, tokenMax: this.#tokenMax, unsearched: [...unsearched, ...unfinished] };
  }

  #end(cursor: Cursor): void {
    const { until, lost, holder } = this.#question;
    const { holdId, hash, token } = cursor;
    if (token > this.#tokenMax) return;
    if (this.#isEarlier(cursor) || (lost && !isLoss(cursor.kind))) {
      if (this.#excluded.size < UNPAIRED_MAX) this.#excluded.add(holdId);
      return;
    }
    const matches = this.#matches(cursor);
    if (matches && cursor.at <= until) this.#add(cursor);
    else if ((matches || holder !== undefined) && this.#pending.size < UNPAIRED_MAX) {
      this.#pending.set(holdId, { token, candidate: matches ? [hash, token, token] : undefined });
    }
  }

  #grant(cursor: Cursor): void {
    const { holdId } = cursor;
    const [isPending, isExcluded] = [this.#pending.delete(holdId), this.#excluded.delete(holdId)];
    if (cursor.at > this.#question.until) return;
    const isInTime = isPending || (!isExcluded && this.#matchesWithoutEnd(cursor));
    if (isInTime && this.#matches(cursor)) this.#add(cursor);
  }

  #matchesWithoutEnd(cursor: Cursor): boolean {
    const { lost, after } = this.#question;
    if (!lost && (!this.#isEarlier(cursor) || (this.#seeksUnended && after === 0))) return true;
    if (after === 0 && this.#isUndone(cursor.position)) return true;
    return (
      this.#flushed.size > 0 &&
      this.#flushed.has(clearedHash(this.#monitor.keyspaceOf(cursor.read())))
    );
  }

  #matches(cursor: Cursor): boolean {
    const question = this.#question;
    if (!cursor.includes(this.#holderBytes || (question.protocol ?? ''))) return false;
    const record = cursor.read();
    if (!isAskedLock(question, record)) return false;
    if (isEnd(record.kind)) return isAskedHolder(question, record.owner);
    return isAskedHolder(
      question,
      record.owner,
      record.details[GRANT.identifier],
      clientOf(record),
    );
  }

  #add({ holdId, hash, token, position }: Cursor): void {
    if (!this.#found.has(holdId)) this.#found.set(holdId, [hash, token, position]);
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
