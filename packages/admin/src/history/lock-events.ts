// The newest events of one lock in this member's journal, for `/api/lock` and for `LOCK HISTORY`.

import { performance } from 'node:perf_hooks';
import {
  type Cursor,
  hashOf,
  isEnd,
  type JournalRecord,
  Kind,
  type SegmentIndex,
  type Span,
  storedName,
  Topic,
} from '@lockstep/journal';
import type { ByteString } from '@lockstep/model';
import type { LockJournal, RecordedLockEvent } from '@lockstep/replica';
import type { LockDetail } from '../api.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import { lockReaderOf } from '../locks/lock-reader.ts';
import { type LockSource, ownerText } from '../locks/lock-source.ts';
import type { ApiCall } from '../route.ts';
import { historyStart } from '../tenants/tenant-scope.ts';
import { addOlder, clearedHash, withFlushedEnds } from './flushes.ts';
import { reasonText } from './gap-reasons.ts';
import { presentHolders } from './holds.ts';
import { partyIdOf, recordIdOf, withOneOwner } from './record-ids.ts';
import { clientOf, endingOf, GRANT } from './records.ts';
import { identifierFor } from './restricted.ts';
import { durationOf } from './wall-times.ts';

const EVENTS_MAX = 100;
const SEARCH_MS = 2000;

type Filter = (
  record: Pick<JournalRecord, 'kind' | 'token' | 'tenant' | 'position' | 'isBridged'>,
) => boolean;

/** Collects records, newest first. Of renewals in a row it keeps the last. */
class EventScan {
  deadlineMs = 0;
  readonly isOwnOnly = true;
  readonly hashes: ReadonlySet<number>;
  readonly records: JournalRecord[] = [];
  /** What the search did not reach in its time. */
  unsearched: Span[] = [];
  readonly #monitor: LockMonitor;
  readonly #protocol: string;
  readonly #key: ByteString;
  readonly #keyspace: number | undefined;
  readonly #hashes: readonly [lock: number, cleared: number];
  readonly #accepts: Filter;
  readonly #limit: number;
  readonly #withRenewals: boolean;
  readonly #holders: () => JournalRecord[];
  readonly #seen = new Set<string>();

  constructor(
    monitor: LockMonitor,
    source: LockSource,
    key: ByteString,
    limit: number,
    withRenewals: boolean,
    accepts: Filter,
  ) {
    this.#monitor = monitor;
    this.#protocol = source.protocol;
    this.#key = storedName(key);
    this.#keyspace = source.inspector.placeOf?.(key).keyspace;
    this.#hashes = [hashOf(this.#key), clearedHash(this.#keyspace)];
    this.hashes = new Set(this.#hashes);
    this.#accepts = accepts;
    this.#holders = () => presentHolders(monitor, source, key);
    this.#limit = limit;
    this.#withRenewals = withRenewals;
  }

  readonly wants = (index: SegmentIndex): boolean =>
    this.#hashes.some((hash) => index.mayHave(Topic.Lock, hash)) ||
    (this.#wantsKind(Kind.Extended) && index.mayHave(Topic.Renewal, this.#hashes[0]));

  readonly visit = (cursor: Cursor): boolean => {
    const { hash, kind } = cursor;
    if (hash !== this.#hashes[kind === Kind.Cleared ? 1 : 0] || !this.#wantsKind(kind)) return true;
    return kind === Kind.Cleared || this.#accepts(cursor) ? this.add(cursor.read()) : true;
  };

  /** Waits in the line of `tenant`. Its time limit begins with its turn. */
  run(tenant: number | undefined, isCancelled: () => boolean): Promise<unknown> {
    return this.#monitor.searches.runAs(tenant, async () => {
      this.deadlineMs = performance.now() + SEARCH_MS;
      if (!isCancelled()) this.unsearched = await this.#monitor.journal.scan(this);
    });
  }

  /** Returns whether there is room for more. */
  add(record: JournalRecord): boolean {
    const { kind, key, protocol } = record;
    if (kind === Kind.Cleared) addOlder(this.records, record);
    else if (key === this.#key && protocol === this.#protocol && this.#wantsKind(kind)) {
      const id = recordIdOf(record);
      if (!this.#seen.has(id) && this.#accepts(record)) this.records.push(record);
      this.#seen.add(id);
    }
    return this.#seen.size < this.#limit;
  }

  /** Oldest first. */
  events(): JournalRecord[] {
    const gaps = this.#monitor.journal.gaps({ hashes: this.#hashes });
    const holders = this.records.some(({ valueUse }) => valueUse) ? this.#holders() : [];
    return withFlushedEnds(
      withOneOwner(this.records.toReversed(), holders),
      () => this.#keyspace,
      gaps,
    ).filter(({ kind }) => kind !== Kind.Dissolved);
  }

  /** A gap that may hide events after a revision. The history's beginning is not one. */
  gapAfter(revision: number): Span | undefined {
    const oldest = this.#seen.size < this.#limit ? 0 : (this.records.at(-1)?.position ?? 0);
    const gaps = this.#monitor.journal.gaps({ isOwnOnly: true, hashes: this.#hashes });
    return [...this.unsearched, ...gaps].find(
      ({ until, reason }) => reason !== 'beginning' && until.revision > Math.max(revision, oldest),
    );
  }

  #wantsKind(kind: Kind): boolean {
    if (kind !== Kind.Extended && kind !== Kind.Shortened) return true;
    const last = this.records.findLast((record) => record.kind !== Kind.Cleared);
    return this.#withRenewals && !(kind === Kind.Extended && last?.kind === kind);
  }
}

/** The records of the name's present owner, and the holds that it found when it was added. */
function ownedBy(monitor: LockMonitor, source: LockSource, key: ByteString): Filter {
  const owner = monitor.tenants.tenantOf(source, key)?.id ?? 0;
  const holders = owner === 0 ? [] : source.inspector.holders(key, monitor.replica.state.time);
  const held = new Set(holders.map(({ token }) => token));
  return ({ tenant, token }) => tenant === owner || (tenant === 0 && held.has(token));
}

/** The `history` of `/api/lock`, newest first. */
export async function lockEvents(
  monitor: LockMonitor,
  source: LockSource,
  key: ByteString,
  call: ApiCall,
): Promise<Pick<LockDetail, 'history' | 'historyGap'>> {
  const [caller, reader] = [call.tenant, lockReaderOf(call)];
  const start = historyStart(monitor.replica.state, caller);
  const isOwn = caller && ownedBy(monitor, source, key);
  const accepts: Filter = (one) => !one.isBridged && one.position > start && (isOwn?.(one) ?? true);
  const scan = new EventScan(monitor, source, key, EVENTS_MAX, false, accepts);
  await scan.run(caller?.rights().id, () => call.response.destroyed);
  const records = scan.events();
  const grants = new Map(
    records.filter(({ kind }) => kind === Kind.Granted).map((one) => [partyIdOf(one), one]),
  );
  const history = records
    .slice(-EVENTS_MAX)
    .reverse()
    .map((record) => {
      const { kind, token, at, valueUse } = record;
      const grant = grants.get(partyIdOf(record));
      const ms = grant && isEnd(kind) ? durationOf(record.ms, at - grant.at) : record.ms;
      const event = source.event({
        ...record,
        key,
        source: source.number,
        kind: isEnd(kind) ? endingOf(record) : kind === Kind.Queued ? 'queued' : 'granted',
        token: token || undefined,
        ms: ms < 0 ? undefined : ms,
      })!;
      const client = grant && clientOf(grant);
      const identifier = grant && identifierFor(reader, grant, client);
      const isShown = client && (caller === undefined || client.tenant === caller.rights().name);
      return {
        ...event,
        ...(valueUse === 'unknown' && { isDigest: true as const }),
        ...(identifier && { identifier: ownerText(identifier) }),
        ...(isShown && { client }),
      };
    });
  const gap = scan.gapAfter(start);
  return { history, ...(gap && { historyGap: reasonText(gap.reason) }) };
}

const NAMES: Partial<Record<Kind, RecordedLockEvent['kind']>> = {
  [Kind.Granted]: 'granted',
  [Kind.Extended]: 'extended',
  [Kind.Shortened]: 'shortened',
};

const gapEvent = ({ until }: Span): RecordedLockEvent => ({
  kind: 'gap',
  owner: '',
  token: 0,
  address: undefined,
  ...until,
});

/** The journal as one adapter reads it. It leaves out the former owners of a name. */
export function adapterJournal(monitor: LockMonitor, source: LockSource): LockJournal {
  const { journal, replica } = monitor;
  source.recordsBridged = true;
  function scanOf(key: ByteString, limit: number): [EventScan, number] {
    const [owner, isOwn] = [
      monitor.tenants.tenantOf(source, key)?.id ?? 0,
      ownedBy(monitor, source, key),
    ];
    const accepts: Filter = (one) => one.kind !== Kind.Queued && isOwn(one);
    // The oldest events need their grant, for its address.
    return [new EventScan(monitor, source, key, 2 * limit, true, accepts), owner];
  }
  function events(
    key: ByteString,
    limit: number,
    older: JournalRecord[],
    until: number,
  ): RecordedLockEvent[] {
    const [scan] = scanOf(key, limit);
    if (replica.state.revision > until)
      journal.scanNewest({
        hashes: scan.hashes,
        visit: (cursor) => cursor.position > until && scan.visit(cursor),
      });
    for (const record of older) if (record.position <= until) scan.add(record);
    const addresses = new Map<string, string | undefined>();
    const all = scan.events().map((record) => {
      const { kind, owner, token, at, position, details } = record;
      if (kind === Kind.Granted) addresses.set(partyIdOf(record), details[GRANT.address]);
      const address = addresses.get(partyIdOf(record)) || undefined;
      return {
        kind: NAMES[kind] ?? endingOf(record),
        owner,
        token,
        at,
        revision: position,
        address,
      };
    });
    return all.slice(-limit).reverse();
  }
  return {
    counts: source.recorded,
    conceal: (value) => journal.digestOf(value),
    newest: (key, limit) => events(key, limit, [], 0),
    read(key, limit, isCancelled, done) {
      const [scan, owner] = scanOf(key, limit);
      const { revision } = replica.state;
      const finish = (): void =>
        done(() => [
          ...events(key, limit, scan.records, revision),
          ...scan.unsearched.map(gapEvent),
        ]);
      scan.run(owner, isCancelled).then(finish, finish);
    },
  };
}
