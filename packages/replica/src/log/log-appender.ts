import { invariant, NONE, Queue, withItem } from '@lockstep/model';
import type { AppendTask } from '@lockstep/raft';
import type { LogStore } from '@lockstep/storage';

interface Loop {
  wake(): void;
  /** Nothing is being written any more. */
  logged(): void;
}

/**
 * Passes an iteration's append tasks to the log, and collects the durable ones for the next. A task
 * with only a commit index waits for the next task or tick, since nothing depends on it.
 */
export class LogAppender {
  readonly #log: LogStore;
  readonly #loop: Loop;
  readonly #tasks = new Queue<AppendTask>();
  #hint: AppendTask | undefined;
  /** Tasks given to the log and not yet durable, oldest first. */
  readonly #writing = new Queue<{ readonly task: AppendTask; readonly startTick: number }>();
  #ticks = 0;
  #lastDurable = 0;
  #durable: readonly AppendTask[] = NONE;

  constructor(log: LogStore, loop: Loop) {
    this.#log = log;
    this.#loop = loop;
  }

  /** How long the oldest append has waited for the disk. A pause of the process is one tick. */
  get stuckTicks(): number {
    const oldest = this.#writing.first;
    return oldest === undefined ? 0 : this.#ticks - oldest.startTick;
  }

  add(task: AppendTask): void {
    invariant(task.mustSync || task.entries.length === 0, 'entries are appended without a sync');
    const hint = this.#hint;
    this.#hint = task.mustSync ? undefined : task;
    if (!task.mustSync) return;
    if (task.hardState !== undefined || hint === undefined) {
      this.#tasks.push(task);
      return;
    }
    // A spread would give the copy another shape than the engine's tasks have.
    const { sequence, entries, snapshot, mustSync, after } = task;
    this.#tasks.push({ sequence, entries, hardState: hint.hardState, snapshot, mustSync, after });
  }

  tick(): void {
    this.#ticks++;
    if (this.#hint !== undefined) this.#tasks.push(this.#hint);
    this.#hint = undefined;
  }

  /** Call after sending the iteration's frames: the followers' disks take longer to reach. */
  write(): void {
    while (this.#tasks.length > 0) {
      const task = this.#tasks.shift()!;
      this.#writing.push({ task, startTick: this.#ticks });
      this.#log.append(task, this.#written);
    }
  }

  readonly #written = (sequence: number): void => {
    const { task } = this.#writing.shift()!;
    this.#lastDurable = Math.max(this.#lastDurable, sequence);
    invariant(task.sequence <= this.#lastDurable, 'an append counts as durable before it is');
    this.#durable = withItem(this.#durable, task);
    if (!task.mustSync) return;
    if (this.#writing.length > 0 || task.snapshot !== undefined) this.#loop.wake();
    else this.#loop.logged();
  };

  /** Tasks that became durable since the last call, in order. Their messages may now be sent. */
  take(): readonly AppendTask[] {
    const durable = this.#durable;
    this.#durable = NONE;
    return durable;
  }
}
