// Lists that are filled and emptied all the time, and mostly hold one item. V8 reserves 17 slots at
// the first `push` to an empty array, and calls into its runtime to empty one.

/** The empty list. V8 would give `[]` the shape of an array of integers. */
export const NONE: readonly never[] = [undefined as never].slice(1);

/** Appends the item. The result replaces `list`, which the caller must own unless it is empty. */
export function withItem<T>(list: readonly T[], item: T): readonly T[] {
  if (list.length === 0) return [item];
  (list as T[]).push(item);
  return list;
}

/** Removes the first items. The result replaces `list`, as with `withItem`. */
export function withoutFirst<T>(list: readonly T[], count: number): readonly T[] {
  if (count >= list.length) return NONE;
  (list as T[]).splice(0, count);
  return list;
}
