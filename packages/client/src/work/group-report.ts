// What an instance tells the cluster: that it is alive when asked, and which partitions fail.
import { waitFor } from '../async/wait.ts';
import type { KeyHold } from '../recipes/hold.ts';
import { ERROR_LENGTH_MAX, messageOf } from './attempt.ts';
import { PAUSE_MS, type Worker } from './worker.ts';

const INTERVAL_MS = 250;
/** The cluster makes no use of a higher count, so work that keeps failing causes no reports. */
const FAILURES_MAX = 2;
const HANGS = 'The work goes on, although its hold has ended';

export class GroupReport {
  readonly #send: () => Promise<void>;
  readonly #failures = new Map<number, number>();
  #answer = 0;
  #error: string | undefined;
  #isQueued = false;
  #sending: Promise<unknown> = Promise.resolve();

  constructor(worker: Worker, offer: KeyHold, id: string) {
    this.#send = async () => {
      this.#isQueued = false;
      const [failures, error] = [Object.fromEntries(this.#failures), this.#error];
      const value = JSON.stringify({ answer: this.#answer, failures, error });
      const write = { put: `${worker.name}.group/reports/${id}`, value };
      try {
        offer.stopping.throwIfAborted();
        await worker.persist(offer.stopping, () => offer.commit([write]));
        await waitFor(INTERVAL_MS, offer.stopping);
      } catch (error) {
        if (offer.stopping.aborted) return;
        worker.warn('cannot report to the cluster', error);
        // The cluster asks only once, and gives no partitions until it has the answer.
        await waitFor(PAUSE_MS, offer.stopping).catch(() => undefined);
        this.#queue();
      }
    };
  }

  answer(ask: number): void {
    if (ask !== this.#answer) this.#queue();
    this.#answer = ask;
  }

  failed(partition: number, inARow: number, error: unknown): void {
    if (inARow > FAILURES_MAX) return;
    this.#failures.set(partition, inARow);
    this.#error = messageOf(error).slice(0, ERROR_LENGTH_MAX);
    this.#queue();
  }

  hangs(partition: number): void {
    this.failed(partition, FAILURES_MAX, HANGS);
  }

  forget(partition: number): void {
    if (this.#failures.delete(partition)) this.#queue();
    if (this.#failures.size === 0) this.#error = undefined;
  }

  #queue(): void {
    if (!this.#isQueued) this.#sending = this.#sending.then(this.#send);
    this.#isQueued = true;
  }
}
