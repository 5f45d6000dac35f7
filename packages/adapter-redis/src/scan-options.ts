import type { ByteString } from '@lockstep/model';
import type { Execution } from './command.ts';
import { CommandError, SYNTAX_ERROR } from './errors.ts';
import { globMatches, globSteps } from './glob.ts';
import { clampInteger, requireInteger } from './integer.ts';

/** Hashes have 48 bits; a cursor beyond them is at the end. */
export const SCAN_CURSOR_MAX = 2 ** 48;
const COUNT_DEFAULT = 10;

export interface ScanOptions {
  readonly count: number;
  readonly pattern: ByteString;
  /** Value of the option that one command has beside MATCH and COUNT. */
  readonly other: ByteString | undefined;
  /** Whether the option without a value was given, for a command that has one. */
  readonly flagged: boolean;
}

/** Throws `invalid cursor`. */
export function parseCursor(text: ByteString): number {
  if (!/^\d{1,20}$/.test(text)) throw new CommandError('ERR invalid cursor');
  return Number(text);
}

/** `MATCH pattern`, `COUNT n` and perhaps one more, from `at` on. */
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

/** Whether a key or member matches; the work is counted. */
export function matches(execution: Execution, pattern: ByteString, name: ByteString): boolean {
  execution.spend(globSteps(pattern, name));
  return pattern === '*' || globMatches(pattern, name);
}
