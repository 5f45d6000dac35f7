import type { Sliced } from '@lockstep/model';
import { hashOf, type Keyed } from '../records/key-table.ts';

/** About this many items are sorted in one step. They fit the processor's cache. */
const GROUP_ITEMS = 2048;

const byKey = (x: Keyed, y: Keyed): number => (x.key < y.key ? -1 : 1);

/**
 * Visits items with distinct keys in key order. It splits them into ranges at sampled keys, and
 * sorts each range. Items that are nearly in order take only a few comparisons each. It has read
 * all of `items` before the first visit, so `visit` may overwrite them.
 */
export function* inKeyOrder<T extends Keyed>(
  items: readonly T[],
  visit: (item: T) => void,
): Sliced<void> {
  const bounds: string[] = [];
  for (let at = GROUP_ITEMS; at < items.length; at += GROUP_ITEMS) {
    // At fixed distances, all samples could come from one of several prefixes that alternate.
    bounds.push(items[at - ((hashOf(items[at]!.key) >>> 0) % GROUP_ITEMS)]!.key);
  }
  bounds.sort();
  const groups = Array.from({ length: bounds.length + 1 }, (): T[] => []);
  let group = 0;
  for (let first = 0; first < items.length; first += GROUP_ITEMS) {
    group = distribute(items.slice(first, first + GROUP_ITEMS), bounds, groups, group);
    yield;
  }
  for (const one of groups) {
    for (const item of one.sort(byKey)) visit(item);
    one.length = 0;
    yield;
  }
}

/** Group n takes the keys from bound n − 1 up to bound n. Returns the last item's group. */
function distribute<T extends Keyed>(
  items: readonly T[],
  bounds: readonly string[],
  groups: readonly T[][],
  guess: number,
): number {
  let low = guess;
  for (const item of items) {
    const { key } = item;
    let high = low;
    if (low > 0 && key < bounds[low - 1]!) low = 0;
    else if (low < bounds.length && key >= bounds[low]!) high = bounds.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (key < bounds[middle]!) high = middle;
      else low = middle + 1;
    }
    groups[low]!.push(item);
  }
  return low;
}
