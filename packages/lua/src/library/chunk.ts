import { compileTree } from '../compiler/compile.ts';
import { displayName } from '../runtime/chunk-name.ts';
import { LuaClosure, type Proto } from '../runtime/closure.ts';
import type { Meter } from '../runtime/source-steps.ts';
import { type Allowance, type Budget, DEFAULT_BUDGET, LuaState } from '../runtime/state.ts';
import type { ByteString, LuaValue } from '../runtime/value.ts';
import { parseChunk } from '../syntax/parser.ts';
import type { Environment } from './environment.ts';

/** A compiled script. It holds no per-run state, so it can be cached and run repeatedly. */
export interface Chunk {
  readonly proto: Proto;
}

/**
 * Compiles source (one char per byte). Messages show a `chunkName` of `=name` or `@name` as the
 * name, and any other as source text. Throws LuaSyntaxError, or LuaBudgetError as soon as `meter`
 * runs out of steps.
 */
export function compile(
  source: ByteString,
  chunkName: ByteString,
  meter: Meter = { steps: Number.POSITIVE_INFINITY },
): Chunk {
  return { proto: compileTree(parseChunk(source, displayName(chunkName), meter)) };
}

/** Wraps a chunk as a function that the current run can call. */
export function functionOf({ proto }: Chunk, state: LuaState): LuaValue {
  return new LuaClosure(proto, [], state.globals);
}

export interface RunOptions {
  readonly environment: Environment;
  /** Values of the environment's variables for this run, by name; missing ones are nil. */
  readonly variables?: Readonly<Record<string, LuaValue>>;
  /** Arguments of the chunk, seen as `...`. */
  readonly args?: readonly LuaValue[];
  readonly budget?: Budget;
  /** A budget shared with other runs, used instead of `budget`. This run reduces it. */
  readonly allowance?: Allowance;
  /** Supplies math.random's 32-bit seed, and is called only if needed. The default seed is 0. */
  readonly seed?: () => number;
  /** If false, steps are counted as at feature level 1, which lets some scripts run for hours. */
  readonly surcharges?: boolean;
  /** If false, one key such as 0 makes every use of its table cost more, as below level 8. */
  readonly chargesByKey?: boolean;
  /** Available to host functions as `state.host`. */
  readonly host?: unknown;
}

/**
 * Runs a chunk and returns its results. Throws LuaError for an uncaught error, and LuaBudgetError
 * when the budget is used up. Both depend only on the chunk and the options.
 */
export function run(chunk: Chunk, options: RunOptions): LuaValue[] {
  const { environment, variables } = options;
  if (environment.isRunning) throw new Error('an environment runs one script at a time');
  const { globals } = environment;
  const state = new LuaState(
    globals,
    environment.stringMetatable,
    options.allowance ?? options.budget ?? DEFAULT_BUDGET,
    options.host,
  );
  state.surcharges = options.surcharges ?? true;
  state.chargesByKey = options.chargesByKey ?? true;
  if (options.seed !== undefined) state.random.seedLater(options.seed);
  for (const name of environment.variables) globals.set(name, variables?.[name]);
  environment.isRunning = true;
  try {
    const main = new LuaClosure(chunk.proto, [], globals);
    return main.call(options.args === undefined ? [] : [...options.args], state);
  } finally {
    environment.isRunning = false;
    if (options.allowance !== undefined) {
      options.allowance.steps = Math.max(0, state.steps);
      options.allowance.bytes = Math.max(0, state.bytes);
    }
  }
}
