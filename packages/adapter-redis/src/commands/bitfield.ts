// BITFIELD reads and writes integers of any width in a string. Bit 0 is the first byte's highest.

import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { CommandSpec, Execution, KeyUse } from '../state/command.ts';
import { valueBytesMax } from '../state/request-limits.ts';
import { getText, updateText } from '../values/access.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { clampInteger, narrow, parseInteger, requireInteger } from '../wire/integer.ts';
import type { Reply } from '../wire/reply.ts';
import { family, GROW, NOT_FOR_LOCKS, oneKey, READ_FAST } from './row.ts';

const BAD_TYPE =
  'ERR Invalid bitfield type. Use something like i16 u8. ' +
  'Note that u64 is not supported but i64 is.';
const BAD_OFFSET = 'ERR bit offset is not an integer or out of range';
const TOO_LONG = 'ERR string exceeds maximum allowed size (proto-max-bulk-len)';
/** Redis's strings have at most 512 MiB. A read may go that far, beyond our own limit. */
const OFFSET_END = 2 ** 32;
/** Steps for each argument, which cover parsing and the arithmetic on bigints. */
const ARGUMENT_STEPS = 8;

interface Field {
  readonly isSigned: boolean;
  readonly bits: number;
  readonly offset: number;
}

interface Operation {
  readonly verb: string;
  readonly field: Field;
  /** The new value, or the increment. */
  readonly operand: bigint;
  readonly overflow: string;
}

/** The number of arguments after each keyword. */
const ARGUMENTS = new Map([
  ['GET', 2],
  ['SET', 3],
  ['INCRBY', 3],
  ['OVERFLOW', 1],
]);

/** A long word is no keyword, and converting it would cost time. */
const keyword = (word: ByteString): string => word.slice(0, 9).toUpperCase();

function parseField(type: ByteString, position: ByteString): Field {
  const isSigned = type[0] === 'i';
  const bits = isSigned || type[0] === 'u' ? clampInteger(parseInteger(type.slice(1)) ?? 0) : 0;
  if (bits < 1 || bits > (isSigned ? 64 : 63)) throw new CommandError(BAD_TYPE);
  const isIndex = position[0] === '#';
  const number = clampInteger(parseInteger(isIndex ? position.slice(1) : position) ?? -1);
  const offset = isIndex ? number * bits : number;
  if (offset < 0 || offset >= OFFSET_END) throw new CommandError(BAD_OFFSET);
  return { isSigned, bits, offset };
}

function parseOperations(execution: Execution, argv: readonly ByteString[]): Operation[] {
  execution.spend(ARGUMENT_STEPS * argv.length);
  const operations: Operation[] = [];
  let overflow = 'WRAP';
  for (let at = 2; at < argv.length;) {
    const verb = keyword(argv[at]!);
    const count = ARGUMENTS.get(verb);
    if (count === undefined || at + count >= argv.length) throw new CommandError(SYNTAX_ERROR);
    if (verb === 'OVERFLOW') {
      overflow = keyword(argv[at + 1]!);
      const isKnown = overflow === 'WRAP' || overflow === 'SAT' || overflow === 'FAIL';
      if (!isKnown) throw new CommandError('ERR Invalid OVERFLOW type specified');
    } else {
      const field = parseField(argv[at + 1]!, argv[at + 2]!);
      const operand = verb === 'GET' ? 0n : BigInt(requireInteger(argv[at + 3]!));
      operations.push({ verb, field, operand, overflow });
    }
    at += 1 + count;
  }
  return operations;
}

const wrap = ({ isSigned, bits }: Field, value: bigint): bigint =>
  isSigned ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value);

/** The bytes that hold a field, and the number of bits after it in the last one. */
function spanOf({ offset, bits }: Field): { first: number; end: number; spare: bigint } {
  const end = Math.ceil((offset + bits) / 8);
  return { first: Math.floor(offset / 8), end, spare: BigInt(8 * end - offset - bits) };
}

/** A string with endless zeros after it. Changes are kept apart, so that it is copied only once. */
class Bits {
  readonly #text: ByteString;
  readonly #changed = new Map<number, number>();

  constructor(text: ByteString) {
    this.#text = text;
  }

  get(field: Field): bigint {
    const { first, end, spare } = spanOf(field);
    return wrap(field, this.#bytes(first, end) >> spare);
  }

  set(field: Field, value: bigint): void {
    const { first, end, spare } = spanOf(field);
    const mask = BigInt.asUintN(field.bits, -1n) << spare;
    let bytes = (this.#bytes(first, end) & ~mask) | ((value << spare) & mask);
    for (let at = end - 1; at >= first; at--, bytes >>= 8n) {
      this.#changed.set(at, Number(bytes & 0xffn));
    }
  }

  /** `length` must cover every change. */
  toText(length: number): ByteString {
    const text = this.#text.padEnd(length, '\0');
    const pieces: ByteString[] = [];
    let from = 0;
    for (const at of Uint32Array.from(this.#changed.keys()).sort()) {
      pieces.push(text.slice(from, at), String.fromCharCode(this.#changed.get(at)!));
      from = at + 1;
    }
    pieces.push(text.slice(from));
    return pieces.join('');
  }

  #bytes(first: number, end: number): bigint {
    let bytes = 0n;
    for (let at = first; at < end; at++) {
      bytes = (bytes << 8n) | BigInt(this.#changed.get(at) ?? (this.#text.charCodeAt(at) || 0));
    }
    return bytes;
  }
}

/** The field's next value, or undefined if it overflows under OVERFLOW FAIL. */
function nextValue(
  { verb, field, operand, overflow }: Operation,
  before: bigint,
): bigint | undefined {
  // Redis takes a negative value for an unsigned field as a very large one.
  const given = field.isSigned ? operand : BigInt.asUintN(64, operand);
  const exact = verb === 'INCRBY' ? before + operand : given;
  const wrapped = wrap(field, exact);
  if (wrapped === exact || overflow === 'WRAP') return wrapped;
  if (overflow === 'FAIL') return undefined;
  const highest = BigInt.asUintN(field.bits - Number(field.isSigned), -1n);
  const lowest = field.isSigned ? -highest - 1n : 0n;
  return exact > 0n ? highest : lowest;
}

function perform(execution: Execution, key: ByteString, operations: readonly Operation[]): Reply {
  const text = getText(execution, key) ?? '';
  const writes = operations.filter(({ verb }) => verb !== 'GET');
  const length = writes.reduce((most, { field }) => Math.max(most, spanOf(field).end), text.length);
  const grows = length > text.length;
  if (grows && length > valueBytesMax(execution.reader)) throw new CommandError(TOO_LONG);
  const bits = new Bits(text);
  let hasChanged = false;
  const replies = operations.map((operation): Reply => {
    const before = bits.get(operation.field);
    if (operation.verb === 'GET') return narrow(before)!;
    const after = nextValue(operation, before);
    if (after === undefined) return null;
    bits.set(operation.field, after);
    hasChanged ||= grows || after !== before;
    return narrow(operation.verb === 'SET' ? before : after)!;
  });
  // As in Redis, the string grows even if every write fails, but without a notification.
  if (hasChanged || grows) {
    const onlyAdds = writes.every(({ verb }) => verb === 'INCRBY');
    updateText(execution, key, bits.toText(length), onlyAdds);
  }
  if (hasChanged) execution.notify('$', 'setbit', key);
  return replies;
}

function bitfield(execution: Execution, argv: readonly ByteString[]): Reply {
  return perform(execution, argv[1]!, parseOperations(execution, argv));
}

function bitfieldRo(execution: Execution, argv: readonly ByteString[]): Reply {
  const operations = parseOperations(execution, argv);
  if (operations.some(({ verb }) => verb !== 'GET')) {
    throw new CommandError('ERR BITFIELD_RO only supports the GET subcommand');
  }
  return perform(execution, argv[1]!, operations);
}

/** A malformed request counts as a write. */
function accessOf(argv: readonly ByteString[]): KeyUse {
  for (let at = 2; at < argv.length; at++) {
    const verb = keyword(argv[at]!);
    if (verb !== 'GET' && verb !== 'OVERFLOW') return 'RW access update';
    at += ARGUMENTS.get(verb)!;
    if (at >= argv.length) return 'RW access update';
  }
  return 'RO access';
}

const { read, write } = family(['bitmap'], SINCE.redisBitfield);

export const bitfieldCommands: readonly CommandSpec[] = [
  write(
    'bitfield',
    -2,
    GROW,
    oneKey('RW access update variable_flags'),
    'Reads, sets and adds to integers in a string.',
    bitfield,
    { ...NOT_FOR_LOCKS, bridged: { refused: 'Counter' }, accessOf },
  ),
  read('bitfield_ro', -2, READ_FAST, oneKey('RO access'), 'BITFIELD that only reads.', bitfieldRo),
];
