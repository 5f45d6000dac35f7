// Merges the members' changes. Each may have a gap, and only one knows a change's author.
import { BEGINNING, commonGaps, type Point, type Span } from '@lockstep/journal/internal';
import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model/internal';
import type { KeyStore } from '@lockstep/replica';
import type { StateReader } from '@lockstep/state-machine';
import { trackedOf } from '@lockstep/state-machine/internal';
import type { MissingMember } from '../api.ts';
import type { MemberCalls } from '../clients/member-calls.ts';
import { SEARCH_MS } from '../history/find-holds.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import { CHANGE } from './format.ts';
import {
  type ChangeQuestion,
  type FoundChange,
  newestFirst,
  type Place,
  placeOf,
  readChanges,
} from './read-changes.ts';

export interface ChangePage {
  /** Newest first, as are the gaps. */
  readonly changes: readonly FoundChange[];
  readonly gaps: readonly Span[];
  readonly next: Place | undefined;
  readonly missing: readonly MissingMember[];
}

export type SearchChanges = (store: KeyStore, question: ChangeQuestion) => Promise<ChangePage>;

/** Since when all keys that begin with `name` have been tracked. */
export const trackedSince = (
  state: StateReader,
  store: KeyStore,
  name: ByteString,
): Point | undefined =>
  trackedOf(state).find((one) => one.keyspace === store.keyspace.id && name.startsWith(one.prefix));

/** Without `calls`, it knows only this member's journal. */
export function changeSearch(monitor: LockMonitor, calls: MemberCalls | undefined): SearchChanges {
  const own = (question: ChangeQuestion) => readChanges(monitor, question);
  const ask = calls?.declare('read changes', own, {
    level: SINCE.trackedPrefixes,
    waitMs: SEARCH_MS + 1000,
  });
  return async (store, question) => {
    const { name, after, since, before, limit } = question;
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
    const start = trackedSince(state, store, name) ?? { revision: state.revision, at: state.wall };
    const oldest = Math.max(after, (next?.[0] ?? 0) - 1);
    const gaps = answers
      .map((one) => one.gaps)
      .reduce(commonGaps)
      .filter(({ until }) => until.revision > start.revision)
      .concat({ from: { ...BEGINNING, revision: 0 }, until: start, reason: 'untracked' })
      .filter(
        ({ from, until }) =>
          from.revision < before[0] && until.revision > oldest && until.at >= since,
      )
      .sort((a, b) => b.until.revision - a.until.revision);
    const changes = all.filter((one) => !next || newestFirst(placeOf(one), next) <= 0);
    return { changes, gaps, next, missing };
  };
}
