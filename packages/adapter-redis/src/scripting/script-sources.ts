import { type Allowance, LuaBudgetError, type Meter } from '@lockstep/lua';
import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { TRANSACTION_STEPS_OPTION } from '@lockstep/state-machine';
import type { Execution } from '../state/command.ts';
import { type ErrorReply, error } from '../wire/reply.ts';
import { SCRIPT_STEPS } from './script-limits.ts';

/** The share of a transaction's budget that compiling may use. The rest is for running. */
const SHARE_MAX = 3 / 4;
const TOO_LARGE = error(
  'ERR the script is too large to be compiled in one transaction: split it, pass its data as ' +
    'arguments, or raise the cluster option transaction-steps',
);
/** Transaction steps per script in an EXEC: starting a run takes microseconds. */
const USE_STEPS = 200;
const COMPARED_BYTES_PER_STEP = 64;
/** Script steps for hashing a text and caching it. */
const TEXT_STEPS = 6000;
/** Script steps per byte of a `#!` line, which is split into words. */
const HEAD_STEPS = 16;
/** Bounds the cache: compiled closures take about one byte per step that they cost. */
const KEPT_STEPS_MAX = 32_000_000;
const KEPT_BYTES_MAX = 2 << 20;

interface Compiled<T> {
  readonly result: T | ErrorReply;
  /** Script steps, not transaction steps. */
  readonly steps: number;
}

/**
 * Compiles texts and caches the results. The cache must not affect apply: a transaction pays once
 * for each text, and the same amount whether or not this member has it cached.
 */
export class Sources<T extends object> {
  readonly #compile: (text: ByteString, meter: Meter) => T | ErrorReply;
  readonly #kept = new Map<ByteString, Compiled<T>>();
  #keptSteps = 0;
  #keptBytes = 0;
  /** Keyed by the allowance, which the commands of an EXEC share. */
  readonly #paid = new WeakMap<Allowance, Map<ByteString, T | ErrorReply>>();

  /** `compile` must be a pure function of the text, and count `meter` down. */
  constructor(compile: (text: ByteString, meter: Meter) => T | ErrorReply) {
    this.#compile = compile;
  }

  get(execution: Execution, text: ByteString): T | ErrorReply {
    if (execution.reader.featureLevel < SINCE.scriptLimits) {
      return (this.#kept.get(text) ?? this.#compiled(text, Number.MAX_SAFE_INTEGER)).result;
    }
    if (!execution.nested) return this.#payFor(execution, text);
    const paid = this.#paid.get(execution.allowance) ?? new Map<ByteString, T | ErrorReply>();
    execution.spend(USE_STEPS);
    // Looking up a long text compares it byte by byte.
    execution.spend(Math.floor(text.length / COMPARED_BYTES_PER_STEP));
    const result = paid.get(text) ?? this.#payFor(execution, text);
    this.#paid.set(execution.allowance, paid.set(text, result));
    return result;
  }

  #payFor(execution: Execution, text: ByteString): T | ErrorReply {
    const limit = Math.floor(SHARE_MAX * execution.reader.option(TRANSACTION_STEPS_OPTION));
    const { result, steps } =
      this.#kept.get(text) ??
      this.#compiled(text, SCRIPT_STEPS * Math.min(limit, execution.stepsLeft));
    const cost = Math.ceil(steps / SCRIPT_STEPS);
    // Charge at most the limit: the full cost of a text whose compilation stopped is unknown.
    execution.spend(Math.min(cost, limit));
    return cost > limit ? TOO_LARGE : result;
  }

  /** Stops as soon as the text has cost more than `stepsMax`. */
  #compiled(text: ByteString, stepsMax: number): Compiled<T> {
    const head = text.startsWith('#!') ? Math.max(0, text.indexOf('\n')) : 0;
    const meter = { steps: stepsMax - TEXT_STEPS - HEAD_STEPS * head };
    try {
      const result = meter.steps < 0 ? TOO_LARGE : this.#compile(text, meter);
      const compiled = { result, steps: stepsMax - meter.steps };
      if (!('kind' in result)) this.#keep(text, compiled);
      return compiled;
    } catch (failure) {
      if (!(failure instanceof LuaBudgetError)) throw failure;
      return { result: TOO_LARGE, steps: stepsMax + 1 };
    }
  }

  #keep(text: ByteString, compiled: Compiled<T>): void {
    this.#keptSteps += compiled.steps;
    this.#keptBytes += text.length;
    if (this.#keptSteps > KEPT_STEPS_MAX || this.#keptBytes > KEPT_BYTES_MAX) {
      this.#kept.clear();
      this.#keptSteps = compiled.steps;
      this.#keptBytes = text.length;
    }
    this.#kept.set(text, compiled);
  }
}
