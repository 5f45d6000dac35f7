import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { CommandSpec, DataCommand, Execution, KeyUse } from '../state/command.ts';
import { bridgedOwner, bridgedValue, ownerAsText } from '../state/locks/bridge.ts';
import { valueBytesMax } from '../state/request-limits.ts';
import { getText, isFree, replaceText, updateText } from '../values/access.ts';
import { formatSum, parseLongDouble } from '../values/long-double.ts';
import { CommandError, NOT_A_FLOAT, NOT_AN_INTEGER, OVERFLOW, wrongArity } from '../wire/errors.ts';
import {
  addIntegers,
  clampInteger,
  type Integer,
  parseInteger,
  requireInteger,
} from '../wire/integer.ts';
import { OK, type Reply } from '../wire/reply.ts';
import { addDoubles } from './legacy.ts';
import {
  ALL_KEYS,
  type Effects,
  FOR_LOCKS,
  family,
  GROW,
  GROW_FAST,
  type Keys,
  keysAt,
  NOT_FOR_LOCKS,
  oneKey,
  READ,
  READ_FAST,
} from './row.ts';

const TOO_LONG = 'ERR string exceeds maximum allowed size (proto-max-bulk-len)';

function get(execution: Execution, argv: readonly ByteString[]): Reply {
  if (execution.inScript) execution.tx?.late?.checked(argv[1]!);
  const bridged = bridgedValue(execution, argv[1]!);
  if (bridged?.kind === 'hash') return bridgedOwner(bridged);
  return (bridged && ownerAsText(execution, argv[1]!)) ?? getText(execution, argv[1]!) ?? null;
}

function mget(execution: Execution, argv: readonly ByteString[]): Reply {
  return argv.slice(1).map((key) => {
    const value = execution.get(key)?.value;
    return value?.kind === 'string' ? value.text : null;
  });
}

function setPairs(execution: Execution, argv: readonly ByteString[]): void {
  for (let i = 1; i < argv.length; i += 2) {
    replaceText(execution, argv[i]!, argv[i + 1]!);
    execution.notify('$', 'set', argv[i]!);
  }
}

function mset(execution: Execution, argv: readonly ByteString[]): Reply {
  if (argv.length % 2 === 0) return wrongArity('mset');
  setPairs(execution, argv);
  return OK;
}

function msetnx(execution: Execution, argv: readonly ByteString[]): Reply {
  if (argv.length % 2 === 0) return wrongArity('msetnx');
  for (let i = 1; i < argv.length; i += 2) {
    if (!isFree(execution, argv[i]!)) return 0;
  }
  setPairs(execution, argv);
  return 1;
}

function append(execution: Execution, argv: readonly ByteString[]): Reply {
  const text = (getText(execution, argv[1]!) ?? '') + argv[2]!;
  if (text.length > valueBytesMax(execution.reader)) throw new CommandError(TOO_LONG);
  updateText(execution, argv[1]!, text);
  execution.notify('$', 'append', argv[1]!);
  return text.length;
}

function strlen(execution: Execution, argv: readonly ByteString[]): Reply {
  return getText(execution, argv[1]!)?.length ?? 0;
}

function getrange(execution: Execution, argv: readonly ByteString[]): Reply {
  const start = clampInteger(requireInteger(argv[2]!));
  const end = clampInteger(requireInteger(argv[3]!));
  const text = ownerAsText(execution, argv[1]!) ?? getText(execution, argv[1]!) ?? '';
  if (start < 0 && end < 0 && start > end) return '';
  const from = Math.max(0, start < 0 ? text.length + start : start);
  const to = Math.max(0, end < 0 ? text.length + end : end);
  return from > to ? '' : text.slice(from, to + 1);
}

function setrange(execution: Execution, argv: readonly ByteString[]): Reply {
  const offset = clampInteger(requireInteger(argv[2]!));
  if (offset < 0) throw new CommandError('ERR offset is out of range');
  const piece = argv[3]!;
  const text = getText(execution, argv[1]!) ?? '';
  if (piece.length === 0) return text.length;
  if (offset + piece.length > valueBytesMax(execution.reader)) throw new CommandError(TOO_LONG);
  const head = text.slice(0, offset).padEnd(offset, '\0');
  const next = head + piece + text.slice(offset + piece.length);
  updateText(execution, argv[1]!, next, false);
  execution.notify('$', 'setrange', argv[1]!);
  return next.length;
}

/**
 * Redisson's fenced lock counts its tokens in a key, which a restore can roll back or lose. The
 * revision never decreases, so the counter is raised to it.
 */
function fencedTokenFloor({ tx, inScript }: Execution, key: ByteString): number | undefined {
  if (!inScript || tx === undefined || tx.featureLevel < SINCE.redissonTokens) return undefined;
  return key.startsWith('redisson_lock_token:') ? tx.nextRevision : undefined;
}

function increment(execution: Execution, key: ByteString, by: Integer, event: string): Reply {
  const text = getText(execution, key);
  const present = text === undefined ? 0 : parseInteger(text);
  if (present === undefined) throw new CommandError(NOT_AN_INTEGER);
  const floor = by === 1 ? fencedTokenFloor(execution, key) : undefined;
  const sum = floor !== undefined && floor > present ? floor : addIntegers(present, by);
  if (sum === undefined) throw new CommandError(OVERFLOW);
  // A script that reads a counter and then lowers it takes a permit.
  if (by < 0 && execution.tx?.late?.hasChecked(key)) execution.tx.late.takes();
  updateText(execution, key, String(sum));
  execution.notify('$', event, key);
  return sum;
}

function decrby(execution: Execution, argv: readonly ByteString[]): Reply {
  const by = requireInteger(argv[2]!);
  const negated = addIntegers(0, typeof by === 'number' ? -by : -by);
  if (negated === undefined) throw new CommandError('ERR decrement would overflow');
  return increment(execution, argv[1]!, negated, 'decrby');
}

function addLongDoubles(
  execution: Execution,
  texts: readonly ByteString[],
): ByteString | undefined {
  const [a, b] = texts.map((text) => parseLongDouble(execution, text));
  if (a === undefined || b === undefined) throw new CommandError(NOT_A_FLOAT);
  return formatSum(a, b);
}

function incrbyfloat(execution: Execution, argv: readonly ByteString[]): Reply {
  const texts = [getText(execution, argv[1]!) ?? '0', argv[2]!];
  const isLong = execution.reader.featureLevel >= SINCE.redisLongDouble;
  const shown = isLong ? addLongDoubles(execution, texts) : addDoubles(texts);
  if (shown === undefined) throw new CommandError('ERR increment would produce NaN or Infinity');
  updateText(execution, argv[1]!, shown);
  execution.notify('$', 'incrbyfloat', argv[1]!);
  return shown;
}

const { read, write } = family(['string']);
const VALUE = oneKey('RO access');
const COUNTER = oneKey('RW access update');
const EDITS: Effects = { ...NOT_FOR_LOCKS, bridged: { refused: 'Edit' } };
const COUNTS: Effects = { bridged: { refused: 'Counter' }, removal: undefined };
const pairs = (use: KeyUse): Keys => keysAt([1, -1, 2], use);

const incr: DataCommand = (execution, argv) => increment(execution, argv[1]!, 1, 'incrby');
const decr: DataCommand = (execution, argv) => increment(execution, argv[1]!, -1, 'decrby');
const incrby: DataCommand = (execution, argv) =>
  increment(execution, argv[1]!, requireInteger(argv[2]!), 'incrby');

export const stringCommands: readonly CommandSpec[] = [
  read('get', 2, READ_FAST, VALUE, 'Returns a string.', get),
  read('mget', -2, READ_FAST, keysAt(ALL_KEYS, 'RO access'), 'Returns several strings.', mget),
  write('mset', -3, GROW, pairs('OW update'), 'Sets several strings.', mset, FOR_LOCKS),
  write(
    'msetnx',
    -3,
    GROW,
    pairs('OW insert'),
    'Sets several strings if none of the keys exists.',
    msetnx,
    FOR_LOCKS,
  ),
  write('append', 3, GROW_FAST, oneKey('RW insert'), 'Appends to a string.', append, EDITS),
  read('strlen', 2, READ_FAST, oneKey('RO'), 'Returns the length of a string.', strlen),
  read('getrange', 4, READ, VALUE, 'Returns a part of a string.', getrange),
  read('substr', 4, READ, VALUE, 'Returns a part of a string; use GETRANGE.', getrange),
  write(
    'setrange',
    4,
    GROW,
    oneKey('RW update'),
    'Overwrites a part of a string.',
    setrange,
    EDITS,
  ),
  write('incr', 2, GROW_FAST, COUNTER, 'Adds one to an integer.', incr, COUNTS),
  write('decr', 2, GROW_FAST, COUNTER, 'Subtracts one from an integer.', decr, COUNTS),
  write('incrby', 3, GROW_FAST, COUNTER, 'Adds to an integer.', incrby, COUNTS),
  write('decrby', 3, GROW_FAST, COUNTER, 'Subtracts from an integer.', decrby, COUNTS),
  write(
    'incrbyfloat',
    3,
    GROW_FAST,
    COUNTER,
    'Adds to a floating-point number.',
    incrbyfloat,
    COUNTS,
  ),
];
