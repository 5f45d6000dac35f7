import { readdirSync, readFileSync, statSync } from 'node:fs';

const DIRECTORY = '/proc/self/fd';

/** The number of open file descriptors; undefined if the operating system does not report it. */
export function openFiles(): number | undefined {
  try {
    // Linux 6.2 and later report the count as the size. Older kernels need a slow listing.
    return statSync(DIRECTORY).size || readdirSync(DIRECTORY).length - 1;
  } catch {
    return undefined;
  }
}

/** The limit on open file descriptors; infinite if the operating system does not report it. */
export function openFilesMax(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'latin1');
    return Number(/^Max open files\s+(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
