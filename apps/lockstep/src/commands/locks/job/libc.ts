// The two system calls that Node.js lacks. The native library is loaded only when one is needed.
import { createRequire } from 'node:module';
import type { IKoffiLib } from 'koffi';

const WNOHANG = 1;
const O_CLOEXEC = 0o2_000_000;

interface Libc {
  /** Removes a child that has ended from the table of processes. */
  reap(pid: number): void;
  /** Undefined at the limit of open files. */
  pipe(): [read: number, write: number] | undefined;
}

let loaded: Libc | null | undefined;

function load(): Libc | null {
  try {
    const koffi = createRequire(import.meta.url)('koffi') as { load(path: null): IKoffiLib };
    const library = koffi.load(null);
    const waitpid = library.func('int waitpid(int pid, void *status, int options)');
    const pipe2 = library.func('int pipe2(_Out_ int *ends, int flags)');
    return {
      reap: (pid) => void waitpid(pid, null, WNOHANG),
      pipe() {
        const ends: [number, number] = [-1, -1];
        return pipe2(ends, O_CLOEXEC) === 0 ? ends : undefined;
      },
    };
  } catch {
    return null;
  }
}

/** Null except on Linux, and on processors for which the library is not shipped. */
export function libc(): Libc | null {
  if (loaded === undefined) loaded = process.platform === 'linux' ? load() : null;
  return loaded;
}
