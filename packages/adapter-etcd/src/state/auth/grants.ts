import { bisect } from '@lockstep/model';
import type { KeyRange } from '../../wire/key-range.ts';

/** The union of a user's granted ranges, so that a request may span adjacent grants. */
export class Grants {
  /** Disjoint, ascending. */
  readonly #ranges: readonly KeyRange[];

  constructor(ranges: readonly KeyRange[]) {
    this.#ranges = union(ranges);
  }

  /** True if every key of the range is granted. For an empty range, its start must be. */
  covers({ from, to }: KeyRange): boolean {
    const range = this.#rangeAround(from);
    if (range === undefined) return false;
    return range.to === undefined || (to !== undefined && to <= range.to);
  }

  #rangeAround(key: string): KeyRange | undefined {
    const low = bisect(0, this.#ranges.length, (at) => this.#ranges[at]!.from <= key);
    const range = this.#ranges[low - 1];
    return range === undefined || (range.to !== undefined && range.to <= key) ? undefined : range;
  }
}

function union(ranges: readonly KeyRange[]): KeyRange[] {
  const merged: KeyRange[] = [];
  for (const next of [...ranges].sort((a, b) => (a.from < b.from ? -1 : 1))) {
    const last = merged.at(-1);
    if (last === undefined || (last.to !== undefined && last.to < next.from)) merged.push(next);
    else merged[merged.length - 1] = { ...last, to: later(last.to, next.to) };
  }
  return merged;
}

function later(a: string | undefined, b: string | undefined): string | undefined {
  if (a === undefined || b === undefined) return undefined;
  return a < b ? b : a;
}
