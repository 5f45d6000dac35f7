import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { BudgetExceeded } from '@lockstep/state-machine';
import type { Execution } from '../state/command.ts';
import { type ScanIndex, type ScanPage, scanHash } from '../state/scan.ts';
import { REDIS_NAMES } from '../state/tenant-names.ts';
import type { RedisRecord } from '../state/value.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { Matcher } from '../wire/glob.ts';
import { clampInteger, requireInteger } from '../wire/integer.ts';
import type { Reply } from '../wire/reply.ts';
import { matchesAtWorstCost, unlimitedPage } from './legacy.ts';
import type { PageBudget } from './page-budget.ts';

/** Hashes have 48 bits, so a cursor from here on is past the end. */
export const SCAN_CURSOR_MAX = 2 ** 48;
const COUNT_DEFAULT = 10;

export interface ScanOptions {
  readonly count: number;
  readonly pattern: ByteString;
  /** The value of the command's extra option, such as TYPE. */
  readonly other: ByteString | undefined;
  /** Whether the command's option without a value, such as NOVALUES, was given. */
  readonly flagged: boolean;
}

/** Throws `invalid cursor`. */
export function parseCursor(text: ByteString): number {
  if (!/^\d{1,20}$/.test(text)) throw new CommandError('ERR invalid cursor');
  return Number(text);
}

/** Parses MATCH, COUNT and the command's extra options, starting at `at`. */
export function parseScanOptions(
  argv: readonly ByteString[],
  at: number,
  otherName?: string,
  flagName?: string,
): ScanOptions {
  let count = COUNT_DEFAULT;
  let pattern = '*';
  let other: ByteString | undefined;
  let flagged = false;
  for (let i = at; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    if (word === flagName) {
      flagged = true;
      continue;
    }
    const value = argv[++i];
    if (value === undefined) throw new CommandError(SYNTAX_ERROR);
    if (word === 'MATCH') pattern = value;
    else if (word === otherName) other = value;
    else if (word === 'COUNT') {
      count = clampInteger(requireInteger(value));
      if (count < 1) throw new CommandError(SYNTAX_ERROR);
    } else throw new CommandError(SYNTAX_ERROR);
  }
  return { count, pattern, other, flagged };
}

/** COUNT is only a hint, and a longer page would stall other clients. */
export const PAGE_MAX = 10_000;
/** Steps per name on a page. */
export const NAME_STEPS = 6;
const RECORD_STEPS = 40;

/** Reads and charges for a page of names. */
export function pageOf(
  execution: Execution,
  index: ScanIndex,
  cursor: number,
  count: number,
  budget?: PageBudget,
): ScanPage {
  if (execution.reader.featureLevel < SINCE.redisScanCosts)
    return unlimitedPage(execution, index, cursor, count);
  const page = index.page(cursor, Math.min(count, PAGE_MAX, budget?.namesMax ?? PAGE_MAX));
  execution.spend(page.keys.length * NAME_STEPS);
  return page;
}

export const isVisible = ({ tenant, db }: Execution, key: ByteString): boolean =>
  tenant === undefined || tenant.may('read', REDIS_NAMES, key, db);

export const seesAllKeys = ({ tenant, db }: Execution): boolean =>
  tenant === undefined || tenant.database === db;

/** A tenant's page reads at least this many keys, of which few may be its own. */
const TENANT_PAGE_MIN = 1000;
const CURSOR_STEP = 2 ** 32;

/** A page of a database. A tenant gets its own keys, and no other key's hash as the cursor. */
export function keyPageOf(
  execution: Execution,
  index: ScanIndex,
  cursor: number,
  count: number,
  budget?: PageBudget,
): ScanPage {
  if (seesAllKeys(execution)) return pageOf(execution, index, cursor, count, budget);
  const page = pageOf(execution, index, cursor, Math.max(count, TENANT_PAGE_MIN), budget);
  const keys = page.keys.filter((key) => isVisible(execution, key));
  if (page.next === 0) return { keys, next: 0 };
  const afterOwn = keys.length === 0 ? 0 : scanHash(keys.at(-1)!) + 1;
  const next = Math.max(afterOwn, page.next - (page.next % CURSOR_STEP));
  return { keys, next: next > cursor ? next : page.next };
}

/**
 * The reply of a scan, with the items of as many names as the budget allows. It covers at least the
 * names with the first hash, so that the cursor advances.
 */
export function pageReply(
  budget: PageBudget,
  { keys, next }: ScanPage,
  itemsOf: (name: ByteString) => readonly Reply[],
): Reply {
  const found: Reply[] = [];
  const mayEndAt = (name: ByteString): boolean => scanHash(name) !== scanHash(keys[0]!);
  for (const name of keys) {
    if (!budget.mayExamine(name) && mayEndAt(name)) return [String(scanHash(name)), found];
    const items = itemsOf(name);
    if (!budget.reserve(items) && mayEndAt(name)) return [String(scanHash(name)), found];
    found.push(...items);
  }
  return [String(next), found];
}

/** Reads and charges for the record of a key on a page. */
export function recordOnPage(execution: Execution, key: ByteString): RedisRecord | undefined {
  if (execution.reader.featureLevel >= SINCE.redisScanCosts) execution.spend(RECORD_STEPS);
  return execution.get(key);
}

/** Matches a key or member, and charges for the work. */
export function matches(execution: Execution, pattern: ByteString, name: ByteString): boolean {
  if (pattern === '*') return true;
  if (execution.reader.featureLevel < SINCE.redisScanCosts)
    return matchesAtWorstCost(execution, pattern, name);
  const matcher = new Matcher();
  const fits = matcher.matches(pattern, name);
  if (matcher.isSpent) throw new BudgetExceeded('a pattern takes too long');
  execution.spend(matcher.budgetSteps);
  return fits;
}
