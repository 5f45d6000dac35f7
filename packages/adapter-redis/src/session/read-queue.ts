import type { Clock, Scheduler } from '@lockstep/model';
import { hasFlag } from '../state/command.ts';
import { Pace } from './pace.ts';
import type { ReadBatch, ReadSlot } from './slot.ts';

/** The leader's times that came with a read index. */
export interface ReadTimes {
  readonly clusterMs: number;
  readonly wallMs: number;
}

export interface ReadQueueOwner {
  readonly closed: boolean;
  answerRead(slot: ReadSlot, times: ReadTimes): void;
  /** Called when every read that has its read index is answered. */
  readsAnswered(): void;
}

/** A `fast` command up to this size is too quick to be worth timing. */
const UNTIMED_BYTES_MAX = 256;

/**
 * Runs one connection's reads in order once they have their read index. It works in time slices, so
 * that a pipeline of scripts cannot stall the member.
 */
export class ReadQueue {
  readonly #owner: ReadQueueOwner;
  readonly #pace: Pace;
  readonly #due: { readonly batch: ReadBatch; readonly times: ReadTimes; done: number }[] = [];

  constructor(owner: ReadQueueOwner, clock: Clock, scheduler: Scheduler) {
    this.#owner = owner;
    this.#pace = new Pace(clock, scheduler, () => this.#run());
  }

  push(batch: ReadBatch, times: ReadTimes): void {
    this.#due.push({ batch, times, done: 0 });
    if (this.#due.length === 1) this.#run();
  }

  #run(): void {
    for (let due = this.#due[0]; due !== undefined && !this.#owner.closed; due = this.#due[0]) {
      const { batch, times } = due;
      const slot = batch.slots[due.done++];
      if (slot === undefined) {
        this.#due.shift();
        continue;
      }
      const isTimed = slot.sizeBytes > UNTIMED_BYTES_MAX || !hasFlag(slot.spec, 'fast');
      if (isTimed) this.#pace.start();
      this.#owner.answerRead(slot, times);
      if (isTimed) this.#pace.count();
      if (this.#pace.isResting) return;
    }
    this.#owner.readsAnswered();
  }
}
