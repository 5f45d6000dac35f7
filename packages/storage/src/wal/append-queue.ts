import { invariant, Queue } from '@lockstep/model';
import type { AppendTask } from '@lockstep/raft';

export interface WaitingTask {
  readonly task: AppendTask;
  readonly done: (sequence: number) => void;
}

/** Estimated size of an entry's header in a record. */
const ENTRY_OVERHEAD_BYTES = 16;

/** False for a task with nothing but a commit hint. */
export function needsSync(task: AppendTask): boolean {
  return task.mustSync || task.entries.length > 0 || task.snapshot !== undefined;
}

/** Tasks that wait while a record is in flight. Together they form the next record. */
export class AppendQueue {
  readonly #waiting = new Queue<WaitingTask>();
  #lastSequence = 0;

  get length(): number {
    return this.#waiting.length;
  }

  push(waiting: WaitingTask): void {
    const { sequence } = waiting.task;
    invariant(
      sequence > this.#lastSequence,
      () => `append task ${sequence} after ${this.#lastSequence}`,
    );
    this.#lastSequence = sequence;
    this.#waiting.push(waiting);
  }

  /** Takes the tasks from the head up to `bytesMax` of entries, at least one when any waits. */
  takeGroup(bytesMax: number): readonly WaitingTask[] {
    let bytes = 0;
    let count = 0;
    while (count < this.#waiting.length) {
      for (const entry of this.#waiting.get(count)!.task.entries) {
        bytes += entry.data.length + ENTRY_OVERHEAD_BYTES;
      }
      if (count > 0 && bytes > bytesMax) break;
      count += 1;
    }
    const group = this.#waiting.slice(0, count);
    this.#waiting.drop(count);
    return group;
  }
}
