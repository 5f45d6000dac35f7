// Finds changes in the replicated state. Those from below feature level 8 are in the journals.
import type { Point, Span } from '@lockstep/journal';
import { paced } from '@lockstep/listener';
import type { ByteString, Sliced } from '@lockstep/model';
import type { KeyStore } from '@lockstep/replica';
import type { StateReader } from '@lockstep/state-machine';
import {
  agedUntil,
  Cause,
  concerns,
  gapUntil,
  keepsVersions,
  periodsOf,
  trackedOf,
  VERSIONS,
  type Version,
  versionId,
} from '@lockstep/state-machine';
import type { MemberCalls } from '../clients/member-calls.ts';
import { FOREVER } from '../history/question.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import { decodeAuthor } from './authors.ts';
import { journalSearch } from './journal/search.ts';
import {
  type Change,
  type ChangePage,
  type ChangeQuestion,
  newestFirst,
  PAGE_BYTES_MAX,
  type Place,
  type SearchChanges,
} from './question.ts';
import { TenantFilter } from './tenant-filter.ts';

const SLICE_VERSIONS = 1000;
const ORIGIN: Point = { revision: 0, at: 0 };
const NEVER: Point = { revision: FOREVER, at: FOREVER };

const placeOf = ({ revision, index }: Change | Version): Place => [revision, index];

const gapTo = (until: Point | undefined, reason: string): Span[] =>
  until === undefined ? [] : [{ from: ORIGIN, until, reason }];

/** Since when all keys that begin with `name` have been tracked. */
export const trackedSince = (
  state: StateReader,
  store: KeyStore,
  name: ByteString,
): Point | undefined =>
  trackedOf(state).find((one) => one.keyspace === store.keyspace.id && name.startsWith(one.prefix));

/** The times that restores undid. They are no gaps: the state went on from their beginning. */
export const undoneSpans = (state: StateReader): Span[] =>
  periodsOf(state).restores.map(({ from, until = NEVER }) => ({ from, until, reason: 'restored' }));

/** Oldest first. */
function* matching(
  state: StateReader,
  store: KeyStore,
  question: ChangeQuestion,
  filter: TenantFilter,
): Sliced<Version[]> {
  const { after, since, before } = question;
  const found: Version[] = [];
  const end = versionId(before[0] + 1, 0);
  for (let from: ByteString | undefined = versionId(after + 1, 0); from !== undefined; yield) {
    const start: ByteString = from;
    let left = SLICE_VERSIONS;
    from = undefined;
    state.range(VERSIONS, start, end, (id, { value }) => {
      if (left-- === 0) from = id;
      else if (value.at >= since && concerns(store.keyspace, question, value)) {
        if (newestFirst(placeOf(value), before) > 0 && filter.shows(value)) found.push(value);
      }
      return from === undefined;
    });
  }
  return found;
}

async function searchState(
  state: StateReader,
  store: KeyStore,
  question: ChangeQuestion,
): Promise<ChangePage> {
  const filter = new TenantFilter(state, store, question.tenant);
  const found = await paced(matching(state, store, question, filter));
  const changes: Change[] = [];
  for (
    let bytes = 0;
    found.length > 0 && changes.length < question.limit && bytes < PAGE_BYTES_MAX;
  ) {
    const version = found.pop()!;
    const key = version.kind === 'bulk' ? '' : version.key;
    changes.push({ ...version, key, author: decodeAuthor(version.author) });
    bytes += key.length + version.sides.length;
  }
  // Read last, so that they include what was dropped during the search.
  const gaps = [
    ...gapTo(agedUntil(state), 'aged'),
    ...gapTo(gapUntil(state, Cause.Crowded, store.keyspace, question), 'crowded'),
    ...filter.gaps,
  ];
  const next = found.length > 0 ? placeOf(changes.at(-1)!) : undefined;
  return { changes, gaps, next, missing: [] };
}

/** Its gaps are newest first. Without `calls`, it asks no other member. */
export function changeSearch(monitor: LockMonitor, calls: MemberCalls | undefined): SearchChanges {
  const searchJournals = journalSearch(monitor, calls);

  async function searchBoth(store: KeyStore, question: ChangeQuestion): Promise<ChangePage> {
    const { state } = monitor.replica;
    if (!keepsVersions(state, store.keyspace)) return searchJournals(store, question);
    const newer = await searchState(state, store, question);
    const end = periodsOf(state).journalsUntil;
    if (newer.next || !end || end.revision <= question.after || end.at < question.since)
      return newer;
    const { revision } = end;
    const before = question.before[0] > revision ? ([revision, FOREVER] as const) : question.before;
    const older = await searchJournals(store, { ...question, before });
    const all = [...newer.changes, ...older.changes];
    const changes = all.slice(0, question.limit);
    const gaps = older.gaps
      .filter(({ from }) => from.revision < revision)
      .map((gap) => (gap.until.revision > revision ? { ...gap, until: end } : gap));
    const next = changes.length < all.length ? placeOf(changes.at(-1)!) : older.next;
    return { changes, gaps: [...newer.gaps, ...gaps], next, missing: older.missing };
  }

  return async (store, question) => {
    const page = await searchBoth(store, question);
    const { name, after, since, before } = question;
    const { state } = monitor.replica;
    const start = trackedSince(state, store, name) ?? { revision: state.revision, at: state.wall };
    const oldest = Math.max(after, (page.next?.[0] ?? 0) - 1);
    const gaps = page.gaps
      .filter(({ until }) => until.revision > start.revision)
      .concat(gapTo(start, 'untracked'))
      .filter(
        ({ from, until }) =>
          from.revision < before[0] && until.revision > oldest && until.at >= since,
      )
      .sort((a, b) => b.until.revision - a.until.revision);
    return { ...page, gaps };
  };
}
