import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { HistoryReference, StateReader } from '@lockstep/state-machine';
import { isEmptyRange, type KeyRange, keyRange } from '../wire/key-range.ts';
import { compareValues, ETCD, type EtcdRecord, type EtcdValue, valueLength } from './keyspace.ts';
import { type RangeOperation, SortOrder, SortTarget } from './operation.ts';
import { bytesCost, COST, UNCOUNTED, type Work } from './work.ts';

export interface Row {
  readonly key: ByteString;
  /** Undefined for a superseded version, until that has been read from disk. */
  record: EtcdRecord | undefined;
  readonly superseded?: HistoryReference;
}

/**
 * The result of a Range before encoding. Its rows and `more` are final, unless it `needsRecords`
 * and has unread rows. In that case, read them and call `arrange`.
 */
export interface Selection {
  readonly operation: RangeOperation;
  rows: Row[];
  /** All keys in the range, ignoring the limit and filters. */
  readonly count: number;
  more: boolean;
  /** Store revision for the header of the answer. */
  readonly revision: number;
}

export interface SelectionMode {
  /** Read live records instead of history. */
  readonly now?: boolean;
  readonly work?: Work;
  /** False if no client waits for the rows. They are then only counted, at the same cost. */
  readonly wanted?: boolean;
}

/**
 * Selects at the present, or at `operation.revision` when that is above 0. The caller has checked
 * that it is neither compacted nor in the future. `present` is the revision of the answer. Throws
 * BudgetExceeded when `work` does.
 */
export function select(
  reader: StateReader,
  operation: RangeOperation,
  present: number,
  mode: SelectionMode = {},
): Selection {
  const range = keyRange(operation.key, operation.rangeEnd);
  const { work = UNCOUNTED, wanted = true } = mode;
  const { now = operation.revision <= 0 || operation.revision === present } = mode;
  work.spend(COST.lookUp);
  const draft: Draft = { operation, work, wanted, taken: 0, rows: [], count: 0 };
  if (!isEmptyRange(range)) {
    if (now) selectLive(reader, range, draft);
    else selectHistory(reader, range, draft);
  }
  const { rows, count } = draft;
  const selection = { operation, rows, count, more: false, revision: present };
  if (now || !needsRecords(operation) || !rows.some(isUnread)) arrange(selection);
  return selection;
}

/** The row of a version. Most keys have not changed since, so their live record is that version. */
export function rowAt(reader: StateReader, version: HistoryReference): Row {
  const { key, revision } = version;
  const live = reader.get<EtcdValue>(ETCD, key);
  if (live?.modRevision === revision) return { key, record: live };
  return { key, record: undefined, superseded: version };
}

export const isUnread = (row: Row): boolean => row.record === undefined;

interface Draft {
  readonly operation: RangeOperation;
  readonly work: Work;
  readonly wanted: boolean;
  /** Rows selected so far, even if `wanted` is false. */
  taken: number;
  readonly rows: Row[];
  count: number;
}

function selectLive(reader: StateReader, range: KeyRange, draft: Draft): void {
  const { operation, work, wanted } = draft;
  const rowsMax = limitWhileReading(operation);
  const rowCost = rowCostOf(operation);
  const take = (key: ByteString, record: EtcdRecord): undefined => {
    draft.count += 1;
    work.spend(COST.visit);
    if (operation.countOnly || draft.taken >= rowsMax) return;
    if (passesMod(operation, record.modRevision) && passesCreate(operation, record)) {
      draft.taken += 1;
      work.spend(rowCost + keyCost(reader, key) + valueCost(reader, operation, record));
      if (wanted) draft.rows.push({ key, record });
    }
  };
  if (range.single) {
    const record = reader.get(ETCD, range.from);
    if (record !== undefined) take(range.from, record);
  } else if (operation.countOnly && range.from <= '\0' && range.to === undefined) {
    draft.count = reader.size(ETCD);
  } else {
    reader.range(ETCD, range.from, range.to, take);
  }
}

function selectHistory(reader: StateReader, range: KeyRange, draft: Draft): void {
  const { operation, work, wanted } = draft;
  const rowsMax = limitWhileReading(operation);
  const rowCost = rowCostOf(operation);
  reader.rangeAt(ETCD, range.from, range.to, operation.revision, (reference) => {
    draft.count += 1;
    work.spend(COST.visit);
    if (operation.countOnly || draft.taken >= rowsMax) return undefined;
    if (!passesMod(operation, reference.revision)) return undefined;
    draft.taken += 1;
    const row = rowAt(reader, reference);
    const bytes = row.record && valueCost(reader, operation, row.record);
    work.spend(rowCost + keyCost(reader, reference.key) + (bytes ?? COST.historyRow));
    if (wanted) draft.rows.push(row);
    return undefined;
  });
}

/** The cost of a row covers a key of this length. Below SINCE.etcdKeyCost, keys cost nothing. */
const SHORT_KEY_BYTES = 256;

function keyCost(reader: StateReader, { length }: ByteString): number {
  return length > SHORT_KEY_BYTES && reader.featureLevel >= SINCE.etcdKeyCost
    ? bytesCost(length)
    : 0;
}

function valueCost(reader: StateReader, operation: RangeOperation, record: EtcdRecord): number {
  const isUnused = operation.keysOnly && operation.sortTarget !== SortTarget.Value;
  if (isUnused && reader.featureLevel >= SINCE.etcdFreeScans) return 0;
  return bytesCost(valueLength(record));
}

const rowCostOf = (operation: RangeOperation): number =>
  sorts(operation) ? COST.sortedRow : COST.row;

/** One row beyond the limit determines `more`. Sorting and create filters need all rows. */
export function limitWhileReading(operation: RangeOperation): number {
  const needsAll = operation.limit === 0 || sorts(operation) || filtersByCreate(operation);
  return needsAll ? Number.MAX_SAFE_INTEGER : operation.limit + 1;
}

const filtersByCreate = (operation: RangeOperation): boolean =>
  operation.minCreateRevision !== 0 || operation.maxCreateRevision !== 0;

/** True if the keys alone do not say which rows are returned, or in which order. */
export const needsRecords = (operation: RangeOperation): boolean =>
  operation.sortTarget !== SortTarget.Key || filtersByCreate(operation);

/** True if the result is not in ascending key order. */
function sorts(operation: RangeOperation): boolean {
  const { sortOrder, sortTarget } = operation;
  return sortOrder === SortOrder.Descend || sortTarget !== SortTarget.Key;
}

export function passesMod(operation: RangeOperation, revision: number): boolean {
  const { minModRevision: min, maxModRevision: max } = operation;
  return (min === 0 || revision >= min) && (max === 0 || revision <= max);
}

export function passesCreate(operation: RangeOperation, record: EtcdRecord): boolean {
  const { minCreateRevision: min, maxCreateRevision: max } = operation;
  const revision = record.createRevision;
  return (min === 0 || revision >= min) && (max === 0 || revision <= max);
}

/** Undefined for ascending keys, the order in which rows are read. */
export function orderOf(operation: RangeOperation): ((a: Row, b: Row) => number) | undefined {
  if (!sorts(operation)) return undefined;
  const compare = COMPARERS[operation.sortTarget]!;
  return operation.sortOrder === SortOrder.Descend ? (a, b) => -compare(a, b) : compare;
}

/** Filters, sorts and limits the rows. Call it once. */
export function arrange(selection: Selection): void {
  const { operation } = selection;
  // Live records were filtered while they were selected.
  if (operation.revision !== 0 && filtersByCreate(operation)) {
    selection.rows = selection.rows.filter((row) => passesCreate(operation, row.record!));
  }
  const { rows } = selection;
  if (rows.length < 2) return;
  const order = orderOf(operation);
  if (order !== undefined && operation.limit === 1) {
    // Lock recipes ask for the first row only, which needs no sort.
    rows[0] = rows.reduce((first, row) => (order(row, first) < 0 ? row : first));
  } else if (order !== undefined) rows.sort(order);
  cutToLimit(selection);
}

/** Every form of a range gets its `more` here. */
export function cutToLimit(selection: Selection): void {
  const { limit } = selection.operation;
  if (limit === 0 || selection.rows.length <= limit) return;
  selection.rows.length = limit;
  selection.more = true;
}

const COMPARERS: Readonly<Record<number, (a: Row, b: Row) => number>> = {
  [SortTarget.Key]: (a, b) => (a.key < b.key ? -1 : 1),
  [SortTarget.Version]: (a, b) => a.record!.version - b.record!.version,
  [SortTarget.Create]: (a, b) => a.record!.createRevision - b.record!.createRevision,
  [SortTarget.Mod]: (a, b) => a.record!.modRevision - b.record!.modRevision,
  [SortTarget.Value]: (a, b) => compareValues(a.record!, b.record!),
};
