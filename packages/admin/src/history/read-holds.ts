// The second step of an answer: all that this member's journal has about some holds.

import { performance } from 'node:perf_hooks';
import {
  type Cursor,
  holdIdOf,
  isEnd,
  type JournalRecord,
  Kind,
  type SegmentIndex,
  type Span,
  Topic,
} from '@lockstep/journal';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import { type Candidate, candidateAt, idOf } from './candidates.ts';
import { SEARCH_MS } from './find-holds.ts';
import { addOlder } from './flushes.ts';
import { digestOf, FOREVER, hashesOf, isAskedLock, isInScope, type Question } from './question.ts';
import { END } from './records.ts';

/** An owner may rejoin a shared lock, so a candidate may have any number of records. */
const BYTES_MAX = 1024 * 1024;
const RECORDS_MAX = 5000;

export interface Wanted {
  readonly question: Question;
  readonly candidates: readonly Candidate[];
  /** Also reads the segments that have only flushes. */
  readonly withFlushes?: boolean;
}

export interface Read {
  /** Oldest first. */
  readonly records: readonly JournalRecord[];
  /** The last one has no end: it is what this member has not applied yet. */
  readonly gaps: readonly Span[];
}

export async function readHolds(
  monitor: LockMonitor,
  { question, candidates, withFlushes }: Wanted,
): Promise<Read> {
  const { journal } = monitor;
  const digest = digestOf(monitor, question.holder);
  const ids = new Set(candidates.map(([token, hash]) => holdIdOf(hash, token)));
  const parties = new Set(candidates.map(idOf));
  const hashes = new Set(candidates.map(([, hash]) => hash));
  const lowest = Math.min(...candidates.map(([token]) => token));
  /** Expired holds whose last renewal is still to be found, with their lock's hash. */
  const expired = new Map<number, number>();
  const records: JournalRecord[] = [];
  const cut: Span[] = [];
  let bytes = 0;

  function wants(index: SegmentIndex): boolean {
    if (index.bounds.lastPosition < lowest) return false;
    if (withFlushes && index.mayHave(Topic.Kind, Kind.Cleared)) return true;
    for (const hash of expired.values()) if (index.mayHave(Topic.Renewal, hash)) return true;
    return candidates.some(
      ([token, hash]) => index.mayHaveToken(token) && index.mayHave(Topic.Lock, hash),
    );
  }

  /** A hold that spans an upgrade or a new bridge has records with and without a `valueUse`. */
  const isParty = (cursor: Cursor): boolean =>
    cursor.valueUse !== undefined ||
    parties.has(idOf(candidateAt(cursor))) ||
    parties.has(idOf([cursor.token, cursor.hash, 0]));

  function visit(cursor: Cursor): boolean {
    const { kind, hash } = cursor;
    if (kind === Kind.Cleared && withFlushes) addOlder(records, cursor.read());
    if (kind <= Kind.Queued || cursor.isBridged) return true;
    const { holdId } = cursor;
    if (!ids.has(holdId) || !isInScope(question, cursor) || kind === Kind.Shortened) return true;
    const isWanted = kind === Kind.Extended ? expired.delete(holdId) : isParty(cursor);
    if (!isWanted) return true;
    let record = cursor.read();
    if (record.owner === digest) record = { ...record, owner: question.digest ?? digest };
    if (!isAskedLock(monitor, question, record)) return true;
    if (kind === Kind.Expired && !record.details[END.renewedAt]) expired.set(holdId, hash);
    else if (!isEnd(kind)) expired.delete(holdId);
    bytes += cursor.size;
    if (records.push(record) < RECORDS_MAX && bytes < BYTES_MAX) return true;
    const until = { revision: record.position, at: record.at };
    cut.push({ from: { revision: 0, at: 0 }, until, reason: 'large' });
    return false;
  }

  const isOwnOnly = question.tenant !== undefined;
  const behind = {
    from: journal.reached,
    until: { revision: FOREVER, at: FOREVER },
    reason: 'behind',
  };
  const deadlineMs = performance.now() + SEARCH_MS;
  const unsearched =
    ids.size === 0 ? [] : await journal.scan({ isOwnOnly, hashes, deadlineMs, wants, visit });
  const gaps = journal.gaps({
    isOwnOnly,
    hashes: hashesOf(question),
    tenants: question.tenant?.owners,
  });
  return { records: records.reverse(), gaps: [...gaps, ...unsearched, ...cut, behind] };
}
