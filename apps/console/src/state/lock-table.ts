// All locks of the cluster, sorted and filtered. Changes are collected, and merged into the sorted
// rows in one pass when the page next renders. Only a load or another order sorts everything.
import type { Lock, LockId } from '@lockstep/admin/api';
import { searchFor } from '@lockstep/model/names';
import { whoParts } from '../text/client.ts';

export interface LockRow {
  readonly id: string;
  lock: Lock;
  /** When `lock` arrived, on the caller's clock. */
  receivedAt: number;
  /** The scale of the lease's bar: the longest remaining time seen for this grant. */
  longestLeaseMs: number;
}

export type LockOrder = 'waiters' | 'name' | 'token';

export interface LockFilter {
  /** Part of the name or of what the Holder column shows, in any case, or the whole token. */
  readonly search: string;
  readonly protocol: string | undefined;
  readonly contendedOnly: boolean;
}

type Compare = (a: LockRow, b: LockRow) => number;

const compareText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
const byName: Compare = ({ lock: a }, { lock: b }) =>
  compareText(a.name, b.name) || compareText(a.protocol, b.protocol);

const ORDERS: Readonly<Record<LockOrder, Compare>> = {
  waiters: (a, b) => b.lock.waiters - a.lock.waiters || byName(a, b),
  name: byName,
  token: (a, b) => a.lock.token - b.lock.token || byName(a, b),
};

export const idOf = ({ protocol, name }: LockId): string => `${protocol} ${name}`;

/** Returns undefined if every row matches. */
function matcherOf(filter: LockFilter): ((row: LockRow) => boolean) | undefined {
  const { search, protocol, contendedOnly } = filter;
  const text = search.trim();
  if (text === '' && protocol === undefined && !contendedOnly) return undefined;
  const token = /^\d+$/.test(text) ? Number(text) : undefined;
  const isFound = searchFor(text);
  return ({ lock }) =>
    (protocol === undefined || lock.protocol === protocol) &&
    (!contendedOnly || lock.waiters > 0) &&
    (text === '' || lock.token === token || isFound([lock.name, lock.holder, ...whoParts(lock)]));
}

/** The index of the first row that does not sort before `row`. */
function positionOf(rows: readonly LockRow[], row: LockRow, compare: Compare): number {
  let [low, high] = [0, rows.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compare(rows[middle]!, row) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The sorted `rows` without `removed` and with `added`. Binary search keeps comparisons few. */
function merge(
  rows: readonly LockRow[],
  removed: readonly LockRow[],
  added: readonly LockRow[],
  compare: Compare,
): readonly LockRow[] {
  if (removed.length + added.length === 0) return rows;
  const gaps = removed.map((row) => positionOf(rows, row, compare)).sort((a, b) => a - b);
  const merged = new Array<LockRow>(rows.length - removed.length + added.length);
  let [from, to, gap] = [0, 0, 0];
  const copyUpTo = (end: number): void => {
    for (; from < end; from++) {
      if (gap < gaps.length && from === gaps[gap]) gap++;
      else merged[to++] = rows[from]!;
    }
  };
  for (const row of added.toSorted(compare)) {
    copyUpTo(positionOf(rows, row, compare));
    merged[to++] = row;
  }
  copyUpTo(rows.length);
  return merged;
}

const whoOf = ({
  identifier,
  client,
  heldMs,
}: Lock): Pick<Lock, 'identifier' | 'client' | 'heldMs'> => ({
  ...(heldMs !== undefined && { heldMs }),
  ...(identifier !== undefined && { identifier }),
  ...(client !== undefined && { client }),
});

function rowOf(lock: Lock, now: number, previous: LockRow | undefined): LockRow {
  const row: LockRow = {
    id: idOf(lock),
    lock,
    receivedAt: now,
    longestLeaseMs: lock.leaseMsLeft ?? 0,
  };
  if (previous?.lock.token === lock.token) {
    if (previous.lock.holder === lock.holder) row.lock = { ...whoOf(previous.lock), ...lock };
    row.longestLeaseMs = Math.max(row.longestLeaseMs, previous.longestLeaseMs);
  }
  return row;
}

export class LockTable {
  /** Locks with at least one waiter. */
  contended = 0;
  waiters = 0;
  /** Every protocol seen in a lock. Entries are never removed, so filter buttons do not flicker. */
  readonly protocols = new Set<string>();
  #rows = new Map<string, LockRow>();
  #sorted: readonly LockRow[] = [];
  /** The matching rows. It is `#sorted` itself while there is no filter. */
  #shown: readonly LockRow[] = [];
  /** Changes that are not yet merged into `#sorted`. */
  #removed: LockRow[] = [];
  readonly #added = new Set<LockRow>();
  #compare = ORDERS.waiters;
  #viewKey = '';

  get size(): number {
    return this.#rows.size;
  }

  get(id: LockId): LockRow | undefined {
    return this.#rows.get(idOf(id));
  }

  /** The matching rows in order. */
  view(order: LockOrder, filter: LockFilter): readonly LockRow[] {
    const [removed, added] = [this.#removed.splice(0), [...this.#added]];
    this.#added.clear();
    this.#sorted = merge(this.#sorted, removed, added, this.#compare);
    if (this.#compare !== ORDERS[order]) this.#sorted = this.#sorted.toSorted(ORDERS[order]);
    this.#compare = ORDERS[order];

    const matches = matcherOf(filter);
    const viewKey = JSON.stringify([order, filter]);
    if (matches === undefined) this.#shown = this.#sorted;
    else if (viewKey !== this.#viewKey) this.#shown = this.#sorted.filter(matches);
    else {
      this.#shown = merge(
        this.#shown,
        removed.filter(matches),
        added.filter(matches),
        this.#compare,
      );
    }
    this.#viewKey = viewKey;
    return this.#shown;
  }

  replace(locks: readonly Lock[], now: number): void {
    const previous = this.#rows;
    this.#rows = new Map();
    [this.#sorted, this.#shown, this.#removed] = [[], [], []];
    [this.contended, this.waiters] = [0, 0];
    this.#added.clear();
    for (const lock of locks) this.#put(rowOf(lock, now, previous.get(idOf(lock))));
  }

  apply(locks: readonly Lock[], removed: readonly LockId[], now: number): void {
    for (const id of removed) this.#remove(idOf(id));
    for (const lock of locks) this.#put(rowOf(lock, now, this.get(lock)));
  }

  /** Updates only the lease times. Other fields change with a revision, through `apply`. */
  updateLeases(locks: readonly Lock[], now: number): void {
    for (const { leaseMsLeft, token, ...id } of locks) {
      const row = this.get(id);
      if (row?.lock.token !== token || leaseMsLeft === undefined) continue;
      Object.assign(row, rowOf({ ...row.lock, leaseMsLeft }, now, row));
    }
  }

  /** Adds who the holders are. The search depends on that, so a row with news is filtered again. */
  updateHolders(locks: readonly Lock[]): void {
    for (const named of locks) {
      const row = this.get(named);
      if (row?.lock.token !== named.token) continue;
      const lock = { ...row.lock, ...whoOf(named) };
      if (String(whoParts(lock)) === String(whoParts(row.lock))) row.lock = lock;
      else this.#put({ ...row, lock });
    }
  }

  #put(row: LockRow): void {
    this.#remove(row.id);
    this.#rows.set(row.id, row);
    this.#added.add(row);
    this.protocols.add(row.lock.protocol);
    this.#count(row, 1);
  }

  #remove(id: string): void {
    const row = this.#rows.get(id);
    if (row === undefined) return;
    this.#rows.delete(id);
    if (!this.#added.delete(row)) this.#removed.push(row);
    this.#count(row, -1);
  }

  #count({ lock }: LockRow, sign: 1 | -1): void {
    this.waiters += sign * lock.waiters;
    if (lock.waiters > 0) this.contended += sign;
  }
}
