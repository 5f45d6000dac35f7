import type { ByteString } from '@lockstep/model';
import {
  dropElements,
  elementValue,
  enlarge,
  putElement,
  readSteps,
  removeElement,
  spendOnElements,
} from '../state/collections.ts';
import type { Execution } from '../state/command.ts';
import { ID_BYTES, idText, LOWEST_ID, type StreamId } from '../state/stream-id.ts';
import type { Collection, Element, StreamMarks } from '../state/value.ts';
import { getCollection, writing } from './access.ts';
import { scoresOf, staysSmall } from './members.ts';

/**
 * Streams without consumer groups. Consecutive entries share one element, a run, named by the ID of
 * its first entry at creation. So appending writes one short record however long the stream is, and
 * an entry has little overhead. The caller stores the stream that a function returns.
 */
export const NEW_STREAM: Collection = {
  kind: 'stream',
  elements: [],
  marks: { lastId: LOWEST_ID, deletedId: LOWEST_ID, added: 0, length: 0 },
};

/** A run at either limit takes no more entries. */
const RUN_ENTRIES_MAX = 100;
const RUN_BYTES_MAX = 1024;

/** Budget steps per returned entry, and per field or value. */
const ENTRY_STEPS = 32;
const FIELD_STEPS = 4;

type Database = Pick<Execution, 'reader' | 'db'>;

export const getStream = (execution: Execution, key: ByteString) =>
  getCollection(execution, key, 'stream');

export function marksOf(stream: Collection): StreamMarks {
  return stream.marks!;
}

export function lengthOf(stream: Collection | undefined): number {
  return stream?.marks?.length ?? 0;
}

// ---- encoding of entries --------------------------------------------------------------------

const LENGTH_BYTES = 3;

/** An entry as one string: its ID, then each field and value with a length prefix. */
function pack(id: StreamId, fields: readonly ByteString[]): ByteString {
  const parts = [id];
  for (const text of fields) {
    const { length } = text;
    parts.push(String.fromCharCode(length >>> 16, (length >>> 8) & 0xff, length & 0xff), text);
  }
  return parts.join('');
}

const idOf = (entry: ByteString): StreamId => entry.slice(0, ID_BYTES);

function fieldsOf(entry: ByteString): ByteString[] {
  const fields: ByteString[] = [];
  for (let at = ID_BYTES; at < entry.length;) {
    const high = entry.charCodeAt(at) * 2 ** 16;
    const length = high + entry.charCodeAt(at + 1) * 2 ** 8 + entry.charCodeAt(at + 2);
    at += LENGTH_BYTES + length;
    fields.push(entry.slice(at - length, at));
  }
  return fields;
}

// ---- reading --------------------------------------------------------------------------------

interface Run {
  readonly name: StreamId;
  readonly value: readonly ByteString[];
}

/** Iterates runs from a rank, downwards if `step` is -1. */
function* runsFrom(
  database: Database,
  stream: Collection,
  rank: number,
  step: 1 | -1,
): Generator<Run> {
  for (const { name, value } of scoresOf(database, stream).from(rank, step)) {
    const isHere = stream.elements !== undefined;
    const entries = isHere ? value : elementValue(database.reader, database.db, stream, name);
    yield { name, value: entries as readonly ByteString[] };
  }
}

/** Rank of the run that would contain the ID, or -1 if all runs start after it. */
function rankOf(database: Database, stream: Collection, id: StreamId): number {
  return scoresOf(database, stream).rank(({ name }) => name <= id) - 1;
}

function newestRun(database: Database, stream: Collection): Run | undefined {
  for (const run of runsFrom(database, stream, scoresOf(database, stream).size - 1, -1)) return run;
  return undefined;
}

/** The ID of the newest existing entry, or LOWEST_ID if the stream is empty. */
export function newestId(database: Database, stream: Collection): StreamId {
  const run = newestRun(database, stream);
  return run === undefined ? LOWEST_ID : idOf(run.value.at(-1)!);
}

export type ShownEntry = readonly [id: ByteString, fields: readonly ByteString[]];

/** Up to `count` entries with first ≤ ID ≤ last, from either end. A count of 0 means all. */
export function showEntries(
  execution: Execution,
  stream: Collection,
  [first, last]: readonly [first: StreamId, last: StreamId],
  count: number,
  isReverse = false,
): ShownEntry[] {
  const shown: ShownEntry[] = [];
  const from = isReverse
    ? rankOf(execution, stream, last)
    : Math.max(0, rankOf(execution, stream, first));
  for (const { value } of runsFrom(execution, stream, from, isReverse ? -1 : 1)) {
    execution.spend(FIELD_STEPS * value.length);
    for (const entry of isReverse ? value.toReversed() : value) {
      const id = idOf(entry);
      if (isReverse ? id < first : id > last) return shown;
      if (isReverse ? id > last : id < first) continue;
      const fields = fieldsOf(entry);
      execution.spend(ENTRY_STEPS + FIELD_STEPS * fields.length);
      execution.spendBytes(entry.length);
      shown.push([idText(id), fields]);
      if (shown.length === count) return shown;
    }
  }
  return shown;
}

// ---- writing --------------------------------------------------------------------------------

/** `id` must be above the stream's `lastId`. */
export function addEntry(
  execution: Execution,
  stream: Collection,
  id: StreamId,
  fields: readonly ByteString[],
): Collection {
  const entry = pack(id, fields);
  const { added, length, ...rest } = marksOf(stream);
  const marks = { ...rest, lastId: id, added: added + 1, length: length + 1 };
  const run = newestRun(execution, stream);
  const longer =
    run !== undefined && hasRoom(run, entry)
      ? { name: run.name, value: [...run.value, entry] }
      : { name: id, value: [entry] };
  return { ...putRun(execution, stream, longer), marks };
}

function hasRoom({ value }: Run, entry: ByteString): boolean {
  let bytes = entry.length;
  for (const { length } of value) bytes += length;
  return value.length < RUN_ENTRIES_MAX && bytes <= RUN_BYTES_MAX;
}

/** Adds a run, or replaces the run with the same name. */
function putRun(execution: Execution, stream: Collection, run: Element): Collection {
  if (stream.elements !== undefined) {
    const at = stream.elements.findIndex(({ name }) => name === run.name);
    const elements = at < 0 ? [...stream.elements, run] : stream.elements.with(at, run);
    const next = { ...stream, elements };
    return staysSmall(elements, []) ? next : enlarge(writing(execution), execution.db, next);
  }
  const tx = writing(execution);
  spendOnElements(tx, 1);
  const isNew = elementValue(tx, execution.db, stream, run.name) === undefined;
  putElement(tx, execution.db, stream, run);
  return isNew ? { ...stream, size: stream.size + 1 } : stream;
}

function removeRuns(
  execution: Execution,
  stream: Collection,
  names: readonly StreamId[],
): Collection {
  if (stream.elements !== undefined) {
    return { ...stream, elements: stream.elements.filter(({ name }) => !names.includes(name)) };
  }
  const tx = writing(execution);
  spendOnElements(tx, names.length);
  for (const name of names) removeElement(tx, execution.db, stream, name);
  return { ...stream, size: stream.size - names.length };
}

/** Returns undefined if no entry has the ID. */
export function removeEntry(
  execution: Execution,
  stream: Collection,
  id: StreamId,
): Collection | undefined {
  execution.spend(RUN_ENTRIES_MAX);
  for (const { name, value } of runsFrom(execution, stream, rankOf(execution, stream, id), 1)) {
    const left = value.filter((entry) => !entry.startsWith(id));
    if (left.length === value.length) return undefined;
    const former = marksOf(stream);
    const deletedId = id > former.deletedId ? id : former.deletedId;
    const marks = { ...former, deletedId, length: former.length - 1 };
    if (marks.length === 0) return emptied(execution, stream, marks);
    const shorter =
      left.length === 0
        ? removeRuns(execution, stream, [name])
        : putRun(execution, stream, { name, value: left });
    return { ...shorter, marks };
  }
  return undefined;
}

export function removeOldest(execution: Execution, stream: Collection, count: number): Collection {
  const former = marksOf(stream);
  const marks = { ...former, length: former.length - count };
  if (marks.length === 0) return emptied(execution, stream, marks);
  const names: StreamId[] = [];
  let left = count;
  for (const { name, value } of runsFrom(execution, stream, 0, 1)) {
    execution.spend(readSteps(stream));
    if (value.length <= left) {
      names.push(name);
      left -= value.length;
      continue;
    }
    const shorter = removeRuns(execution, stream, names);
    const rest = { name, value: value.slice(left) };
    return { ...(left === 0 ? shorter : putRun(execution, shorter, rest)), marks };
  }
  return stream;
}

function emptied(execution: Execution, stream: Collection, marks: StreamMarks): Collection {
  dropElements(writing(execution), execution.db, stream);
  const { absolute } = stream;
  const empty = { ...NEW_STREAM, marks };
  return absolute === undefined ? empty : { ...empty, absolute };
}

/** How to trim a stream's oldest entries. */
export interface Trim {
  /** MAXLEN as a number, or MINID. */
  readonly to: number | StreamId;
  /** `~`: trim only where it is cheap. */
  readonly isApproximate: boolean;
  /** The most entries to remove. 0 means no limit. */
  readonly limit: number;
}

/** Entries per node in Redis's streams. `~` removes only whole nodes. */
export const NODE_ENTRIES = 100;
/** The most entries that one command removes with `~`. That takes about 20 ms. */
const APPROXIMATE_MAX = 5000;

/** How many entries the trim removes. */
export function trimmedCount(execution: Execution, stream: Collection, trim: Trim): number {
  const { to, isApproximate, limit } = trim;
  const length = lengthOf(stream);
  const wanted =
    typeof to === 'number' ? Math.max(0, length - to) : countBelow(execution, stream, to);
  if (!isApproximate) return wanted;
  // Dropping all entries at once is cheap.
  const isAll = wanted === length && (limit === 0 || limit >= length);
  if (isAll) return length;
  const most = Math.min(wanted, limit === 0 ? APPROXIMATE_MAX : limit, APPROXIMATE_MAX);
  return most - (most % NODE_ENTRIES);
}

function countBelow(execution: Execution, stream: Collection, id: StreamId): number {
  let count = 0;
  for (const { value } of runsFrom(execution, stream, 0, 1)) {
    execution.spend(readSteps(stream) + FIELD_STEPS * value.length);
    const below = value.filter((entry) => entry < id).length;
    count += below;
    if (below < value.length) break;
  }
  return count;
}
