// LREM searches a list and moves items to close the gap, so a script that calls it for each item
// would take quadratic time. In a script the gaps stay open, and are closed together before any
// other command can see the list.
import type { ByteString } from '@lockstep/model';
import type { CommandSpec, Execution } from '../state/command.ts';
import type { LargeCollection } from '../state/value.ts';
import { removeItems } from './list-items.ts';
import { ListSearch } from './list-search.ts';

interface Removals {
  readonly list: LargeCollection;
  readonly gaps: number[];
  /** The indexes of the first `indexed` items, by text, and how many of them are removed. */
  readonly found: Map<ByteString, { readonly indexes: number[]; removed: number }>;
  indexed: number;
  searched: number;
}

/** V8 hashes a much longer string by its length alone. */
const TEXT_BYTES_MAX = 8192;

const LEAVE_GAPS: ReadonlySet<string> = new Set(['llen', 'lrem', 'publish']);

const open = new WeakMap<Execution, Map<ByteString, Removals>>();

/**
 * Removes up to `count` items from the head on, or all for 0, and returns how many. If it returns
 * undefined, all gaps are closed and the caller must remove the items.
 */
export function removeInScript(
  execution: Execution,
  key: ByteString,
  list: LargeCollection,
  text: ByteString,
  count: number,
): number | undefined {
  const lists = open.get(execution) ?? new Map<ByteString, Removals>();
  if (count >= 0 && text.length <= TEXT_BYTES_MAX) {
    const removals: Removals = lists.get(key) ?? {
      list,
      gaps: [],
      found: new Map(),
      indexed: 0,
      searched: 0,
    };
    open.set(execution, lists.set(key, removals));
    const indexes = take(execution, removals, text, count || list.size);
    // Removing the last item deletes the key.
    if (removals.gaps.length + indexes.length < list.size) {
      for (const index of indexes) removals.gaps.push(index);
      return indexes.length;
    }
  }
  closeGaps(execution);
  return undefined;
}

/** By how much the list is shorter than its record says. */
export const gapsIn = (execution: Execution, key: ByteString): number =>
  open.get(execution)?.get(key)?.gaps.length ?? 0;

function take(execution: Execution, removals: Removals, text: ByteString, count: number): number[] {
  const { list, found } = removals;
  const matchesOf = (item: ByteString) =>
    found.get(item) ?? found.set(item, { indexes: [], removed: 0 }).get(item)!;
  const search = new ListSearch(execution, list);
  // Most scripts search a list once, so a search indexes only what the earlier ones have read.
  for (; removals.indexed < removals.searched; removals.indexed++) {
    const item = search.peek(removals.indexed);
    if (item.length <= TEXT_BYTES_MAX) matchesOf(item).indexes.push(removals.indexed);
  }
  const matches = matchesOf(text);
  const taken = matches.indexes.slice(matches.removed, matches.removed + count);
  for (; taken.length < count && removals.searched < list.size; removals.searched++) {
    if (search.itemAt(removals.searched) === text) taken.push(removals.searched);
  }
  matches.removed += taken.length;
  return taken;
}

/** Call before each command of a script. One without keys, such as FLUSHDB, may touch any list. */
export function closeGapsBefore(
  execution: Execution,
  spec: CommandSpec,
  argv: readonly ByteString[],
): void {
  const lists = open.get(execution);
  if (lists === undefined || LEAVE_GAPS.has(spec.name)) return;
  const hasOnlyKeys = spec.keys[0] > 0 && spec.wraps === undefined;
  if (!hasOnlyKeys || argv.some((word) => lists.has(word))) closeGaps(execution);
}

/** Call when a script ends, unless it is undone. */
export function closeGaps(execution: Execution): void {
  const lists = open.get(execution);
  if (lists === undefined) return;
  open.delete(execution);
  for (const [key, { list, gaps }] of lists) {
    gaps.sort((a, b) => a - b);
    if (gaps.length > 0) removeItems(execution, key, list, gaps);
  }
}
