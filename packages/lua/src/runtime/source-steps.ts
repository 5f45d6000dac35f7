/** Whatever has steps to count down: an allowance, or the state of a run. */
export interface Meter {
  steps: number;
}

/**
 * What source costs, in the steps of a run. The parser counts all of it, also for the closures
 * that are made of a function only when it is first used.
 */
export const SOURCE_STEPS = {
  /** Parser and compiler themselves, or the error that ends them. */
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
