import { InvariantError } from '@lockstep/model';

/**
 * A broken invariant must stop the member, even if the error was caught to answer a client. This
 * rethrows it where nothing catches it.
 */
export function stopIfWrong(error: unknown): void {
  if (!(error instanceof InvariantError)) return;
  queueMicrotask(() => {
    throw error;
  });
}
