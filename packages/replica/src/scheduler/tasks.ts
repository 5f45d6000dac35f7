import { Queue } from '@lockstep/model';

/** One step of a client's work. It returns true to be called again. It must not throw. */
// biome-ignore lint/suspicious/noConfusingVoidType: a task of one step returns nothing
export type Task = () => boolean | void;

/** A flow's unfinished tasks, in order. Most flows never have more than one. */
export class Tasks {
  first: Task | undefined;
  /** When `first` was added. */
  sinceMs = Number.NEGATIVE_INFINITY;
  #later: Queue<{ readonly task: Task; readonly sinceMs: number }> | undefined;

  get length(): number {
    return this.first === undefined ? 0 : 1 + (this.#later?.length ?? 0);
  }

  add(task: Task, sinceMs: number): void {
    if (this.first === undefined) {
      this.first = task;
      this.sinceMs = sinceMs;
      return;
    }
    this.#later ??= new Queue();
    this.#later.push({ task, sinceMs });
  }

  dropFirst(): void {
    const next = this.#later?.shift();
    this.first = next?.task;
    if (next === undefined) this.#later = undefined;
    else this.sinceMs = next.sinceMs;
  }

  clear(): void {
    this.first = this.#later = undefined;
  }
}
