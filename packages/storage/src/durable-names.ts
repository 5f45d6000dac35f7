// A new name survives a power loss only after its directory is synced.
import { closeSync, fsyncSync, mkdirSync, openSync } from 'node:fs';
import { dirname, resolve } from 'node:path';

/** Makes the creation, renaming or removal of `path` durable. Blocks until then. */
export function syncName(path: string): void {
  // See `syncDirectory`.
  if (process.platform === 'win32') return;
  let directory: number | undefined;
  try {
    directory = openSync(dirname(resolve(path)), 'r');
    fsyncSync(directory);
  } catch (error) {
    // Backups may go to a write-only directory, or to a network share that cannot sync one.
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'EACCES' && code !== 'EINVAL') throw error;
  } finally {
    if (directory !== undefined) closeSync(directory);
  }
}

/** Creates a directory and its parents. Returns the topmost one that was missing. */
export function makeDurableDirectory(path: string, mode = 0o777): string | undefined {
  const created = mkdirSync(resolve(path), { recursive: true, mode });
  if (created === undefined) return undefined;
  for (let step = resolve(path); step.length >= created.length; step = dirname(step))
    syncName(step);
  return created;
}
