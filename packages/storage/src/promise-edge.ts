import type { FileError } from '@lockstep/model';
import { toFileError } from './node-file-system.ts';

/** Error code for damaged database files, as opposed to disk or system errors. */
export const CHECKPOINT_DAMAGED = 'EBADF';

/**
 * Turns a promise into a callback. The callback runs outside the promise chain, so that an
 * exception in it stops the process instead of becoming an unnoticed rejection.
 */
export function settlePromise<T>(
  promise: Promise<T>,
  done: (error: FileError | undefined, value: T) => void,
): void {
  promise.then(
    (value) => queueMicrotask(() => done(undefined, value)),
    (error) => queueMicrotask(() => done(levelError(error), undefined as T)),
  );
}

/** classic-level wraps the real error in `cause` when it cannot open. */
function levelError(error: unknown): FileError {
  const { cause } = error as { cause?: unknown };
  const { code, message } = toFileError(cause ?? error);
  if (code === 'LEVEL_LOCKED') return { code: 'EBUSY', message };
  if (code === 'LEVEL_IO_ERROR' && message.includes('No space left')) {
    return { code: 'ENOSPC', message };
  }
  // LevelDB reports a missing or truncated file as an I/O error.
  const isWrongFile = code === 'LEVEL_IO_ERROR' && /No such file|Invalid argument/.test(message);
  if (code === 'LEVEL_CORRUPTION' || code === 'LEVEL_NOT_FOUND' || isWrongFile) {
    return { code: CHECKPOINT_DAMAGED, message: `checkpoint files are damaged: ${message}` };
  }
  return { code, message };
}
