// All locks of the cluster, kept sorted and filtered as changes arrive. A change costs a binary
// search and a splice, so the table is sorted only when it is loaded or its order changes.
import type { Lock, LockId } from '@lockstep/admin/api';

/** Above this many changes at once, sorting again is cheaper than a splice for each. */
const SPLICES_MAX = 2000;

export interface LockRow {
  readonly id: string;
  lock: Lock;
  /** When `lock` arrived, on the caller's clock. */
  receivedAt: number;
  /** The most time that this grant's lease was seen to have left. The stream has no TTL. */
  longestLeaseMs: number;
  /** When this grant's lease was last seen to grow. */
  extendedAt: number | undefined;
}

export type LockOrder = 'waiters' | 'name' | 'token';

export interface LockFilter {
  /** Part of the name or the holder, in any case, or the whole token. */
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

function matcherOf({ search, protocol, contendedOnly }: LockFilter): (row: LockRow) => boolean {
  const text = search.trim().toLowerCase();
  const token = /^\d+$/.test(text) ? Number(text) : undefined;
  return ({ lock }) =>
    (protocol === undefined || lock.protocol === protocol) &&
    (!contendedOnly || lock.waiters > 0) &&
    (text === '' ||
      lock.token === token ||
      lock.name.toLowerCase().includes(text) ||
      lock.holder.toLowerCase().includes(text));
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

function rowOf(lock: Lock, now: number, previous: LockRow | undefined): LockRow {
  const row: LockRow = {
    id: idOf(lock),
    lock,
    receivedAt: now,
    longestLeaseMs: lock.leaseMsLeft ?? 0,
    extendedAt: undefined,
  };
  if (previous?.lock.token === lock.token) {
    const hasGrown = row.longestLeaseMs > (previous.lock.leaseMsLeft ?? Number.POSITIVE_INFINITY);
    row.extendedAt = hasGrown ? now : previous.extendedAt;
    row.longestLeaseMs = Math.max(row.longestLeaseMs, previous.longestLeaseMs);
  }
  return row;
}

export class LockTable {
  /** Locks with at least one waiter. */
  contended = 0;
  waiters = 0;
  #rows = new Map<string, LockRow>();
  #sorted: LockRow[] = [];
  #shown: LockRow[] = [];
  #compare = ORDERS.waiters;
  #filterKey = '';
  #matches: (row: LockRow) => boolean = () => true;

  get size(): number {
    return this.#rows.size;
  }

  get(id: LockId): LockRow | undefined {
    return this.#rows.get(idOf(id));
  }

  /** The matching rows in order. Later changes modify the returned array. */
  view(order: LockOrder, filter: LockFilter): readonly LockRow[] {
    const filterKey = JSON.stringify([order, filter]);
    if (filterKey === this.#filterKey) return this.#shown;
    if (this.#compare !== ORDERS[order]) this.#sorted.sort(ORDERS[order]);
    this.#compare = ORDERS[order];
    this.#filterKey = filterKey;
    this.#matches = matcherOf(filter);
    this.#shown = this.#sorted.filter(this.#matches);
    return this.#shown;
  }

  replace(locks: readonly Lock[], now: number): void {
    const previous = this.#rows;
    this.#rows = new Map();
    for (const lock of locks) {
      const row = rowOf(lock, now, previous.get(idOf(lock)));
      this.#rows.set(row.id, row);
    }
    this.#rebuild();
  }

  apply(locks: readonly Lock[], removed: readonly LockId[], now: number): void {
    const isLarge = locks.length + removed.length > SPLICES_MAX;
    for (const id of removed) {
      const row = this.get(id);
      if (row === undefined) continue;
      this.#rows.delete(row.id);
      if (!isLarge) this.#move(row, undefined);
    }
    for (const lock of locks) {
      const previous = this.get(lock);
      const row = rowOf(lock, now, previous);
      this.#rows.set(row.id, row);
      if (!isLarge) this.#move(previous, row);
    }
    if (isLarge) this.#rebuild();
  }

  /** Takes only the leases: all else changes with a revision, through `apply`. */
  updateLeases(locks: readonly Lock[], now: number): void {
    for (const { leaseMsLeft, token, ...id } of locks) {
      const row = this.get(id);
      if (row?.lock.token !== token || leaseMsLeft === undefined) continue;
      Object.assign(row, rowOf({ ...row.lock, leaseMsLeft }, now, row));
    }
  }

  #move(from: LockRow | undefined, to: LockRow | undefined): void {
    const ifShown = (row: LockRow | undefined): LockRow | undefined =>
      row !== undefined && this.#matches(row) ? row : undefined;
    this.#splice(this.#sorted, from, to);
    this.#splice(this.#shown, ifShown(from), ifShown(to));
    if (from !== undefined) this.#count(from, -1);
    if (to !== undefined) this.#count(to, 1);
  }

  #splice(rows: LockRow[], from: LockRow | undefined, to: LockRow | undefined): void {
    const compare = this.#compare;
    if (from !== undefined && to !== undefined && compare(from, to) === 0) {
      rows[positionOf(rows, from, compare)] = to;
      return;
    }
    if (from !== undefined) rows.splice(positionOf(rows, from, compare), 1);
    if (to !== undefined) rows.splice(positionOf(rows, to, compare), 0, to);
  }

  #count({ lock }: LockRow, sign: 1 | -1): void {
    this.waiters += sign * lock.waiters;
    if (lock.waiters > 0) this.contended += sign;
  }

  #rebuild(): void {
    this.#sorted = [...this.#rows.values()].sort(this.#compare);
    this.#shown = this.#sorted.filter(this.#matches);
    this.contended = 0;
    this.waiters = 0;
    for (const row of this.#sorted) this.#count(row, 1);
  }
}
