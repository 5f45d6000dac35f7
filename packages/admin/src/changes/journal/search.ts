// Merges the changes in the members' journals. Each may have a gap, and only one knows the author.
import { commonGaps, NAME_LENGTH_MAX, type Span } from '@lockstep/journal';
import type { KeyStore } from '@lockstep/replica';
import type { StateReader } from '@lockstep/state-machine';
import { Cause, gapUntil, timeOfFloor, withoutValues } from '@lockstep/state-machine';
import type { MemberCalls } from '../../clients/member-calls.ts';
import { SEARCH_MS } from '../../history/find-holds.ts';
import type { LockMonitor } from '../../locks/lock-monitor.ts';
import { type Change, type ChangeQuestion, newestFirst, type SearchChanges } from '../question.ts';
import { TenantFilter } from '../tenant-filter.ts';
import { ALL_KEYS, CHANGE } from './format.ts';
import { type FoundChange, placeOf, readChanges } from './read-changes.ts';

/** Bounds the members' answers. */
const LIMIT_MAX = 1000;

function changeOf(state: StateReader, { keyspace }: KeyStore, found: FoundChange): Change {
  const { key, position: revision, ms: index, at, tenant, owner: member, details } = found;
  const author = { client: details[CHANGE.client] ?? '', reason: details[CHANGE.reason] ?? '' };
  const head = { key, revision, index, at, tenant, member, author };
  if (key === ALL_KEYS) return { ...head, kind: 'bulk', sides: '' };
  const isErased = gapUntil(state, Cause.Erased, keyspace, { name: key, isPrefix: false });
  const sides = isErased ? withoutValues(atob(found.sides)) : atob(found.sides);
  return { ...head, kind: 'change', sides, isKeyCut: key.length === NAME_LENGTH_MAX };
}

/** A restored member's journal begins at the backup's time, but has nothing before the restore. */
function untilRestore({ lastJump = 0, wall }: StateReader, gap: Span): Span {
  const { revision, at } = gap.until;
  if (revision > lastJump) return gap;
  return { ...gap, until: { revision, at: Math.max(at, Math.min(wall, timeOfFloor(lastJump))) } };
}

/** Without `calls`, it knows only this member's journal. */
export function journalSearch(monitor: LockMonitor, calls: MemberCalls | undefined): SearchChanges {
  const own = (question: ChangeQuestion) => readChanges(monitor, question);
  const ask = calls?.declare('read changes', own, SEARCH_MS + 1000);
  return async (store, asked) => {
    const question = { ...asked, limit: Math.min(asked.limit, LIMIT_MAX) };
    const { limit, tenant } = question;
    const { answers, missing } = (await ask?.(question)) ?? {
      answers: [await own(question)],
      missing: [],
    };
    const distinct = new Map<string, FoundChange>();
    for (const one of answers.flatMap(({ changes }) => changes)) {
      const id = placeOf(one).join();
      if (one.details[CHANGE.client] || !distinct.has(id)) distinct.set(id, one);
    }
    const all = [...distinct.values()].sort((a, b) => newestFirst(placeOf(a), placeOf(b)));
    // The page ends where the first member stopped, which may have more that the others lack.
    const ends = answers.flatMap(({ changes, more }) => (more ? changes.slice(-1) : []));
    if (all.length > limit) ends.push(all[limit - 1]!);
    const [next] = ends.map(placeOf).sort(newestFirst);

    const { state } = monitor.replica;
    const filter = new TenantFilter(state, store, tenant);
    const changes = all
      .filter((one) => !next || newestFirst(placeOf(one), next) <= 0)
      .map((one) => changeOf(state, store, one))
      .filter((one) => filter.shows(one));
    const gaps = answers.map((one) => one.gaps).reduce(commonGaps);
    const dated = gaps.map((gap) => (gap.reason === 'foreign' ? gap : untilRestore(state, gap)));
    return { changes, gaps: [...dated, ...filter.gaps], next, missing };
  };
}
