import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { CommandSpec, Execution } from '../state/command.ts';
import { deleteKey, getText, setExpiry, updateText } from '../values/access.ts';
import { type ExpiryUnit, isExpiryUnit, positiveExpiry } from '../values/expiry.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { formatFloat, parseFloatStrict } from '../wire/float.ts';
import { narrow, parseInteger } from '../wire/integer.ts';
import type { Reply } from '../wire/reply.ts';
import { oneKey } from './row.ts';

/** A bigint for BYINT, a number for BYFLOAT. One call never mixes them. */
type Amount = bigint | number;

interface Options {
  by: Amount;
  isFloat: boolean;
  lower: Amount;
  upper: Amount;
  saturate: boolean;
  persist: boolean;
  /** ENX: set the expiry only if the key has none. */
  onlyFirst: boolean;
  unit?: ExpiryUnit;
  time?: ByteString;
}

const WITH_VALUE = new Set(['BYINT', 'BYFLOAT', 'LBOUND', 'UBOUND', 'EX', 'PX', 'EXAT', 'PXAT']);
const ALONE = new Set(['SATURATE', 'PERSIST', 'ENX']);

/** `name` appears in the error. */
function parseAmount(text: ByteString, isFloat: boolean, name: string): Amount {
  const amount = isFloat ? parseFloatStrict(text) : parseInteger(text);
  if (amount !== undefined) return isFloat ? amount : BigInt(amount);
  const wanted = isFloat ? 'a valid float' : 'an integer or out of range';
  throw new CommandError(`ERR ${name} is not ${wanted}`);
}

function requireFinite(amount: Amount, name: string): void {
  if (!Number.isFinite(Number(amount))) throw new CommandError(`ERR ${name} cannot be Infinity`);
}

/** Options may come in any order and case. Repeated or conflicting ones are a syntax error. */
function parseWords(argv: readonly ByteString[]): ReadonlyMap<string, ByteString> {
  const words = new Map<string, ByteString>();
  for (let i = 2; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    const value = WITH_VALUE.has(word) ? argv[++i] : '';
    const isKnown = WITH_VALUE.has(word) || ALONE.has(word);
    if (!isKnown || value === undefined || words.has(word)) throw new CommandError(SYNTAX_ERROR);
    words.set(word, value);
  }
  const count = (...some: string[]) => some.filter((word) => words.has(word)).length;
  const times = count('EX', 'PX', 'EXAT', 'PXAT');
  const isMixed = count('BYINT', 'BYFLOAT') > 1 || count('ENX', 'PERSIST') > 1;
  if (isMixed || times + count('PERSIST') > 1) throw new CommandError(SYNTAX_ERROR);
  if (count('ENX') > times) throw new CommandError('ERR ENX flag requires an expiration');
  return words;
}

function parseOptions(argv: readonly ByteString[]): Options {
  const words = parseWords(argv);
  const isFloat = words.has('BYFLOAT');
  const amountOf = (word: string, otherwise: Amount, name = word) => {
    const text = words.get(word);
    return text === undefined ? otherwise : parseAmount(text, isFloat, name);
  };
  const options: Options = {
    isFloat,
    by: amountOf(isFloat ? 'BYFLOAT' : 'BYINT', 1n, 'Increment'),
    lower: amountOf('LBOUND', isFloat ? -Number.MAX_VALUE : -(2n ** 63n)),
    upper: amountOf('UBOUND', isFloat ? Number.MAX_VALUE : 2n ** 63n - 1n),
    saturate: words.has('SATURATE'),
    persist: words.has('PERSIST'),
    onlyFirst: words.has('ENX'),
  };
  requireFinite(options.by, 'BYFLOAT increment');
  if (options.lower > options.upper) {
    throw new CommandError("ERR LBOUND can't be greater than UBOUND");
  }
  for (const [word, time] of words) {
    if (isExpiryUnit(word)) Object.assign(options, { unit: word, time });
  }
  return options;
}

/** Out of bounds, the sum is clamped with SATURATE, and undefined without it. */
function sumWithin(present: Amount, { by, lower, upper, saturate }: Options): Amount | undefined {
  const sum =
    typeof present === 'number' && typeof by === 'number'
      ? present + by
      : BigInt(present) + BigInt(by);
  const within = sum < lower ? lower : sum > upper ? upper : sum;
  return within === sum || saturate ? within : undefined;
}

function difference(a: Amount, b: Amount): Amount {
  return typeof a === 'number' && typeof b === 'number' ? a - b : BigInt(a) - BigInt(b);
}

/** Throws beyond 64 bits, as when SATURATE moves the value from one extreme to the other. */
function shown(amount: Amount): Reply {
  if (typeof amount === 'number') {
    requireFinite(amount, 'applied increment');
    return { kind: 'double', value: amount };
  }
  const integer = narrow(amount);
  if (integer === undefined) throw new CommandError('ERR applied increment would overflow');
  return integer;
}

/** Returns the new value and the change, or `[value, 0]` if nothing changed. */
function increx(execution: Execution, argv: readonly ByteString[]): Reply {
  const key = argv[1]!;
  const options = parseOptions(argv);
  const { isFloat, unit, time } = options;
  const expiry = unit && positiveExpiry(execution, unit, time!, 'increx');
  const present = parseAmount(getText(execution, key) ?? '0', isFloat, 'value');
  requireFinite(present, 'value');
  const next = sumWithin(present, options);
  if (next === undefined) return [shown(present), shown(isFloat ? 0 : 0n)];
  const reply = [shown(next), shown(difference(next, present))];
  const written = typeof next === 'number' ? formatFloat(next) : String(next);
  const record = updateText(execution, key, written);
  execution.notify('$', isFloat ? 'incrbyfloat' : 'incrby', key);
  const isKept = options.onlyFirst && record.deadline !== 0;
  if (expiry?.past && !isKept) deleteKey(execution, key);
  else if (expiry !== undefined && !isKept) {
    setExpiry(execution, key, record, expiry);
    execution.notify('g', 'expire', key);
  } else if (options.persist && record.deadline !== 0) {
    setExpiry(execution, key, record, undefined);
    execution.notify('g', 'persist', key);
  }
  return reply;
}

export const increxCommand: CommandSpec = {
  name: 'increx',
  arity: -2,
  flags: ['write', 'denyoom', 'fast'],
  ...oneKey('RW access update'),
  categories: ['string'],
  bridged: { refused: 'Counter' },
  removal: undefined,
  summary: 'Adds to a number within bounds and sets its expiry.',
  run: increx,
  level: SINCE.redisCommands,
};
