import type { FileError } from '@lockstep/model';
import { lockDirectory } from '@lockstep/storage';

/** Works on a data directory while no member can start on it. Rejects when one runs there. */
export async function whileLocked(directory: string, work: () => Promise<void>): Promise<void> {
  const unlock = await new Promise<(done: () => void) => void>((resolve, reject) =>
    lockDirectory(directory, (error: FileError | undefined, release) =>
      error === undefined ? resolve(release) : reject(new Error(`${directory}: ${error.message}`)),
    ),
  );
  try {
    await work();
  } finally {
    await new Promise<void>((done) => unlock(done));
  }
}
