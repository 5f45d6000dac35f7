// The changes that match a question, in this member's journal.
import {
  type Cursor,
  hashOf,
  type JournalRecord,
  Kind,
  type SegmentIndex,
  type Span,
  storedName,
  Topic,
} from '@lockstep/journal';
import type { ByteString } from '@lockstep/model';
import type { KeyStore } from '@lockstep/replica';
import { isUnder } from '@lockstep/state-machine';
import { SEARCH_MS } from '../../history/find-holds.ts';
import { hasGapBetween } from '../../history/flushes.ts';
import { FOREVER } from '../../history/question.ts';
import type { LockMonitor } from '../../locks/lock-monitor.ts';
import {
  type ChangeQuestion,
  newestFirst,
  PAGE_BYTES_MAX,
  type Place,
  type Scope,
} from '../question.ts';
import { TenantFilter } from '../tenant-filter.ts';
import { ALL_KEYS, CHANGE } from './format.ts';

export const placeOf = ({ position, ms }: Pick<JournalRecord, 'position' | 'ms'>): Place => [
  position,
  ms,
];

export interface FoundChange extends JournalRecord {
  /** In base64. */
  readonly sides: string;
}

export interface FoundChanges {
  /** Newest first. */
  readonly changes: readonly FoundChange[];
  /** Older changes match too. */
  readonly more: boolean;
  readonly gaps: readonly Span[];
}

export async function readChanges(
  monitor: LockMonitor,
  question: ChangeQuestion,
): Promise<FoundChanges> {
  const { journal } = monitor;
  monitor.recorder.advance();
  const behind = {
    from: journal.reached,
    until: { revision: FOREVER, at: FOREVER },
    reason: 'behind',
  };
  const scan = new ChangeScan(monitor, question);
  const unsearched = await journal.scan(scan);
  if (!scan.more) scan.endTransaction();
  const removed = journal.removedChanges();
  const uncovered = journal.uncovered();
  const gaps = [
    ...uncovered,
    ...removed.filter(({ prefixes }) => prefixes.some((one) => overlaps(question, one))),
    // Thinning leaves parts of transactions too, but it says which keys it has removed.
    ...scan.partial.filter(
      ({ from, until }) =>
        !hasGapBetween(removed, from.revision, until.revision) ||
        uncovered.some((one) => one.until.revision === from.revision),
    ),
    ...scan.gaps,
    ...scan.filter.gaps,
    // Another search may have read the file since.
    ...scan.unread.filter(
      ({ from, until }) => !hasGapBetween(uncovered, from.revision, until.revision),
    ),
    ...unsearched,
    behind,
  ];
  return { changes: scan.changes, more: scan.more, gaps };
}

const overlaps = ({ name, isPrefix }: Scope, prefix: ByteString): boolean =>
  name.startsWith(prefix) || (isPrefix && prefix.startsWith(name));

const spanAt = ({ position, at }: Pick<JournalRecord, 'position' | 'at'>): Span => ({
  from: { revision: position - 1, at },
  until: { revision: position, at },
  reason: 'lost',
});

class ChangeScan {
  readonly ofChanges = true;
  readonly isOwnOnly = true;
  readonly deadlineMs = performance.now() + SEARCH_MS;
  readonly changes: FoundChange[] = [];
  readonly gaps: Span[] = [];
  /** Transactions that began in a file that is gone. */
  readonly partial: Span[] = [];
  readonly unread: Span[] = [];
  more = false;
  readonly filter: TenantFilter;
  readonly #store: KeyStore;
  readonly #question: ChangeQuestion;
  readonly #hashes: readonly number[] | undefined;
  /** A replay of the log, or a merge during the search, can repeat records. */
  #last: Place = [FOREVER, 0];
  #transaction = { position: 0, at: 0, unseen: 0 };
  /** The change whose parts come next. */
  #open: { readonly head: JournalRecord; sides: ByteString } | undefined;
  #bytes = 0;

  constructor(monitor: LockMonitor, question: ChangeQuestion) {
    this.#store = monitor.changes.stores.find((one) => one.name === question.protocol)!;
    this.filter = new TenantFilter(monitor.replica.state, this.#store, question.tenant);
    this.#question = question;
    this.#hashes = question.isPrefix
      ? undefined
      : [storedName(question.name), ALL_KEYS].map(hashOf);
  }

  readonly wants = (index: SegmentIndex): boolean => {
    const { after, since, before, isThorough } = this.#question;
    const { changes } = index.bounds;
    if (changes === undefined || changes.lastAt < since) return false;
    if (changes.lastPosition <= after || changes.firstPosition > before[0]) return false;
    return isThorough || (this.#hashes?.some((hash) => index.mayHave(Topic.Change, hash)) ?? true);
  };

  readonly visit = (cursor: Cursor): boolean => {
    const { after, since, before, limit } = this.#question;
    const { position, at, token } = cursor;
    if (position <= after) return false;
    if (position > before[0] || at < since) return true;
    const place = placeOf(cursor);
    const order = newestFirst(place, this.#last);
    if (cursor.kind === Kind.ChangePart) {
      if (order === 0 && token === this.#open?.sides.length)
        this.#open.sides += cursor.read().details.join('');
      return true;
    }
    if (order <= 0) return true;
    this.#last = place;
    this.#endChange();
    if (position !== this.#transaction.position) {
      this.endTransaction();
      this.#transaction = { position, at, unseen: token };
    }
    this.#transaction.unseen--;
    if (newestFirst(place, before) <= 0 || this.#hashes?.includes(cursor.hash) === false)
      return true;
    const head = cursor.read();
    if (!this.#matches(head)) return true;
    this.more = this.changes.length >= limit || this.#bytes >= PAGE_BYTES_MAX;
    if (!this.more) this.#open = { head, sides: head.details[CHANGE.sides] ?? '' };
    return !this.more;
  };

  unreadable(covered: readonly Span[]): void {
    for (const span of covered) this.unread.push({ ...span, reason: 'lost' });
  }

  endTransaction(): void {
    this.#endChange();
    if (this.#question.isThorough && this.#transaction.unseen > 0)
      this.partial.push(spanAt(this.#transaction));
  }

  #endChange(): void {
    if (this.#open === undefined) return;
    const { head, sides } = this.#open;
    this.#open = undefined;
    if (sides.length !== Number(head.details[CHANGE.length])) this.gaps.push(spanAt(head));
    else {
      this.changes.push({
        ...head,
        details: head.details.slice(0, CHANGE.sides),
        sides: btoa(sides),
      });
      this.#bytes += head.key.length + sides.length;
    }
  }

  #matches(record: JournalRecord): boolean {
    const { protocol, name, isPrefix } = this.#question;
    const { key, position: revision, at, tenant } = record;
    const isBulk = key === ALL_KEYS;
    let isAsked = isPrefix ? isUnder(this.#store.keyspace, name, key) : key === storedName(name);
    if (isBulk) isAsked = overlaps(this.#question, record.details[CHANGE.sides] ?? '');
    if (record.protocol !== protocol || !isAsked) return false;
    return this.filter.shows({ kind: isBulk ? 'bulk' : 'change', key, revision, at, tenant });
  }
}
