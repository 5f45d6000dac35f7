// The budget is there to stop endless scripts. But libraries clean up whole collections in one
// script or command, and if that is undone, the collection never shrinks. So the collections that
// such a command finds add to its budget.
import type { ByteString } from '@lockstep/model';
import { BudgetExceeded } from '@lockstep/state-machine';
import { type RedisValue, sizeOf } from '../state/value.ts';

/** So many elements add one `transaction-steps`. */
const ELEMENTS_PER_BUDGET = 250;

/** The credit of one script or trimming command. */
export class StepCredit {
  /** What the transaction has left afterwards, at most. */
  ownSteps: number;
  readonly #seen = new Set<ByteString>();

  constructor(stepsLeft: number) {
    this.ownSteps = stepsLeft;
  }

  /** Only the first look at a key counts, so a script earns nothing by adding elements. */
  budgetsFor(key: ByteString, value: RedisValue | undefined): number {
    if (this.#seen.has(key)) return 0;
    this.#seen.add(key);
    const isLarge = value !== undefined && value.kind !== 'string' && value.elements === undefined;
    return isLarge ? sizeOf(value) / ELEMENTS_PER_BUDGET : 0;
  }

  /** Credit does not pay for bytes, because their price also bounds a transaction's memory. */
  spendOnBytes(steps: number): void {
    this.ownSteps -= steps;
    if (this.ownSteps < 0) throw new BudgetExceeded('the transaction moves too many bytes');
  }
}
