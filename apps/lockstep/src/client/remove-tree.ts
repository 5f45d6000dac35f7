import { rmSync } from 'node:fs';

/** Removes a file or directory, even if I/O that is still in flight creates files there. */
export function removeTree(path: string): void {
  rmSync(path, { recursive: true, force: true, maxRetries: 10 });
}
