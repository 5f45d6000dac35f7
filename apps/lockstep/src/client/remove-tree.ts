import { rmSync } from 'node:fs';

const PASSES_MAX = 10;

/**
 * Removes a file or directory, even if I/O that is still in flight creates files there.
 * `maxRetries` alone is not enough: Node.js 20 repeats the `rmdir` without listing the files again.
 */
export function removeTree(path: string): void {
  for (let pass = 1; pass < PASSES_MAX; pass++) {
    try {
      rmSync(path, { recursive: true, force: true });
      return;
    } catch {
      // The last pass waits for busy files, and reports a failure that lasts.
    }
  }
  rmSync(path, { recursive: true, force: true, maxRetries: 5 });
}
