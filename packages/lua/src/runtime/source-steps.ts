/** A step counter: an allowance, or the state of a run. */
export interface Meter {
  steps: number;
}

/**
 * The cost of compiling source, in steps. The parser charges all of it up front, even for functions
 * that are compiled only on first use.
 */
export const SOURCE_STEPS = {
  /** Fixed cost of starting the parser and compiler, or of a syntax error. */
  chunk: 3000,
  byte: 4,
  token: 100,
  /** A statement, or an expression that has operands. */
  node: 160,
  /** A string is put together from the pieces between its escapes and line ends. */
  piece: 24,
  /** For each variable that a name is compared with. */
  variable: 3,
  /** Compiling a token a second time, for use in a coroutine. */
  suspendable: 600,
} as const;
