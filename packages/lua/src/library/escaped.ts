import type { LuaState } from '../runtime/state.ts';
import type { ByteString } from '../runtime/value.ts';

const ESCAPE_STEPS = 16;

/**
 * Replaces each character that the global `pattern` matches. `String.replace` would find all
 * matches before the first could be charged.
 */
export function escaped(
  state: LuaState,
  text: ByteString,
  pattern: RegExp,
  replacement: (char: string) => string,
): ByteString {
  let result = '';
  let from = 0;
  for (pattern.lastIndex = 0; pattern.test(text); from = pattern.lastIndex) {
    state.surcharge(ESCAPE_STEPS);
    const at = pattern.lastIndex - 1;
    result += text.slice(from, at) + replacement(text[at]!);
  }
  return result + text.slice(from);
}
