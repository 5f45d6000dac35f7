import type { Done } from '@lockstep/model';
import { Queue } from '@lockstep/model';

interface Operation {
  readonly start: (done: Done) => void;
  readonly done: Done;
}

/** Runs the operations on one file one at a time, in order. */
export class FileQueue {
  /** The first one is under way. */
  readonly #operations = new Queue<Operation>();

  /** `start` must call back once, and not before it returns. */
  run(start: Operation['start'], done: Done): void {
    this.#operations.push({ start, done });
    if (this.#operations.length === 1) start(this.#ended);
  }

  readonly #ended: Done = (error) => {
    const { done } = this.#operations.shift()!;
    this.#operations.first?.start(this.#ended);
    done(error);
  };
}
