import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { ownerAfterKey } from '../local/locks/removal.ts';
import type { CommandSpec, Execution } from '../state/command.ts';
import { admitToken, keyFence, parseToken } from '../state/fence.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { noteUseAsLock } from '../state/locks/value-use.ts';
import { reportRefusedOwner } from '../state/redlock.ts';
import type { RedisRecord } from '../state/value.ts';
import {
  deleteKey,
  getText,
  isFree,
  mayTakeAbsent,
  replaceText,
  setExpiry,
  textOf,
  writing,
} from '../values/access.ts';
import { renewIfBridged } from '../values/bridged-claims.ts';
import { type Comparison, countedDigest, holdsFor, isComparison } from '../values/comparison.ts';
import { type Expiry, type ExpiryUnit, isExpiryUnit, positiveExpiry } from '../values/expiry.ts';
import { CommandError, SYNTAX_ERROR, wrongArity } from '../wire/errors.ts';
import { parseInteger } from '../wire/integer.ts';
import { keyword } from '../wire/keyword.ts';
import { OK, type Reply } from '../wire/reply.ts';
import { isEquality, requiresValue, revealsValue } from './comparing.ts';
import {
  countedKeys,
  FOR_LOCKS,
  family,
  GROW,
  GROW_FAST,
  NOT_FOR_LOCKS,
  oneKey,
  READ_FAST,
  WRITE_FAST,
} from './row.ts';

type Condition = { readonly kind: 'NX' | 'XX' } | Comparison;

const NX: Condition = { kind: 'NX' };
const XX: Condition = { kind: 'XX' };

interface SetOptions {
  condition: Condition | undefined;
  get: boolean;
  keepTtl: boolean;
  fence: boolean;
  unit: ExpiryUnit | undefined;
  amount: ByteString | undefined;
  token: number | undefined;
}

/** Options may come in any order and case. A repeated unit takes the last value, as in Redis. */
function parseOptions(execution: Execution, argv: readonly ByteString[]): SetOptions {
  const options: SetOptions = {
    condition: undefined,
    get: false,
    keepTtl: false,
    fence: false,
    unit: undefined,
    amount: undefined,
    token: undefined,
  };
  for (let i = 3; i < argv.length; i++) {
    const word = keyword(argv[i]!);
    if (word === 'NX' || word === 'XX') setCondition(options, word === 'NX' ? NX : XX);
    else if (word === 'GET') options.get = true;
    else if (word === 'FENCE') options.fence = true;
    else if (word === 'KEEPTTL') {
      if (options.unit !== undefined) throw new CommandError(SYNTAX_ERROR);
      options.keepTtl = true;
    } else {
      const next = argv[++i];
      if (next === undefined) throw new CommandError(SYNTAX_ERROR);
      if (isExpiryUnit(word)) setUnit(options, word, next);
      else if (isComparison(execution, word)) setCondition(options, { kind: word, text: next });
      else if (word === 'IFTOKEN') options.token = parseToken(next);
      else throw new CommandError(SYNTAX_ERROR);
    }
  }
  if (options.get && options.fence) throw new CommandError(SYNTAX_ERROR);
  return options;
}

function setCondition(options: SetOptions, condition: Condition): void {
  const before = options.condition?.kind;
  if (before !== undefined && before !== condition.kind) throw new CommandError(SYNTAX_ERROR);
  options.condition = condition;
}

function setUnit(options: SetOptions, unit: ExpiryUnit, amount: ByteString): void {
  const other = options.unit !== undefined && options.unit !== unit;
  if (other || options.keepTtl) throw new CommandError(SYNTAX_ERROR);
  options.unit = unit;
  options.amount = amount;
}

function holds(
  execution: Execution,
  key: ByteString,
  condition: Condition | undefined,
  record: RedisRecord | undefined,
): boolean {
  if (condition === undefined) return true;
  switch (condition.kind) {
    case 'NX':
      return record === undefined && mayTakeAbsent(execution, key);
    case 'XX':
      return record !== undefined;
    default:
      // An absent key equals nothing.
      if (record === undefined) return condition.kind === 'IFNE' || condition.kind === 'IFDNE';
      return holdsFor(execution, condition, textOf(record));
  }
}

const needsHolder = (condition: Condition | undefined): boolean =>
  condition?.kind === 'XX' || condition?.kind === 'IFEQ' || condition?.kind === 'IFDEQ';

function set(execution: Execution, argv: readonly ByteString[]): Reply {
  const key = argv[1]!;
  const options = argv.length === 3 ? undefined : parseOptions(execution, argv);
  if (options === undefined) {
    replaceText(execution, key, argv[2]!);
    execution.notify('$', 'set', key);
    return OK;
  }
  const { unit, amount } = options;
  const expiry =
    unit === undefined || amount === undefined
      ? undefined
      : positiveExpiry(execution, unit, amount, 'set');
  const record = execution.get(key);
  const old = options.get && record !== undefined ? textOf(record) : null;
  if (!holds(execution, key, options.condition, record)) {
    if (options.condition?.kind === 'NX') reportRefusedOwner(execution, key, argv[2]);
    return old;
  }
  if (options.token !== undefined) {
    admitToken(writing(execution), keyFence(execution.db, key), key, options.token);
  }
  if (needsHolder(options.condition)) renewIfBridged(execution, key, argv[2]!);
  const kept = options.keepTtl ? keptExpiry(record) : expiry;
  const isClaimed = claims(execution, record, argv[2]!, options.condition?.kind === 'NX', kept);
  const token = applySet(execution, key, argv[2]!, kept, isClaimed, options.fence);
  if (options.get) return old;
  return options.fence ? token : OK;
}

/** A longer value is data, not the name of an owner. */
const OWNER_BYTES_MAX = 1024;
/** A random owner, unlike the counters, times and flags that scripts store. */
const isRandomOwner = (text: ByteString): boolean => text.length >= 8 && /[^\d.:-]/.test(text);

/**
 * Whether a write takes or renews a lock. NX with 0 starts a counter. A script that creates an
 * expiring key counts like NX, because Redlock's scripts test with EXISTS first.
 */
function claims(
  execution: Execution,
  former: RedisRecord | undefined,
  text: ByteString,
  isNx: boolean,
  expiry: Expiry | undefined,
): boolean {
  if (text.length > OWNER_BYTES_MAX || execution.reader.featureLevel < SINCE.redisClaims)
    return false;
  if (former === undefined) {
    if (isNx) return text !== '0';
    return execution.inScript === true && expiry !== undefined && isRandomOwner(text);
  }
  const { value } = former;
  return value.kind === 'string' && value.claimed === true && value.text === text;
}

function keptExpiry(record: RedisRecord | undefined): Expiry | undefined {
  if (record === undefined || record.deadline === 0) return undefined;
  const { absolute } = record.value;
  const kept = { deadline: record.deadline, past: false };
  return absolute === undefined ? kept : { ...kept, absolute };
}

/** Returns the token, or null if the expiry has already passed and the key is gone. */
function applySet(
  execution: Execution,
  key: ByteString,
  text: ByteString,
  expiry: Expiry | undefined,
  isClaimed = false,
  wantsToken = false,
): number | null {
  const record = replaceText(execution, key, text, expiry?.past ? undefined : expiry, isClaimed);
  if (wantsToken) noteUseAsLock(record);
  execution.notify('$', 'set', key);
  if (expiry === undefined) return record.token;
  execution.notify('g', 'expire', key);
  if (!expiry.past) return record.token;
  writing(execution).delete(keyspaceOf(execution.db), key);
  execution.notify('x', 'expired', key);
  return null;
}

/** The pairs of MSETEX. Throws if there are fewer than `numkeys`. */
function pairsOf(argv: readonly ByteString[]): readonly (readonly [ByteString, ByteString])[] {
  const count = parseInteger(argv[1]!);
  if (typeof count !== 'number' || count < 1 || count >= 2 ** 31) {
    throw new CommandError('ERR invalid numkeys value');
  }
  if (2 + 2 * count > argv.length) throw new CommandError('ERR wrong number of key-value pairs');
  return Array.from({ length: count }, (_, i) => [argv[2 + 2 * i]!, argv[3 + 2 * i]!]);
}

/** MSETEX numkeys key value … [NX | XX] [EX … | KEEPTTL]: all of them or none. */
function msetex(execution: Execution, argv: readonly ByteString[]): Reply {
  const pairs = pairsOf(argv);
  const words = argv.slice(2 + 2 * pairs.length);
  const options = parseOptions(execution, ['', '', '', ...words]);
  const { condition, unit, amount } = options;
  const isOther = condition !== undefined && condition.kind !== 'NX' && condition.kind !== 'XX';
  if (isOther || options.get || options.fence || options.token !== undefined) {
    throw new CommandError(SYNTAX_ERROR);
  }
  const expiry =
    unit === undefined || amount === undefined
      ? undefined
      : positiveExpiry(execution, unit, amount, 'msetex');
  if (!pairs.every(([key]) => holds(execution, key, condition, execution.get(key)))) return 0;
  for (const [key, text] of pairs) {
    if (needsHolder(condition)) renewIfBridged(execution, key, text);
    const kept = options.keepTtl ? keptExpiry(execution.get(key)) : expiry;
    const isClaimed = claims(execution, execution.get(key), text, condition?.kind === 'NX', kept);
    applySet(execution, key, text, kept, isClaimed);
  }
  return 1;
}

function setnx(execution: Execution, argv: readonly ByteString[]): Reply {
  if (!isFree(execution, argv[1]!)) return 0;
  const isClaimed = claims(execution, undefined, argv[2]!, true, undefined);
  applySet(execution, argv[1]!, argv[2]!, undefined, isClaimed);
  return 1;
}

function setWithTtl(unit: 'EX' | 'PX', name: string) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    const expiry = positiveExpiry(execution, unit, argv[2]!, name);
    const isClaimed = claims(execution, execution.get(argv[1]!), argv[3]!, false, expiry);
    applySet(execution, argv[1]!, argv[3]!, expiry, isClaimed);
    return OK;
  };
}

function getset(execution: Execution, argv: readonly ByteString[]): Reply {
  const old = getText(execution, argv[1]!) ?? null;
  applySet(execution, argv[1]!, argv[2]!, undefined);
  return old;
}

function getdel(execution: Execution, argv: readonly ByteString[]): Reply {
  const old = getText(execution, argv[1]!);
  if (old === undefined) return null;
  deleteKey(execution, argv[1]!);
  return old;
}

interface GetexOptions {
  persist: boolean;
  unit?: ExpiryUnit;
  amount?: ByteString;
}

/** One unit, or PERSIST. A repeated unit takes the last value, as in Redis 7.0. */
function parseGetex(argv: readonly ByteString[]): GetexOptions {
  const options: GetexOptions = { persist: false };
  for (let i = 2; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    if (word === 'PERSIST' && options.unit === undefined) options.persist = true;
    else {
      const amount = argv[++i];
      const other = options.persist || (options.unit !== undefined && options.unit !== word);
      if (!isExpiryUnit(word) || amount === undefined || other) {
        throw new CommandError(SYNTAX_ERROR);
      }
      options.unit = word;
      options.amount = amount;
    }
  }
  return options;
}

function getex(execution: Execution, argv: readonly ByteString[]): Reply {
  const key = argv[1]!;
  const { persist, unit, amount } = parseGetex(argv);
  const record = execution.get(key);
  if (record === undefined) return null;
  const text = textOf(record);
  if (unit !== undefined && amount !== undefined) {
    const expiry = positiveExpiry(execution, unit, amount, 'getex');
    if (expiry.past) deleteKey(execution, key);
    else {
      setExpiry(execution, key, record, expiry);
      execution.notify('g', 'expire', key);
    }
  } else if (persist && record.deadline !== 0) {
    setExpiry(execution, key, record, undefined);
    execution.notify('g', 'persist', key);
  }
  return text;
}

/** DELEX key [IFEQ v | IFNE v | IFDEQ d | IFDNE d]. Without a condition it deletes any type. */
function delex(execution: Execution, argv: readonly ByteString[]): Reply {
  if (argv.length === 2) return deleteKey(execution, argv[1]!) ? 1 : 0;
  const word = argv[2]!.toUpperCase();
  const isKnown = isComparison(execution, word);
  if (execution.reader.featureLevel < SINCE.redisComparisons && (argv.length !== 4 || !isKnown)) {
    throw new CommandError(SYNTAX_ERROR);
  }
  if (argv.length !== 4) return wrongArity('delex');
  const record = execution.get(argv[1]!);
  if (record === undefined) return 0;
  if (record.value.kind !== 'string') {
    throw new CommandError('ERR Key should be of string type if conditions are specified');
  }
  if (!isKnown) throw new CommandError('ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE');
  const { text } = record.value;
  execution.spendBytes(text.length);
  if (!holdsFor(execution, { kind: word, text: argv[3]! }, text)) return 0;
  if (word.endsWith('EQ')) execution.tx?.late?.checked(argv[1]!);
  return deleteKey(execution, argv[1]!) ? 1 : 0;
}

function digest(execution: Execution, argv: readonly ByteString[]): Reply {
  const text = getText(execution, argv[1]!);
  return text === undefined ? null : countedDigest(execution, text);
}

function delifeq(execution: Execution, argv: readonly ByteString[]): Reply {
  if (getText(execution, argv[1]!) !== argv[2]) return 0;
  execution.tx?.late?.checked(argv[1]!);
  return deleteKey(execution, argv[1]!) ? 1 : 0;
}

function keysOfMsetex(argv: readonly ByteString[]): readonly ByteString[] | undefined {
  const count = Number(argv[1]);
  const isWhole = Number.isInteger(count) && count > 0 && 2 + 2 * count <= argv.length;
  return isWhole ? Array.from({ length: count }, (_, i) => argv[2 + 2 * i]!) : undefined;
}

const { read, write } = family(['string']);
const REPLACED = oneKey('OW update');
const UPDATED = oneKey('RW access update');
const TAKEN = oneKey('RW access delete');
/** Setting the owner's value again does not check who the owner was. */
const SETS_AGAIN = { ...FOR_LOCKS, removal: ownerAfterKey, checksOwner: () => false };

export const setCommands: readonly CommandSpec[] = [
  write(
    'set',
    -3,
    GROW,
    oneKey('RW access update variable_flags'),
    'Sets a string, with conditions, expiry and fencing token.',
    set,
    {
      ...FOR_LOCKS,
      accessOf: (argv) => (revealsValue(argv) ? 'RW access update' : 'OW update'),
      removal: (argv, { owner }) =>
        argv[2] === owner || requiresValue(argv) ? 'release' : undefined,
      checksOwner: requiresValue,
    },
  ),
  write(
    'msetex',
    -4,
    [...GROW, 'movablekeys'],
    countedKeys(1, keysOfMsetex, 'OW update', 2),
    'Sets several strings with one expiry, all or none.',
    msetex,
    { ...FOR_LOCKS, categories: ['keyspace', 'string'], level: SINCE.redisCommands },
  ),
  write(
    'setnx',
    3,
    GROW_FAST,
    oneKey('OW insert'),
    'Sets a string if the key does not exist.',
    setnx,
    FOR_LOCKS,
  ),
  write(
    'setex',
    4,
    GROW,
    REPLACED,
    'Sets a string and its expiry in seconds.',
    setWithTtl('EX', 'setex'),
    SETS_AGAIN,
  ),
  write(
    'psetex',
    4,
    GROW,
    REPLACED,
    'Sets a string and its expiry in milliseconds.',
    setWithTtl('PX', 'psetex'),
    SETS_AGAIN,
  ),
  write('getset', 3, GROW_FAST, UPDATED, 'Sets a string and returns the former one.', getset, {
    ...NOT_FOR_LOCKS,
    bridged: { refused: 'Edit' },
  }),
  write('getdel', 2, WRITE_FAST, TAKEN, 'Returns a string and deletes it.', getdel, FOR_LOCKS),
  write(
    'getex',
    -2,
    WRITE_FAST,
    UPDATED,
    'Returns a string and sets or removes its expiry.',
    getex,
    FOR_LOCKS,
  ),
  write(
    'delex',
    -2,
    WRITE_FAST,
    TAKEN,
    'Deletes a key if its value equals, or differs from, the one given.',
    delex,
    {
      ...FOR_LOCKS,
      categories: ['keyspace', 'string'],
      removal: (argv) => (argv.length === 4 && isEquality(argv[2]!) ? 'release' : undefined),
    },
  ),
  read(
    'digest',
    2,
    READ_FAST,
    oneKey('RO access'),
    'Digest of a string (XXH3), for IFDEQ.',
    digest,
    { level: SINCE.redisCommands },
  ),
  write(
    'delifeq',
    3,
    WRITE_FAST,
    TAKEN,
    'Deletes a key if its value equals the one given.',
    delifeq,
    { ...FOR_LOCKS, removal: ownerAfterKey },
  ),
];
