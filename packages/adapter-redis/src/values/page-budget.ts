import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Execution } from '../state/command.ts';
import { budgetStepsMax } from '../wire/glob.ts';
import { type Reply, replyBytes } from '../wire/reply.ts';

/** Covers the lookup of a short name, and the cursor in the reply. */
const LOOKUP_STEPS = 100;
/** Listing the names, before any is examined, may take about a quarter of the page's steps. */
const STEPS_PER_LISTED_NAME = 24;
const REPLY_BYTES_PER_STEP = 64;
/** A script pays more: it receives each item, and may return it. */
const SCRIPT_BYTES_PER_STEP = 32;
const SCRIPT_ITEM_STEPS = 20;

/**
 * Tells a scan where to end its page, so that it stays within the transaction's budget. COUNT is
 * only a hint, and the client continues at the cursor.
 */
export class PageBudget {
  readonly #execution: Execution;
  readonly #pattern: ByteString;
  /** The steps that the page must leave: for its reply, and for the commands after it. */
  #keptSteps: number;

  constructor(execution: Execution, pattern: ByteString) {
    const { tx, reader, nested, stepsLeft, byteStepsLeft = stepsLeft } = execution;
    const usable = Math.min(stepsLeft, byteStepsLeft);
    this.#execution = execution;
    this.#pattern = pattern;
    const mayShorten = tx === undefined || reader.featureLevel >= SINCE.redisShortPages;
    if (mayShorten) this.#keptSteps = stepsLeft - (nested ? Math.floor(usable / 2) : usable);
    else this.#keptSteps = Number.NEGATIVE_INFINITY;
  }

  get #steps(): number {
    return this.#execution.stepsLeft - this.#keptSteps;
  }

  /** How many names the page may list. */
  get namesMax(): number {
    return Math.max(1, Math.floor(this.#steps / STEPS_PER_LISTED_NAME));
  }

  /** Whether the name can be matched and looked up, even in the worst case. */
  mayExamine(name: ByteString): boolean {
    const matching = this.#pattern === '*' ? 0 : budgetStepsMax(this.#pattern, name);
    return this.#steps >= LOOKUP_STEPS + (name.length >> 4) + matching;
  }

  /** Keeps the steps for returning these items. False if the page has too few left. */
  reserve(items: readonly Reply[]): boolean {
    const bytes = replyBytes(items);
    this.#keptSteps += this.#execution.inScript
      ? Math.ceil(bytes / SCRIPT_BYTES_PER_STEP) + items.length * SCRIPT_ITEM_STEPS
      : Math.ceil(bytes / REPLY_BYTES_PER_STEP);
    return this.#steps >= LOOKUP_STEPS;
  }
}
