import type { Flow } from '@lockstep/replica';
import type { ReadBatch, ReadCall } from './call.ts';
import { kindOfRead } from './command-kind.ts';
import type { Estimates } from './estimates.ts';

/** The leader's times that came with a read index. */
export interface ReadTimes {
  readonly clusterMs: number;
  readonly wallMs: number;
}

export interface ReadQueueOwner {
  answerRead(call: ReadCall, times: ReadTimes): void;
  /** Called when every read that has its read index is answered. */
  proceed(): void;
}

/** Runs one connection's reads in its flow, one per step, once they have their read index. */
export class ReadQueue {
  readonly #owner: ReadQueueOwner;
  readonly #flow: Flow;
  readonly #estimates: Estimates;
  readonly #due: { readonly batch: ReadBatch; readonly times: ReadTimes; done: number }[] = [];

  constructor(owner: ReadQueueOwner, flow: Flow, estimates: Estimates) {
    this.#estimates = estimates;
    this.#owner = owner;
    this.#flow = flow;
  }

  push(batch: ReadBatch, times: ReadTimes): void {
    this.#due.push({ batch, times, done: 0 });
    if (this.#due.length === 1) this.#flow.run(this.#step);
  }

  readonly #step = (): boolean => {
    const due = this.#due[0]!;
    const { calls } = due.batch;
    const call = calls[due.done]!;
    const estimate = this.#estimates.ofCommands([call], call.db);
    if (!this.#flow.mayRun(kindOfRead(call.spec, call.argv), call.sizeBytes, estimate)) return true;
    this.#owner.answerRead(calls[due.done++]!, due.times);
    if (due.done === calls.length) this.#due.shift();
    if (this.#due.length > 0) return true;
    this.#owner.proceed();
    return false;
  };
}
