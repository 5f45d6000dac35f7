import type { LuaValue } from './value.ts';

/** Lua strings hold only bytes, so none can begin with these prefixes. */
const NUMBER_MARK = 0x100;
const DIGITS_MARK = '\u0101';
const INDEX_DIGITS_MAX = 10;

const double = new Float64Array(1);
const quarters = new Uint16Array(double.buffer);

/**
 * V8 hashes numbers, and strings that could be an array index, without its secret seed: a script
 * could choose thousands that share a bucket, and every look-up would go through all of them.
 */
export function isGuessable(key: LuaValue): boolean {
  if (typeof key !== 'string') return typeof key === 'number';
  if (key.length === 0 || key.length > INDEX_DIGITS_MAX) return false;
  const first = key.charCodeAt(0);
  return first >= 48 && first <= 57;
}

/** Encodes a guessable key as a string that V8 hashes with its seed, for use in a Map. */
export function disguise(key: LuaValue): string {
  if (typeof key !== 'number') return DIGITS_MARK + key;
  // Adding 0 turns -0 into 0.
  double[0] = key + 0;
  return String.fromCharCode(NUMBER_MARK, quarters[0]!, quarters[1]!, quarters[2]!, quarters[3]!);
}
