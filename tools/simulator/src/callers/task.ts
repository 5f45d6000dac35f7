// Sequential programs on virtual time. Promises would settle outside the world's order of events.
import type { World } from '../world.ts';

export type Task<T = void> = Generator<(resume: (value: unknown) => void) => void, T, unknown>;

/** `defer` runs each step but the first. */
export function start(
  world: World,
  task: Task,
  defer = (step: () => void): void => void world.after(0, undefined, 'caller', step),
): void {
  const step = (value: unknown): void => {
    const next = task.next(value);
    if (next.done) return;
    let isResumed = false;
    next.value((result) => {
      if (!isResumed) defer(() => step(result));
      isResumed = true;
    });
  };
  step(undefined);
}

/** Returns the first value that `resume` is called with. */
export function* first<T>(begin: (resume: (value: T) => void) => void): Task<T> {
  return (yield begin) as T;
}
