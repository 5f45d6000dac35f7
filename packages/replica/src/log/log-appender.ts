import { invariant } from '@lockstep/model';
import type { AppendTask } from '@lockstep/raft';
import type { LogStore } from '@lockstep/storage';

/**
 * Passes an iteration's append tasks to the log, and collects the durable ones for the next. A task
 * with only a commit index waits for the next task or tick, since nothing depends on it.
 */
export class LogAppender {
  readonly #log: LogStore;
  readonly #wake: () => void;
  #tasks: AppendTask[] = [];
  #hint: AppendTask | undefined;
  /** Tasks given to the log and not yet durable, oldest first. */
  readonly #writing: { readonly task: AppendTask; readonly startTick: number }[] = [];
  #ticks = 0;
  #lastDurable = 0;
  #durable: AppendTask[] = [];

  constructor(log: LogStore, wake: () => void) {
    this.#log = log;
    this.#wake = wake;
  }

  /** How long the oldest append has waited for the disk. A pause of the process is one tick. */
  get stuckTicks(): number {
    const oldest = this.#writing[0];
    return oldest === undefined ? 0 : this.#ticks - oldest.startTick;
  }

  add(task: AppendTask): void {
    invariant(task.mustSync || task.entries.length === 0, 'entries are appended without a sync');
    const hint = this.#hint;
    this.#hint = task.mustSync ? undefined : task;
    if (!task.mustSync) return;
    const hardState = task.hardState ?? hint?.hardState;
    this.#tasks.push(hardState === task.hardState ? task : { ...task, hardState });
  }

  tick(): void {
    this.#ticks++;
    if (this.#hint !== undefined) this.#tasks.push(this.#hint);
    this.#hint = undefined;
  }

  /** Call after sending the iteration's frames: the followers' disks take longer to reach. */
  write(): void {
    if (this.#tasks.length === 0) return;
    const tasks = this.#tasks;
    this.#tasks = [];
    for (const task of tasks) {
      this.#writing.push({ task, startTick: this.#ticks });
      this.#log.append(task, this.#written);
    }
  }

  readonly #written = (sequence: number): void => {
    const { task } = this.#writing.shift()!;
    this.#lastDurable = Math.max(this.#lastDurable, sequence);
    invariant(task.sequence <= this.#lastDurable, 'an append counts as durable before it is');
    this.#durable.push(task);
    if (task.mustSync) this.#wake();
  };

  /** Tasks that became durable since the last call, in order. Their messages may now be sent. */
  take(): readonly AppendTask[] {
    const durable = this.#durable;
    if (durable.length > 0) this.#durable = [];
    return durable;
  }
}
