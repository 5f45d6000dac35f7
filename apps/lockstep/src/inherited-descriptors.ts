// Node.js marks the low descriptors that it inherits as close-on-exec. A shell passes `<(command)`
// in such a descriptor, so a second Node.js would lose the file that a setting names.
import { fstatSync, readdirSync, type Stats } from 'node:fs';

const STDERR = 2;

/**
 * The files and pipes that the parent left open, besides stdin, stdout and stderr. Call it before
 * the program opens any. Node's own descriptors are neither, or are both ends of one pipe.
 */
export function inheritedDescriptors(): number[] {
  const open = openDescriptors();
  const endsOf = (pipe: Stats): number =>
    [...open.values()].filter((other) => other.isFIFO() && other.ino === pipe.ino).length;
  return [...open]
    .filter(([, found]) => found.isFile() || (found.isFIFO() && endsOf(found) === 1))
    .map(([descriptor]) => descriptor);
}

function openDescriptors(): Map<number, Stats> {
  const open = new Map<number, Stats>();
  for (const descriptor of attempt(() => readdirSync('/dev/fd').map(Number)) ?? []) {
    // The descriptor of the listing itself is closed again.
    const found = descriptor > STDERR ? attempt(() => fstatSync(descriptor)) : undefined;
    if (found !== undefined) open.set(descriptor, found);
  }
  return open;
}

function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
