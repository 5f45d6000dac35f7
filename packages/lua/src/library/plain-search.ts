import type { LuaState } from '../runtime/state.ts';
import type { ByteString } from '../runtime/value.ts';

// Up to this length, the worst case of `indexOf` stays close to its normal case.
const SHORT_NEEDLE = 16;

/** Position of `needle` in `text` from `from`, or -1; in linear time whatever the bytes. */
export function findPlain(
  state: LuaState,
  text: ByteString,
  needle: ByteString,
  from: number,
): number {
  state.charge((text.length - from + needle.length) >> 3);
  if (needle.length < 2 || !state.surcharges) return search(state, text, needle, from);
  // Every byte searched costs a step, so search no further than the remaining steps allow.
  const reach = text.slice(0, from + state.steps + needle.length);
  const at = search(state, reach, needle, from);
  state.surcharge((at < 0 ? reach.length : at + needle.length) - from);
  return at;
}

function search(state: LuaState, text: ByteString, needle: ByteString, from: number): number {
  if (needle.length <= SHORT_NEEDLE) return text.indexOf(needle, from);
  if (text.length - from < needle.length) return -1;
  state.charge((text.length - from + needle.length) >> 1);
  return searchByPrefixTable(text, needle, from);
}

// Knuth, Morris and Pratt 1977: the engine's search is quadratic on periodic bytes.
function searchByPrefixTable(text: ByteString, needle: ByteString, from: number): number {
  const border = new Int32Array(needle.length);
  for (let i = 1, length = 0; i < needle.length; i++) {
    const code = needle.charCodeAt(i);
    while (length > 0 && needle.charCodeAt(length) !== code) length = border[length - 1] as number;
    if (needle.charCodeAt(length) === code) length++;
    border[i] = length;
  }
  for (let at = from, matched = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    while (matched > 0 && needle.charCodeAt(matched) !== code) {
      matched = border[matched - 1] as number;
    }
    if (needle.charCodeAt(matched) === code) matched++;
    if (matched === needle.length) return at - matched + 1;
  }
  return -1;
}
