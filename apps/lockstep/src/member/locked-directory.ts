import type { FileError } from '@lockstep/model';
import { lockDirectory } from '@lockstep/storage';
import { onInterrupt } from '../client/interrupt.ts';
import { returnToOwner } from './ownership.ts';

/**
 * Runs `work` with the data directory locked, and rejects if a member is running there. Afterwards
 * the files belong to the directory's owner, even if the work fails.
 */
export async function whileLocked(directory: string, work: () => Promise<void>): Promise<void> {
  const handBack = (): void => returnToOwner(directory);
  const dismiss = onInterrupt(handBack);
  try {
    // Even an attempt that fails writes into `lock`.
    const unlock = await lock(directory).finally(handBack);
    await work().finally(() => new Promise<void>((done) => unlock(done)));
  } finally {
    dismiss();
    handBack();
  }
}

const lock = (directory: string): Promise<(done: () => void) => void> =>
  new Promise((resolve, reject) =>
    lockDirectory(directory, (error: FileError | undefined, release) =>
      error === undefined ? resolve(release) : reject(new Error(`${directory}: ${error.message}`)),
    ),
  );
