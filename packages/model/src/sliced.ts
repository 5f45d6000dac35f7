/**
 * Interruptible work whose cost grows with the store. It yields after each small step, and its
 * driver decides how many steps fit into one event loop iteration. The state may change at every
 * yield.
 */
export type Sliced<T> = Generator<void, T, void>;

/** Runs of this length are sorted in one step, and a merge moves as many items per step. */
const SORT_STEP_ITEMS = 64;
const CHUNK_CHARACTERS = 64 * 1024;

/** Does all the work at once. */
export function runWhole<T>(work: Sliced<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** One step per item; results that are undefined are left out. */
export function* mapSliced<T, R>(items: Iterable<T>, map: (item: T) => R | undefined): Sliced<R[]> {
  const results: R[] = [];
  for (const item of items) {
    const result = map(item);
    if (result !== undefined) results.push(result);
    yield;
  }
  return results;
}

/** A sorted copy; stable. */
export function* sortSliced<T>(items: readonly T[], compare: (a: T, b: T) => number): Sliced<T[]> {
  let from: T[] = [];
  for (let first = 0; first < items.length; first += SORT_STEP_ITEMS) {
    from.push(...items.slice(first, first + SORT_STEP_ITEMS).sort(compare));
    yield;
  }
  let to = from.slice();
  for (let width = SORT_STEP_ITEMS; width < items.length; width *= 2) {
    for (let first = 0; first < items.length; first += 2 * width) {
      const middle = Math.min(first + width, items.length);
      const end = Math.min(middle + width, items.length);
      for (let at = first, left = first, right = middle; at < end; at++) {
        const isLeft = right === end || (left < middle && compare(from[left]!, from[right]!) <= 0);
        to[at] = from[isLeft ? left++ : right++]!;
        if (at % SORT_STEP_ITEMS === 0) yield;
      }
    }
    [from, to] = [to, from];
  }
  return from;
}

export const ascending = <K extends string | number | bigint>(a: K, b: K): number =>
  a < b ? -1 : a > b ? 1 : 0;

/** Items by key, keys ascending. It sorts, because a large Map grows in one long step. */
export function* groupSliced<T, K extends string | number>(
  items: readonly T[],
  keyOf: (item: T) => K,
): Sliced<[key: K, items: T[]][]> {
  const groups: [K, T[]][] = [];
  for (const item of yield* sortSliced(items, (a, b) => ascending(keyOf(a), keyOf(b)))) {
    const last = groups.at(-1);
    if (last?.[0] === keyOf(item)) last[1].push(item);
    else groups.push([keyOf(item), [item]]);
    yield;
  }
  return groups;
}

/** Joins small pieces of text into chunks that are worth a write. */
export function* chunksOf(pieces: Iterable<string>): Generator<string, void> {
  let chunk = '';
  for (const piece of pieces) {
    chunk += piece;
    if (chunk.length < CHUNK_CHARACTERS) continue;
    yield chunk;
    chunk = '';
  }
  if (chunk !== '') yield chunk;
}
