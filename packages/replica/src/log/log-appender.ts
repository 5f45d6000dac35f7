import type { Clock } from '@lockstep/model';
import type { AppendTask } from '@lockstep/raft';
import type { LogStore } from '@lockstep/storage';

/**
 * Hands a turn's append tasks to the log, and gathers what became durable until the next turn. A
 * mere commit hint goes with the next task, or with the next tick: nothing waits for it.
 */
export class LogAppender {
  readonly #log: LogStore;
  readonly #clock: Clock;
  readonly #wake: () => void;
  #tasks: AppendTask[] = [];
  #hint: AppendTask | undefined;
  /** What the log was given and has not made durable, oldest first. */
  readonly #writing: { readonly task: AppendTask; readonly startMs: number }[] = [];
  #durable: AppendTask[] = [];

  constructor(log: LogStore, clock: Clock, wake: () => void) {
    this.#log = log;
    this.#clock = clock;
    this.#wake = wake;
  }

  /** How long the oldest append has been waiting for the disk. */
  stuckMs(nowMs: number): number {
    const oldest = this.#writing[0];
    return oldest === undefined ? 0 : nowMs - oldest.startMs;
  }

  add(task: AppendTask): void {
    const hint = this.#hint;
    this.#hint = task.mustSync ? undefined : task;
    if (!task.mustSync) return;
    const hardState = task.hardState ?? hint?.hardState;
    this.#tasks.push(hardState === task.hardState ? task : { ...task, hardState });
  }

  tick(): void {
    if (this.#hint !== undefined) this.#tasks.push(this.#hint);
    this.#hint = undefined;
  }

  /** The log gets what was added. Behind the turn's frames: other disks are further away. */
  write(): void {
    if (this.#tasks.length === 0) return;
    const tasks = this.#tasks;
    this.#tasks = [];
    const startMs = this.#clock.monotonicMs();
    for (const task of tasks) {
      this.#writing.push({ task, startMs });
      this.#log.append(task, this.#written);
    }
  }

  readonly #written = (): void => {
    const { task } = this.#writing.shift()!;
    this.#durable.push(task);
    if (task.mustSync) this.#wake();
  };

  /** Tasks that became durable since the last call, in order: their promises may be given. */
  take(): readonly AppendTask[] {
    const durable = this.#durable;
    if (durable.length > 0) this.#durable = [];
    return durable;
  }
}
