import { InvariantError } from '@lockstep/model';

/**
 * A member that finds itself wrong must stop, whatever its client is told: where an error was
 * caught, a broken invariant is thrown once more, where nobody catches it.
 */
export function stopIfWrong(error: unknown): void {
  if (!(error instanceof InvariantError)) return;
  queueMicrotask(() => {
    throw error;
  });
}
