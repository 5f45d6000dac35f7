import type { Meter } from '@lockstep/lua';
import type { ByteString } from '@lockstep/model';
import { type CommandSpec, type Execution, hasFlag } from '../state/command.ts';
import { WRAPPERS_MAX } from '../state/command-keys.ts';

/** Members of the level before know none of these limits. */
export const LIMITS_LEVEL = 2;

/** Steps of a script that take as long as one of the transaction. */
export const SCRIPT_STEPS = 4;

/** A run of a script, with the steps that it had when it last settled. */
export interface Borrower {
  readonly execution: Execution;
  lent: number;
}

/**
 * Scripts and commands share the transaction's budget: spends what `meter` was counted down since
 * it last settled, and sets it to what the transaction has left.
 */
export function settle(borrower: Borrower, meter: Meter): void {
  const { execution, lent } = borrower;
  if (execution.reader.featureLevel < LIMITS_LEVEL) return;
  if (lent > meter.steps) execution.spend(Math.ceil((lent - meter.steps) / SCRIPT_STEPS));
  meter.steps = SCRIPT_STEPS * execution.stepsLeft;
  borrower.lent = meter.steps;
}

/** Whether a script may call a command, and the one that it wraps. */
export function isScriptable(
  execution: Execution,
  spec: CommandSpec,
  argv: readonly ByteString[],
  wrappers = 0,
): boolean {
  if (spec.run === undefined || hasFlag(spec, 'noscript')) return false;
  if (spec.wraps === undefined || execution.reader.featureLevel < LIMITS_LEVEL) return true;
  if (wrappers === WRAPPERS_MAX) return false;
  const words = argv.slice(spec.wraps(argv));
  if (words.length === 0) return true;
  const inner = execution.resolve(words);
  return 'kind' in inner || isScriptable(execution, inner, words, wrappers + 1);
}
