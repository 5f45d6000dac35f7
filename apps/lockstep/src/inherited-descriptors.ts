// Node.js marks the low descriptors that it inherits as close-on-exec. zsh passes `<(command)`
// in such a descriptor, so a second Node.js would lose the file that a setting names.
import { fstatSync, readdirSync, type Stats, writeSync } from 'node:fs';

const STDERR = 2;
/** Node.js marks the descriptors up to this one, and those that follow without a gap. */
const LAST_ALWAYS_MARKED = 15;

/** Whether `execve` would close a file or pipe that the parent left open. */
export function wouldExecveCloseFiles(): boolean {
  let firstKept = LAST_ALWAYS_MARKED + 1;
  while (attempt(() => fstatSync(firstKept)) !== undefined) firstKept++;
  return inheritedDescriptors().some((descriptor) => descriptor < firstKept);
}

/**
 * The files and pipes that the parent left open, besides stdin, stdout and stderr. Call it before
 * the program opens any. Node's own descriptors are neither, or are the two ends of one pipe.
 */
export function inheritedDescriptors(): number[] {
  const open = [...openDescriptors()];
  // Counting descriptors would not do: bash may leave two of the end that reads.
  const hasBothEnds = (pipe: Stats): boolean => {
    const ends = open.filter(([, other]) => other.isFIFO() && other.ino === pipe.ino);
    return new Set(ends.map(([descriptor]) => isWritable(descriptor))).size === 2;
  };
  return open
    .filter(([, found]) => found.isFile() || (found.isFIFO() && !hasBothEnds(found)))
    .map(([descriptor]) => descriptor);
}

/** A write of no bytes changes nothing, but fails at the end that reads. */
function isWritable(pipe: number): boolean {
  return attempt(() => writeSync(pipe, new Uint8Array(0))) !== undefined;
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
