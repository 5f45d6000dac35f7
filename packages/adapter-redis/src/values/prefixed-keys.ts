// KEYS and SCAN for a pattern with a fixed beginning. They pay only for the keys that begin so.
import type { ByteString } from '@lockstep/model';
import { countWork, noteProgress, SINCE, WORK } from '@lockstep/model';
import type { Execution } from '../state/command.ts';
import { type ScanIndex, type ScanPage, scanHash } from '../state/scan.ts';
import { REDIS_NAMES } from '../state/tenant-names.ts';
import { fixedPrefix } from '../wire/glob.ts';
import type { PageBudget } from './page-budget.ts';
import {
  isVisible,
  matches,
  NAME_STEPS,
  PAGE_MAX,
  type ScanOptions,
  seesAllKeys,
} from './scan-options.ts';

/** A scan that finds too many keys is not charged for the search, so the search must be short. */
const KEYS_PER_COUNT_MAX = 100;

/** Undefined if the command has to read the whole database. */
function prefixOf(execution: Execution, pattern: ByteString): ByteString | undefined {
  if (execution.reader.featureLevel < SINCE.redisPrefixes) return undefined;
  const prefix = fixedPrefix(pattern);
  if (prefix === '') return undefined;
  // The charge would tell a tenant how the keys of other tenants begin.
  const isOwn = seesAllKeys(execution) || execution.tenant!.mayUnder('read', REDIS_NAMES, prefix);
  return isOwn ? prefix : undefined;
}

interface Hashed {
  readonly key: ByteString;
  readonly hash: number;
}

function inHashOrder(keys: readonly ByteString[], from = 0): Hashed[] {
  countWork(WORK.visit * keys.length);
  return keys
    .map((key) => ({ key, hash: scanHash(key) }))
    .filter(({ hash }) => hash >= from)
    .sort((a, b) => {
      noteProgress(1);
      return a.hash - b.hash || (a.key < b.key ? -1 : 1);
    });
}

/** The reply of KEYS. Undefined without a prefix, or if over `countMax` keys begin with it. */
export function prefixedKeys(
  execution: Execution,
  index: ScanIndex,
  pattern: ByteString,
  countMax: number,
): ByteString[] | undefined {
  const prefix = prefixOf(execution, pattern);
  if (prefix === undefined) return undefined;
  const keys = index.withPrefix(prefix, countMax);
  execution.spend(NAME_STEPS * (keys?.length ?? countMax));
  if (keys === undefined) return undefined;
  const found = keys.filter((key) => isVisible(execution, key) && matches(execution, pattern, key));
  return inHashOrder(found).map(({ key }) => key);
}

/**
 * A page of SCAN that skips the keys without the prefix, so that a script can scan to the end.
 * Other clients have a budget for each page, and use SCAN to avoid the search's first stall.
 */
export function prefixedPage(
  execution: Execution,
  index: ScanIndex,
  cursor: number,
  { pattern, count }: ScanOptions,
  { namesMax }: PageBudget,
): ScanPage | undefined {
  const prefix = execution.inScript ? prefixOf(execution, pattern) : undefined;
  if (prefix === undefined) return undefined;
  // Each page hashes all keys with the prefix. Above this many, plain pages cost less in all.
  const breakEven = Math.floor(Math.sqrt(index.size * count));
  const keys = index.withPrefix(prefix, Math.min(breakEven, KEYS_PER_COUNT_MAX * count, PAGE_MAX));
  if (keys === undefined) return undefined;
  const steps = keys.reduce((sum, key) => sum + NAME_STEPS + (key.length >> 4), 0);
  if (steps > NAME_STEPS * namesMax) return undefined;
  execution.spend(steps);
  const left = inHashOrder(
    keys.filter((key) => isVisible(execution, key)),
    cursor,
  );
  let end = Math.min(count, left.length);
  while (end < left.length && left[end]!.hash === left[end - 1]!.hash) end++;
  return { keys: left.slice(0, end).map(({ key }) => key), next: left[end]?.hash ?? 0 };
}
