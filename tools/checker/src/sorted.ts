/** The index of the first item whose `field` is above `limit`, in a list sorted by that field. */
export function firstAbove<F extends string>(
  sorted: readonly Record<F, number>[],
  field: F,
  limit: number,
): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]![field] <= limit) low = middle + 1;
    else high = middle;
  }
  return low;
}
