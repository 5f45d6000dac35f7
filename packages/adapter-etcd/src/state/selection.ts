import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model/internal';
import type { HistoryReference, LiveRecord, StateReader } from '@lockstep/state-machine';
import { isEmptyRange, type KeyRange, keyRange } from '../wire/key-range.ts';
import { compareValues, ETCD, type EtcdRecord, type EtcdValue, valueLength } from './keyspace.ts';
import { type RangeOperation, SortOrder, SortTarget } from './operation.ts';
import { bytesCost, COST, UNCOUNTED, type Work } from './work.ts';

/** A key with its record; the record is missing until history was read. */
export interface Row {
  readonly key: ByteString;
  record: EtcdRecord | undefined;
}

/**
 * The result of a Range before encoding. `missing` lists the records that are no longer live, and
 * `complete` fills them in after apply.
 */
export interface Selection {
  readonly operation: RangeOperation;
  rows: Row[];
  /** History versions of the rows without a record, in their order. */
  readonly missing: HistoryReference[];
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
  const draft: Draft = { operation, work, wanted, taken: 0, rows: [], missing: [], count: 0 };
  if (!isEmptyRange(range)) {
    if (now) selectLive(reader, range, draft);
    else selectHistory(reader, range, draft);
  }
  const { rows, missing, count } = draft;
  const selection = { operation, rows, missing, count, more: false, revision: present };
  if (now) sortAndLimit(selection);
  else if (missing.length === 0) complete(selection, []);
  return selection;
}

/** Fills in the records read from history, in the order of `missing`, then sorts and limits. */
export function complete(selection: Selection, records: readonly LiveRecord[]): void {
  let next = 0;
  for (const row of selection.rows) row.record ??= records[next++] as EtcdRecord;
  selection.missing.length = 0;
  selection.rows = selection.rows.filter((row) => passesCreate(selection.operation, row.record!));
  sortAndLimit(selection);
}

interface Draft {
  readonly operation: RangeOperation;
  readonly work: Work;
  readonly wanted: boolean;
  /** Rows selected so far, even if `wanted` is false. */
  taken: number;
  readonly rows: Row[];
  readonly missing: HistoryReference[];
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
    // Most keys have not changed since: their live record is the version asked for.
    const live = reader.get<EtcdValue>(ETCD, reference.key);
    const record = live?.modRevision === reference.revision ? live : undefined;
    const bytes = record && valueCost(reader, operation, record);
    work.spend(rowCost + keyCost(reader, reference.key) + (bytes ?? COST.historyRow));
    if (!wanted) return undefined;
    if (record === undefined) draft.missing.push(reference);
    draft.rows.push({ key: reference.key, record });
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
  if (operation.limit === 0 || sorts(operation)) return Number.MAX_SAFE_INTEGER;
  const late = operation.minCreateRevision !== 0 || operation.maxCreateRevision !== 0;
  return late ? Number.MAX_SAFE_INTEGER : operation.limit + 1;
}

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

function sortAndLimit(selection: Selection): void {
  const { operation, rows } = selection;
  if (rows.length < 2) return;
  const { limit } = operation;
  const order = orderOf(operation);
  selection.more = limit > 0 && rows.length > limit;
  if (order !== undefined && limit === 1) {
    selection.rows = [rows.reduce((first, row) => (order(row, first) < 0 ? row : first))];
    return;
  }
  if (order !== undefined) rows.sort(order);
  if (selection.more) rows.length = limit;
}

const COMPARERS: Readonly<Record<number, (a: Row, b: Row) => number>> = {
  [SortTarget.Key]: (a, b) => (a.key < b.key ? -1 : 1),
  [SortTarget.Version]: (a, b) => a.record!.version - b.record!.version,
  [SortTarget.Create]: (a, b) => a.record!.createRevision - b.record!.createRevision,
  [SortTarget.Mod]: (a, b) => a.record!.modRevision - b.record!.modRevision,
  [SortTarget.Value]: (a, b) => compareValues(a.record!, b.record!),
};
