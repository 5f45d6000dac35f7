import type { ByteString, LuaValue } from './value.ts';

/** A script that does not parse; `message` has Lua's form, `user_script:1: … near 'x'`. */
export class LuaSyntaxError extends Error {
  override readonly name = 'LuaSyntaxError';
}

/**
 * A Lua error propagating to the nearest pcall, or to the host. `value` is what was raised.
 * `source` and `line` locate the innermost Lua function; line 0 means that there was none.
 */
export class LuaError extends Error {
  override readonly name = 'LuaError';
  readonly value: LuaValue;
  readonly source: ByteString;
  readonly line: number;

  constructor(value: LuaValue, source: ByteString = '', line = 0) {
    // Skip the stack trace: it is never read, it is slow, and a script may raise errors in a loop.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(typeof value === 'string' ? value : `(error object is a ${typeof value} value)`);
    Error.stackTraceLimit = stackTraceLimit;
    this.value = value;
    this.source = source;
    this.line = line;
  }
}

/** Which of the two allowances of a run was used up. */
export type BudgetKind = 'steps' | 'bytes';

/** A run used up its budget. Scripts cannot catch it. Every member throws it at the same step. */
export class LuaBudgetError extends Error {
  override readonly name = 'LuaBudgetError';
  readonly kind: BudgetKind;

  constructor(kind: BudgetKind) {
    super(`script budget exceeded: ${kind}`);
    this.kind = kind;
  }
}
