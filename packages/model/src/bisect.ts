/**
 * Binary search: the first position from `low` on for which `isBefore` is false, or `high` if there
 * is none below it. `isBefore` must be false for all later positions too.
 */
export function bisect(low: number, high: number, isBefore: (at: number) => boolean): number {
  while (low < high) {
    const middle = low + ((high - low) >>> 1);
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
