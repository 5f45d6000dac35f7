import { countWork } from '@lockstep/model';
import { BudgetExceeded } from '@lockstep/state-machine';

/** Counts a transaction's work. `spend` throws BudgetExceeded over the limit. */
export interface Work {
  spend(steps: number): void;
  /** These enclose one pass over a range of keys. */
  beginScan?(): void;
  endScan?(): void;
  /** The next scan spends nothing, however long it is. */
  readonly isNextScanFree?: boolean;
}

/**
 * Costs in budget steps of about 40 ns. They must be the same on all members, so they may not
 * depend on where the client waits.
 */
export const COST = {
  /** Finding the start of a comparison or range. */
  lookUp: 10,
  /** Each key that a range or comparison visits. */
  visit: 4,
  /** Each row that a range returns, besides its bytes. */
  row: 4,
  sortedRow: 16,
  /** Superseded versions are read from disk, and their size is not known in advance. */
  historyRow: 1000,
  put: 100,
  deletion: 50,
} as const;

const BYTES_PER_STEP = 64;

export const bytesCost = (bytes: number): number => Math.floor(bytes / BYTES_PER_STEP);

/** For requests of one operation, whose work is bounded by what the store holds. */
export const UNCOUNTED: Work = { spend: countWork };

/** The budget of a read-only transaction, which runs outside the log. */
export class ReadWork implements Work {
  #left: number;

  constructor(steps: number) {
    this.#left = steps;
  }

  spend(steps: number): void {
    countWork(Math.min(steps, Math.max(0, this.#left)));
    this.#left -= steps;
    if (this.#left < 0) throw new BudgetExceeded('read-only transaction over its budget');
  }
}

/**
 * A plain Range or DeleteRange may visit every key, so a transaction's two largest scans are free
 * too: enough to read a prefix and delete it. The budget bounds the rest, so that one request
 * cannot scan the store many times.
 */
export class FreeScans implements Work {
  readonly #budget: Work;
  /** Costs of the two largest scans so far. */
  #largest = 0;
  #second = 0;
  /** Cost of the running scan. */
  #current: number | undefined;

  constructor(budget: Work) {
    this.#budget = budget;
  }

  get isNextScanFree(): boolean {
    return this.#second === 0;
  }

  beginScan(): void {
    this.#current = 0;
  }

  endScan(): void {
    const cost = this.#current!;
    this.#second = Math.max(this.#second, Math.min(this.#largest, cost));
    this.#largest = Math.max(this.#largest, cost);
    this.#current = undefined;
  }

  /** A scan pays up to the cost of the smallest free scan, and replaces it if it costs more. */
  spend(steps: number): void {
    if (this.#current === undefined) {
      this.#budget.spend(steps);
      return;
    }
    const due = Math.min(steps, this.#second - this.#current);
    this.#current += steps;
    if (due > 0) this.#budget.spend(due);
  }
}
