import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { CommandSpec, Execution } from '../state/command.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { clampInteger, requireInteger } from '../wire/integer.ts';
import type { Reply } from '../wire/reply.ts';
import { family, keysAt, READ, TWO_KEYS } from './row.ts';

/** Table cells per budget step. */
const CELLS_PER_STEP = 2;
/** Fixed steps for allocating the table. */
const TABLE_STEPS = 20;

/** A part of the subsequence that is contiguous in both strings, with its offset in each. */
interface Match {
  inA: number;
  inB: number;
  length: number;
}

function textAt(execution: Execution, key: ByteString): ByteString {
  const value = execution.get(key)?.value;
  if (value === undefined) return '';
  if (value.kind === 'string') return value.text;
  throw new CommandError('ERR The specified keys must contain string values');
}

function parseOptions(argv: readonly ByteString[]) {
  const options = { len: false, idx: false, withLength: false, lengthMin: 0 };
  for (let i = 3; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    if (word === 'LEN') options.len = true;
    else if (word === 'IDX') options.idx = true;
    else if (word === 'WITHMATCHLEN') options.withLength = true;
    else if (word === 'MINMATCHLEN' && i + 1 < argv.length) {
      options.lengthMin = clampInteger(requireInteger(argv[++i]!));
    } else throw new CommandError(SYNTAX_ERROR);
  }
  if (options.len && options.idx) {
    throw new CommandError('ERR If you want both the length and indexes, please just use IDX.');
  }
  return options;
}

/** Row i, column j: the length for the first i bytes of `a` and the first j of `b`. */
function lengthsOf(a: ByteString, b: ByteString): Uint32Array {
  const width = b.length + 1;
  const lengths = new Uint32Array((a.length + 1) * width);
  for (let i = 0; i < a.length; i++) {
    const byte = a.charCodeAt(i);
    for (let j = 0, at = (i + 1) * width + 1; j < b.length; j++, at++) {
      lengths[at] =
        byte === b.charCodeAt(j)
          ? lengths[at - width - 1]! + 1
          : Math.max(lengths[at - width]!, lengths[at - 1]!);
    }
  }
  return lengths;
}

/** Returns the last match first. On a tie it steps back in `b`, as Redis does. */
function matchesOf(a: ByteString, b: ByteString): Match[] {
  const lengths = lengthsOf(a, b);
  const width = b.length + 1;
  const matches: Match[] = [];
  for (let i = a.length, j = b.length; i > 0 && j > 0;) {
    let length = 0;
    for (; i > 0 && a[i - 1] === b[j - 1]; i--, j--) length++;
    if (length > 0) matches.push({ inA: i, inB: j, length });
    else if (lengths[(i - 1) * width + j]! > lengths[i * width + j - 1]!) i--;
    else j--;
  }
  return matches;
}

function lcs(execution: Execution, argv: readonly ByteString[]): Reply {
  const a = textAt(execution, argv[1]!);
  const b = textAt(execution, argv[2]!);
  const { len, idx, withLength, lengthMin } = parseOptions(argv);
  execution.spend(TABLE_STEPS + Math.ceil(((a.length + 1) * (b.length + 1)) / CELLS_PER_STEP));
  const matches = matchesOf(a, b);
  const common = matches.reduce((rest, { inA, length }) => a.slice(inA, inA + length) + rest, '');
  if (!idx) return len ? common.length : common;
  const shown = matches
    .filter(({ length }) => length >= lengthMin)
    .map(({ inA, inB, length }): Reply => {
      const ranges = [inA, inB].map((from) => [from, from + length - 1]);
      return withLength ? [...ranges, length] : ranges;
    });
  return { kind: 'map', items: ['matches', shown, 'len', common.length] };
}

const { read } = family(['string'], SINCE.redisCommands);

/** LCS key key [LEN] [IDX] [MINMATCHLEN n] [WITHMATCHLEN]. */
export const lcsCommand: CommandSpec = {
  ...read(
    'lcs',
    -3,
    READ,
    keysAt(TWO_KEYS, 'RO access'),
    'Finds the longest common subsequence of two strings.',
    lcs,
  ),
  // Its table grows with the product of the lengths.
  isOpenEnded: true,
};
