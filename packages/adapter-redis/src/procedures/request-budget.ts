// The budget of one command or EXEC, from `SINCE.largeRequests` on.
//
// `transaction-steps` is there to stop what may never end. A plain command always ends, and the
// size of its request was checked before the log. So a request gets many budgets, which bound only
// work that follows the stored data, such as a thousand unions of large sets. Two things keep a
// single budget:
//
// - Each script. In `MULTI, SADD …, EVAL "while true do end", EXEC`, the SADD may write 200,000
//   members, and the loop is still stopped as soon as it would be alone.
// - The bytes that all commands read and write, because their price bounds the request's memory.
import { SINCE } from '@lockstep/model';
import {
  BudgetExceeded,
  type StateReader,
  TRANSACTION_STEPS_OPTION,
} from '@lockstep/state-machine';

/** Libraries pass a batch to a script as arguments. So many of them add one budget. */
const WORDS_PER_BUDGET = 1000;

export class RequestBudget {
  /** The value of `transaction-steps`. */
  readonly steps: number;
  byteStepsLeft: number;
  /** The first command has extended the transaction's budget. */
  isGranted = false;

  constructor(steps: number) {
    this.steps = steps;
    this.byteStepsLeft = steps;
  }

  /** The steps of a script or another open-ended command, before any `StepCredit`. */
  openEndedSteps(words: number): number {
    return this.steps * (1 + Math.floor(words / WORDS_PER_BUDGET));
  }

  spendOnBytes(steps: number): void {
    this.byteStepsLeft -= steps;
    if (this.byteStepsLeft < 0) throw new BudgetExceeded('the request moves too many bytes');
  }
}

/** Undefined at the levels where all commands of a request share one `transaction-steps`. */
export function newRequestBudget(state: StateReader): RequestBudget | undefined {
  if (state.featureLevel < SINCE.largeRequests) return undefined;
  return new RequestBudget(state.option(TRANSACTION_STEPS_OPTION));
}
