import type { Revision, Sliced } from '@lockstep/model';
import type { HistoryReference, LiveRecord, StateView } from '@lockstep/state-machine';
import type { Event } from '../../gen/kv.ts';
import { ETCD, type EtcdRecord, type EtcdValue } from '../../state/keyspace.ts';
import { contains, type KeyRange } from '../../wire/key-range.ts';
import { watchEvent } from '../replies.ts';

/** One change from history. Records that are still live are filled in. */
interface Change {
  readonly reference: HistoryReference;
  record: EtcdRecord | undefined;
  readonly previousReference: HistoryReference | undefined;
  previous: EtcdRecord | undefined;
}

/** Whole revisions of history. `missing` lists the values that must be read from disk. */
export interface Stretch {
  readonly changes: readonly Change[];
  /** The first revision of the next stretch. */
  readonly next: Revision;
  readonly missing: readonly HistoryReference[];
}

export interface StretchRequest {
  readonly range: KeyRange;
  readonly first: Revision;
  readonly wantsPuts: boolean;
  readonly wantsDeletes: boolean;
  readonly wantsPrevious: boolean;
  /** The stretch ends with the revision in which either limit is reached. */
  readonly revisionsMax: number;
  readonly changesMax: number;
}

/** Changes visited, matching or not, before yielding to other work. */
const VISITS_MAX = 4000;

/** A key with fewer new versions needs no scan of all changes. */
const VERSIONS_MAX = 8;

/** Visits the changes from `first` on, and at least those in the range. */
function visitChanges(
  state: StateView,
  { range, first }: StretchRequest,
  visit: (reference: HistoryReference) => boolean | undefined,
): void {
  if (range.single && first > state.compactedRevision(ETCD)) {
    const versions = state
      .versionsBefore(ETCD, range.from, state.revision + 1, VERSIONS_MAX)
      .filter(({ revision }) => revision >= first);
    if (versions.length < VERSIONS_MAX) {
      versions.reverse().every((version) => visit(version) !== false);
      return;
    }
  }
  state.changesBetween(ETCD, first, state.revision, visit);
}

/** Collects the changes of a range from `first` on; `first` is not compacted. */
export function readStretch(state: StateView, request: StretchRequest): Stretch {
  const { range, first } = request;
  const changes: Change[] = [];
  let visits = 0;
  let revisions = 0;
  let current = 0;
  let full = false;
  // A watcher may wait for a revision that this member has not reached.
  let next = Math.max(first, state.revision + 1);
  visitChanges(state, request, (reference) => {
    if (full && reference.revision !== current) {
      next = reference.revision;
      return false;
    }
    visits += 1;
    if (visits >= VISITS_MAX) full = true;
    const wanted = reference.live ? request.wantsPuts : request.wantsDeletes;
    if (wanted && contains(range, reference.key)) {
      if (changes.at(-1)?.reference.revision !== reference.revision) revisions += 1;
      changes.push(changeOf(state, reference, request.wantsPrevious));
      if (revisions >= request.revisionsMax || changes.length >= request.changesMax) full = true;
    }
    current = reference.revision;
    return undefined;
  });
  return { changes, next, missing: missingOf(changes) };
}

/** The stretch from a compacted `first` to the kept history. Undefined if events may be lost. */
export function* readCompacted(
  replica: { readonly state: StateView },
  { range, first, wantsPuts, wantsPrevious }: StretchRequest,
): Sliced<Stretch | undefined> {
  const next = replica.state.compactedRevision(ETCD);
  let puts: HistoryReference[] = [];
  for (let { from } = range; ;) {
    const found = replica.state.compactedChanges(ETCD, { from, to: range.to, first, wantsPuts });
    if (found === undefined) return undefined;
    puts = puts.concat(found.puts);
    if (found.rest === undefined) break;
    from = found.rest;
    yield;
  }
  const changes = puts
    .sort((x, y) => x.sub - y.sub)
    .map((put) => changeOf(replica.state, put, false));
  // What an update replaced is compacted.
  const hasUpdate = changes.some(({ record }) => record?.createRevision !== first);
  if (wantsPrevious && hasUpdate) return undefined;
  return { changes, next, missing: missingOf(changes) };
}

function changeOf(state: StateView, reference: HistoryReference, wantsPrevious: boolean): Change {
  const previousReference = wantsPrevious ? previousOf(state, reference) : undefined;
  return {
    reference,
    record: liveRecord(state, reference),
    previousReference,
    previous: previousReference && liveRecord(state, previousReference),
  };
}

/** The previous version, unless the revision before the change is compacted. */
function previousOf(state: StateView, reference: HistoryReference): HistoryReference | undefined {
  const { key, revision } = reference;
  if (revision - 1 < state.compactedRevision(ETCD)) return undefined;
  const previous = state.versionBefore(ETCD, key, revision);
  return previous?.live ? previous : undefined;
}

/** The version's record, if it is still live. A delete has none. */
function liveRecord(state: StateView, reference: HistoryReference): EtcdRecord | undefined {
  if (!reference.live) return undefined;
  const live = state.get<EtcdValue>(ETCD, reference.key);
  return live?.modRevision === reference.revision ? live : undefined;
}

function missingOf(changes: readonly Change[]): HistoryReference[] {
  const missing: HistoryReference[] = [];
  for (const { reference, record, previousReference, previous } of changes) {
    if (reference.live && record === undefined) missing.push(reference);
    if (previousReference !== undefined && previous === undefined) missing.push(previousReference);
  }
  return missing;
}

/** The stretch as events; `records` are the values of `missing`, in that order. */
export function stretchEvents(stretch: Stretch, records: readonly LiveRecord[]): Event[] {
  let at = 0;
  return stretch.changes.map((change) => {
    const { reference } = change;
    const { key, revision } = reference;
    if (reference.live) change.record ??= records[at++] as EtcdRecord;
    if (change.previousReference !== undefined) change.previous ??= records[at++] as EtcdRecord;
    // A key deleted and created again in one revision has no previous value.
    const creates = change.record?.createRevision === revision;
    return watchEvent(key, revision, change.record, creates ? undefined : change.previous);
  });
}
