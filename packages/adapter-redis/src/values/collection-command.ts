import type { ByteString } from '@lockstep/model';
import { elementsOf } from '../state/collections.ts';
import type { DataCommand, Execution } from '../state/command.ts';
import type { Collection, Element } from '../state/value.ts';
import { CommandError, NOT_AN_INTEGER } from '../wire/errors.ts';
import { clampInteger, parseInteger } from '../wire/integer.ts';
import { flatItems, type Reply } from '../wire/reply.ts';
import { membersOf, memberValue } from './members.ts';
import { PageBudget } from './page-budget.ts';
import {
  matches,
  pageOf,
  pageReply,
  parseCursor,
  parseScanOptions,
  SCAN_CURSOR_MAX,
} from './scan-options.ts';

/** Parses a count. Throws `otherwise` if it is not an integer. */
export function countOf(text: ByteString, otherwise: ByteString): number {
  const count = parseInteger(text);
  if (count === undefined) throw new CommandError(otherwise);
  return clampInteger(count);
}

/** Parses the count of a random selection. An extreme negative count has its own error. */
export function randomCount(text: ByteString): number {
  const count = countOf(text, NOT_AN_INTEGER);
  if (count > Number.MIN_SAFE_INTEGER) return count;
  throw new CommandError('ERR value is out of range');
}

export function notNegative(text: ByteString, otherwise: ByteString): number {
  const count = countOf(text, otherwise);
  if (count < 0) throw new CommandError(otherwise);
  return count;
}

/** SSCAN, HSCAN and ZSCAN. As in Redis, a small collection is returned whole. */
export function scanCommand(
  find: (execution: Execution, key: ByteString) => Collection | undefined,
  shown: (element: Element) => readonly Reply[],
  withoutValue?: (element: Element) => readonly Reply[],
): DataCommand {
  const flagName = withoutValue && 'NOVALUES';
  return (execution, argv) => {
    const cursor = parseCursor(argv[2]!);
    const value = find(execution, argv[1]!);
    if (value === undefined) return ['0', []];
    const { count, pattern, flagged } = parseScanOptions(argv, 3, undefined, flagName);
    if (cursor >= SCAN_CURSOR_MAX) return ['0', []];
    const itemsOf = flagged ? withoutValue! : shown;
    const isWanted = ({ name }: Element): boolean => matches(execution, pattern, name);
    if (value.elements !== undefined) {
      return ['0', flatItems([...membersOf(execution, value)].filter(isWanted), itemsOf)];
    }
    const { names } = elementsOf(execution.reader, execution.db, value);
    const budget = new PageBudget(execution, pattern);
    return pageReply(budget, pageOf(execution, names, cursor, count, budget), (name) => {
      const element = { name, value: memberValue(execution, value, name)! };
      return isWanted(element) ? itemsOf(element) : [];
    });
  };
}
