import { unlink } from 'node:fs';
import { join } from 'node:path';
import type { Done, FileError } from '@lockstep/model';
import { openLevel } from './level-checkpoint-directory.ts';
import { CHECKPOINT_DAMAGED } from './promise-edge.ts';

/**
 * Keeps a second process out of a data directory, by opening an empty LevelDB in `lock/`. The
 * kernel releases that lock when the process dies, so it is never stale. Fails with EBUSY if it is
 * held, even by this process.
 */
export function lockDirectory(
  path: string,
  done: (error: FileError | undefined, release: (done: Done) => void) => void,
): void {
  const location = join(path, 'lock');
  const open = (mayReset: boolean): void =>
    openLevel(location, { writeBufferBytes: 64 * 1024, cacheBytes: 0 }, (error, store) => {
      if (error?.code === 'EBUSY') {
        const message = `${path} is in use by another process`;
        done({ code: 'EBUSY', message }, undefined as never);
      } else if (error?.code === CHECKPOINT_DAMAGED && mayReset) {
        // LevelDB does not sync a database that it creates. Without CURRENT it creates a new one,
        // and keeps the LOCK file.
        unlink(join(location, 'CURRENT'), () => open(false));
      } else done(error, (released) => store.close(released));
    });
  open(true);
}
