import type { Meter } from '@lockstep/lua';
import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { TRANSACTION_STEPS_OPTION } from '@lockstep/state-machine';
import { type CommandSpec, type Execution, hasFlag } from '../state/command.ts';
import { WRAPPERS_MAX } from '../state/command-keys.ts';

/** Whatever its credit, a script gets at most so many budgets between two commands. */
const BUDGETS_AT_ONCE = 8;

/** Script steps per transaction step. */
export const SCRIPT_STEPS = 4;

/** A script run. `lent` is the number of steps that it had after the last `settle`. */
export interface Borrower {
  readonly execution: Execution;
  lent: number;
}

/**
 * Scripts and commands share the transaction's budget. Charges what `meter` used since the last
 * call, then sets it to what the transaction has left.
 */
export function settle(borrower: Borrower, meter: Meter, budgets = BUDGETS_AT_ONCE): void {
  const { execution, lent } = borrower;
  if (execution.reader.featureLevel < SINCE.scriptLimits) return;
  if (lent > meter.steps) execution.spend(Math.ceil((lent - meter.steps) / SCRIPT_STEPS));
  const stepsMax = budgets * execution.reader.option(TRANSACTION_STEPS_OPTION);
  meter.steps = SCRIPT_STEPS * Math.min(stepsMax, execution.stepsLeft);
  borrower.lent = meter.steps;
}

/** Whether a script may call the command, including any command that it wraps. */
export function isScriptable(
  execution: Execution,
  spec: CommandSpec,
  argv: readonly ByteString[],
  wrappers = 0,
): boolean {
  if (spec.run === undefined || hasFlag(spec, 'noscript')) return false;
  if (spec.wraps === undefined || execution.reader.featureLevel < SINCE.scriptLimits) return true;
  if (wrappers === WRAPPERS_MAX) return false;
  const words = argv.slice(spec.wraps(argv));
  if (words.length === 0) return true;
  const inner = execution.resolve(words);
  return 'kind' in inner || isScriptable(execution, inner, words, wrappers + 1);
}
