import { isPlainInteger, numberToString, stringToNumber } from './number-text.ts';
import { power } from './power.ts';
import type { LuaState } from './state.ts';
import { LuaTable } from './table.ts';
import { type ByteString, LuaFunction, LuaUserdata, type LuaValue, typeName } from './value.ts';

// Lua's MAXTAGLOOP: how far a chain of __index or __newindex tables is followed.
const META_CHAIN_MAX = 100;
const META_STEPS = 7;
const NUMBER_TEXT_STEPS = 24;
/** Exact decimal digits of a double take big-number work. */
export const DIGITS_STEPS = 600;
const HASH_SLOT_STEPS = 64;
/** Extra cost of looking up a key that the table disguises. */
export const DISGUISE_STEPS = 28;
// Strings up to this length compare and hash in about one step.
export const CHEAP_STRING = 256;
// V8 hashes longer strings by length alone, so a look-up compares all keys of that length.
const HASHED_STRING = 16_383;
/** Approximate cost of a table slot and of an empty table, for the byte budget. */
export const SLOT_BYTES = 32;
export const TABLE_BYTES = 64;

export type ArithmeticEvent = '__add' | '__sub' | '__mul' | '__div' | '__mod' | '__pow';

/** Coerces a value for arithmetic. Only numbers and numeric strings convert. */
export function toNumber(state: LuaState, value: LuaValue): number | undefined {
  if (typeof value === 'number') return value;
  if (typeof value !== 'string') return undefined;
  state.surcharge(NUMBER_TEXT_STEPS + 2 * value.length);
  // A binary exponent is applied bit by bit.
  if (/p/i.test(value)) state.surcharge(DIGITS_STEPS);
  return stringToNumber(value);
}

/** Coerces a value for concatenation. Only strings and numbers convert. */
export function toText(state: LuaState, value: LuaValue): ByteString | undefined {
  if (typeof value === 'string') return value;
  if (typeof value !== 'number') return undefined;
  state.surcharge(isPlainInteger(value) ? NUMBER_TEXT_STEPS : DIGITS_STEPS);
  return numberToString(value);
}

/** `tostring(value)`, honouring __tostring. Addresses are numbered in order of first use. */
export function toDisplay(state: LuaState, value: LuaValue): LuaValue {
  const handler = state.metamethod(value, '__tostring');
  if (handler !== undefined) return state.call(handler, [value])[0];
  switch (typeof value) {
    case 'undefined':
      return 'nil';
    case 'boolean':
      return value ? 'true' : 'false';
    case 'number':
      state.charge(NUMBER_TEXT_STEPS);
      return toText(state, value);
    case 'string':
      return value;
    default:
      if (value instanceof LuaUserdata) return value.text;
      return `${typeName(value)}: 0x${state.identity(value).toString(16).padStart(8, '0')}`;
  }
}

function isLongKey(key: LuaValue): key is ByteString {
  return typeof key === 'string' && key.length > CHEAP_STRING;
}

/** Charges for hashing or comparing a string key. */
export function surchargeKey(state: LuaState, key: LuaValue): void {
  if (typeof key !== 'string') return;
  state.surcharge(key.length > HASHED_STRING ? key.length : key.length >> 4);
}

/** Whether a look-up costs `DISGUISE_STEPS`. */
export function isSlowKey(state: LuaState, table: LuaTable, key: LuaValue): boolean {
  return table.hasDisguised && (!state.chargesByKey || table.disguises(key));
}

/** `object[key]` with metamethods. The running frame's site must be set. */
export function index(
  state: LuaState,
  object: LuaValue,
  key: LuaValue,
  description: string,
): LuaValue {
  if (isLongKey(key)) {
    state.charge(key.length >> 4);
    surchargeKey(state, key);
  }
  let current = object;
  for (let i = 0; i < META_CHAIN_MAX; i++) {
    let handler: LuaValue;
    if (current instanceof LuaTable) {
      if (isSlowKey(state, current, key)) state.surcharge(DISGUISE_STEPS);
      const value = current.get(key);
      if (value !== undefined || current.metatable === null) return value;
      handler = current.metatable.getString('__index');
      if (handler === undefined) return undefined;
    } else {
      handler = state.metamethod(current, '__index');
      if (handler === undefined)
        throw state.typeError('index', current, i === 0 ? description : '');
    }
    state.charge(1);
    state.surcharge(META_STEPS);
    surchargeKey(state, key);
    if (handler instanceof LuaFunction) return state.callMeta(handler, [current, key])[0];
    current = handler;
  }
  throw state.error('loop in gettable');
}

/** `object[key] = value` with metamethods. The running frame's site must be set. */
export function setIndex(
  state: LuaState,
  object: LuaValue,
  key: LuaValue,
  value: LuaValue,
  description: string,
): void {
  // The key's surcharge is added later, when it is stored or passed to a metamethod.
  if (isLongKey(key)) state.charge(key.length >> 4);
  let current = object;
  for (let i = 0; i < META_CHAIN_MAX; i++) {
    let handler: LuaValue;
    if (current instanceof LuaTable) {
      if (isSlowKey(state, current, key)) state.surcharge(DISGUISE_STEPS);
      const metatable = current.metatable;
      handler = metatable === null ? undefined : metatable.getString('__newindex');
      if (handler === undefined || current.get(key) !== undefined) {
        rawSet(state, current, key, value);
        return;
      }
    } else {
      handler = state.metamethod(current, '__newindex');
      if (handler === undefined)
        throw state.typeError('index', current, i === 0 ? description : '');
    }
    state.charge(1);
    state.surcharge(META_STEPS);
    surchargeKey(state, key);
    if (handler instanceof LuaFunction) {
      state.callMeta(handler, [current, key, value]);
      return;
    }
    current = handler;
  }
  throw state.error('loop in settable');
}

/** Stores without metamethods, with the checks every script-made store needs. */
export function rawSet(state: LuaState, table: LuaTable, key: LuaValue, value: LuaValue): void {
  checkWritable(state, table);
  if (key === undefined) throw state.error('table index is nil');
  if (typeof key === 'number' && Number.isNaN(key)) throw state.error('table index is NaN');
  surchargeKey(state, key);
  if (isSlowKey(state, table, key)) state.surcharge(3 * DISGUISE_STEPS);
  if (!table.set(key, value)) return;
  state.allocate(SLOT_BYTES);
  if (key !== table.array.length) state.surcharge(HASH_SLOT_STEPS);
}

/** Redis makes shared tables readonly. The error text is the same as Redis's. */
export function checkWritable(state: LuaState, table: LuaTable): void {
  if (table.readonly) throw state.error('Attempt to modify a readonly table');
}

/** The slow path of arithmetic: numeric strings and metamethods. */
export function arithmetic(
  state: LuaState,
  event: ArithmeticEvent,
  left: LuaValue,
  right: LuaValue,
  leftName: string,
  rightName: string,
): LuaValue {
  if (typeof left === 'string') state.charge(left.length >> 4);
  if (typeof right === 'string') state.charge(right.length >> 4);
  const a = toNumber(state, left);
  const b = toNumber(state, right);
  if (a !== undefined && b !== undefined) return calculate(event, a, b);
  const handler = state.metamethod(left, event) ?? state.metamethod(right, event);
  if (handler !== undefined) return state.callMeta(handler, [left, right])[0];
  if (a === undefined) throw state.typeError('perform arithmetic on', left, leftName);
  throw state.typeError('perform arithmetic on', right, rightName);
}

export function modulo(a: number, b: number): number {
  return a - Math.floor(a / b) * b;
}

function calculate(event: ArithmeticEvent, a: number, b: number): number {
  switch (event) {
    case '__add':
      return a + b;
    case '__sub':
      return a - b;
    case '__mul':
      return a * b;
    case '__div':
      return a / b;
    case '__mod':
      return modulo(a, b);
    case '__pow':
      return power(a, b);
  }
}

export function negate(state: LuaState, value: LuaValue, name: string): LuaValue {
  const number = toNumber(state, value);
  if (number !== undefined) return -number;
  const handler = state.metamethod(value, '__unm');
  if (handler !== undefined) return state.callMeta(handler, [value, value])[0];
  throw state.typeError('perform arithmetic on', value, name);
}

/** `#value`: 5.1 honours __len for userdata only, never for tables. */
export function lengthOf(state: LuaState, value: LuaValue, name: string): number {
  if (typeof value === 'string') return value.length;
  if (value instanceof LuaTable) {
    state.charge(1);
    state.surcharge(5);
    return value.length();
  }
  throw state.typeError('get length of', value, name);
}

export function concatenate(
  state: LuaState,
  left: LuaValue,
  right: LuaValue,
  leftName: string,
  rightName: string,
): LuaValue {
  const a = toText(state, left);
  const b = toText(state, right);
  if (a !== undefined && b !== undefined) {
    if (typeof left === 'number' || typeof right === 'number') state.charge(NUMBER_TEXT_STEPS);
    state.allocate(a.length + b.length);
    return a + b;
  }
  const handler = state.metamethod(left, '__concat') ?? state.metamethod(right, '__concat');
  if (handler !== undefined) return state.callMeta(handler, [left, right])[0];
  if (a === undefined) throw state.typeError('concatenate', left, leftName);
  throw state.typeError('concatenate', right, rightName);
}

export function isEqual(state: LuaState, a: LuaValue, b: LuaValue): boolean {
  if (typeof a === 'string') {
    if (typeof b === 'string' && a.length === b.length && a.length > CHEAP_STRING) {
      state.charge(a.length >> 4);
    }
    return a === b;
  }
  if (a === b) return true;
  if (!(a instanceof LuaTable) || !(b instanceof LuaTable)) return false;
  const handler = sharedHandler(a, b, '__eq');
  return handler !== undefined && isTruthy(state.callMeta(handler, [a, b])[0]);
}

// A comparison metamethod applies only if both operands have the same one.
function sharedHandler(a: LuaTable, b: LuaTable, event: string): LuaValue {
  const handler = a.metatable?.getString(event);
  return handler !== undefined && handler === b.metatable?.getString(event) ? handler : undefined;
}

export function isTruthy(value: LuaValue): boolean {
  return value !== undefined && value !== false;
}

export function isLess(state: LuaState, a: LuaValue, b: LuaValue): boolean {
  if (typeof a === 'number' && typeof b === 'number') return a < b;
  if (typeof a === 'string' && typeof b === 'string') {
    state.charge(Math.min(a.length, b.length) >> 4);
    return a < b;
  }
  if (a instanceof LuaTable && b instanceof LuaTable) {
    const handler = sharedHandler(a, b, '__lt');
    if (handler !== undefined) return isTruthy(state.callMeta(handler, [a, b])[0]);
  }
  throw compareError(state, a, b);
}

export function isLessOrEqual(state: LuaState, a: LuaValue, b: LuaValue): boolean {
  if (typeof a === 'number' && typeof b === 'number') return a <= b;
  if (typeof a === 'string' && typeof b === 'string') {
    state.charge(Math.min(a.length, b.length) >> 4);
    return a <= b;
  }
  if (a instanceof LuaTable && b instanceof LuaTable) {
    const handler = sharedHandler(a, b, '__le');
    if (handler !== undefined) return isTruthy(state.callMeta(handler, [a, b])[0]);
    const reverse = sharedHandler(b, a, '__lt');
    if (reverse !== undefined) return !isTruthy(state.callMeta(reverse, [b, a])[0]);
  }
  throw compareError(state, a, b);
}

function compareError(state: LuaState, a: LuaValue, b: LuaValue): Error {
  const left = typeName(a);
  const right = typeName(b);
  return left === right
    ? state.error(`attempt to compare two ${left} values`)
    : state.error(`attempt to compare ${left} with ${right}`);
}
