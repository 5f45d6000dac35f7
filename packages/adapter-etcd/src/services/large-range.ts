// Selects a range in steps, for a read that `select` cannot finish in one.
import { type Revision, sortSliced } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { HistoryReference, StateReader } from '@lockstep/state-machine';
import { undoneUntil } from '@lockstep/state-machine';
import { ETCD } from '../state/keyspace.ts';
import type { RangeOperation } from '../state/operation.ts';
import {
  cutToLimit,
  isUnread,
  limitWhileReading,
  orderOf,
  passesCreate,
  passesMod,
  type Row,
  rowAt,
  type Selection,
} from '../state/selection.ts';
import { type RpcError, rpcError } from '../wire/call.ts';
import type { EtcdErrorName } from '../wire/errors.ts';
import { keyRange } from '../wire/key-range.ts';
import { CallAborted, type Steps } from '../wire/steps.ts';
import { readVersions } from './old-versions.ts';
import { PinnedRange } from './pinned-range.ts';

const PAGE_KEYS = 1000;

/** Whether the selection keeps few rows, however many keys it visits. */
export const keepsFewRows = ({ countOnly, limit }: RangeOperation): boolean =>
  countOnly || (limit > 0 && limit <= PAGE_KEYS);

export function refuseRevision(state: StateReader, revision: Revision): EtcdErrorName | undefined {
  if (revision > state.revision) return 'FUTURE_REVISION';
  if (revision <= 0) return undefined;
  const isUndone = undoneUntil(state, revision) !== undefined;
  return isUndone || revision < state.compactedRevision(ETCD) ? 'COMPACTED' : undefined;
}

/** Gives the same selection as `select` and `withHistory`. The range must not be a single key. */
export function* selectInSteps(replica: Replica, operation: RangeOperation): Steps<Selection> {
  for (;;) {
    const { revision } = replica.state;
    const collector = new Collector(operation);
    const isPast = operation.revision > 0 && operation.revision !== revision;
    if (isPast) yield* collectPast(replica, collector);
    else if (!(yield* collectPresent(replica, collector))) continue;
    return yield* collector.finish(revision);
  }
}

/** Returns false if the read must start again. */
function* collectPresent(replica: Replica, collector: Collector): Steps<boolean> {
  const { key, rangeEnd } = collector.operation;
  const pinned = new PinnedRange(replica, keyRange(key, rangeEnd));
  const { state } = replica;
  try {
    while (!pinned.isDone) {
      if (pinned.isLost || replica.state !== state) return false;
      const rows = pinned.page(PAGE_KEYS);
      collector.count += rows.length;
      collector.add(rows);
      yield;
    }
    return true;
  } finally {
    pinned.close();
  }
}

function* collectPast(replica: Replica, collector: Collector): Steps<void> {
  const { operation } = collector;
  const { from: first, to } = keyRange(operation.key, operation.rangeEnd);
  for (let from: string | undefined = first; from !== undefined;) {
    const { state } = replica;
    const refusal = refuseRevision(state, operation.revision);
    if (refusal !== undefined) throw new CallAborted(rpcError(refusal));
    const page: HistoryReference[] = [];
    state.rangeAt(ETCD, from, to, operation.revision, (one) => page.push(one) <= PAGE_KEYS);
    from = page.length > PAGE_KEYS ? page.pop()!.key : undefined;
    collector.count += page.length;
    const wanted = page.filter(({ revision }) => passesMod(operation, revision));
    collector.add(yield* rowsOf(replica, wanted.slice(0, collector.room)));
    yield;
  }
}

function* rowsOf(replica: Replica, references: readonly HistoryReference[]): Steps<Row[]> {
  const rows = references.map((version) => rowAt(replica.state, version));
  const unread = rows.filter(isUnread);
  if (unread.length === 0) return rows;
  let failure: RpcError | undefined;
  yield (resume) =>
    readVersions(replica, unread, (error) => {
      failure = error;
      resume();
    });
  if (failure !== undefined) throw new CallAborted(failure);
  return rows;
}

/** Filters, sorts and limits the rows of a range as its pages arrive. */
class Collector {
  readonly operation: RangeOperation;
  count = 0;
  readonly #order: ReturnType<typeof orderOf>;
  readonly #rowsMax: number;
  readonly #rows: Row[] = [];

  constructor(operation: RangeOperation) {
    this.operation = operation;
    this.#order = orderOf(operation);
    this.#rowsMax = operation.countOnly ? 0 : limitWhileReading(operation);
  }

  get room(): number {
    return this.#rowsMax - this.#rows.length;
  }

  add(page: readonly Row[]): void {
    const { operation } = this;
    const rows = this.#rows;
    for (const row of page) {
      if (rows.length >= this.#rowsMax) break;
      const record = row.record!;
      if (passesMod(operation, record.modRevision) && passesCreate(operation, record)) {
        rows.push(row);
      }
    }
    if (!keepsFewRows(operation) || rows.length <= operation.limit + 1) return;
    if (this.#order !== undefined) rows.sort(this.#order);
    rows.length = operation.limit + 1;
  }

  *finish(revision: Revision): Steps<Selection> {
    const { operation, count } = this;
    const rows = this.#order ? yield* sortSliced(this.#rows, this.#order) : this.#rows;
    const selection = { operation, rows, count, more: false, revision };
    cutToLimit(selection);
    return selection;
  }
}
