import { constants, fstatSync, openSync, writeSync } from 'node:fs';

const BACKLOG_BYTES_MAX = 1024 * 1024;
const RETRY_MS = 100;
/** At exit, wait up to this many times 10 ms for a slow reader to take the last lines. */
const EXIT_ATTEMPTS = 50;

/**
 * Writes log lines synchronously if possible, and never throws or blocks. Lines that a full pipe or
 * disk rejects are queued and retried. Beyond a limit, the oldest lines are dropped.
 */
export class LogOutput {
  /** Called when the output works again after lines were dropped. */
  onDropped: (lines: number) => void = () => {};
  readonly #write: (bytes: Uint8Array) => number;
  readonly #backlog: Uint8Array[] = [];
  #backlogBytes = 0;
  #dropped = 0;
  #retry: NodeJS.Timeout | undefined;

  /** `write` returns the number of bytes it took, or throws. */
  constructor(write: (bytes: Uint8Array) => number) {
    this.#write = write;
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    this.#backlog.push(bytes);
    this.#backlogBytes += bytes.length;
    // Keep the first line, because it may be partly written.
    while (this.#backlogBytes > BACKLOG_BYTES_MAX && this.#backlog.length > 2) {
      this.#backlogBytes -= this.#backlog[1]!.length;
      this.#backlog[1] = this.#backlog[0]!;
      this.#backlog.shift();
      this.#dropped++;
    }
    if (this.#retry === undefined) this.#flushOrRetry();
  }

  /** Blocks briefly, because the last line says why the process stopped. */
  flushAtExit(): void {
    const pause = new Int32Array(new SharedArrayBuffer(4));
    for (let left = EXIT_ATTEMPTS; left > 0 && !this.#flush(); left--) {
      Atomics.wait(pause, 0, 0, 10);
    }
  }

  #flushOrRetry(): void {
    this.#retry = undefined;
    if (!this.#flush()) {
      this.#retry = setTimeout(() => this.#flushOrRetry(), RETRY_MS).unref();
      return;
    }
    const dropped = this.#dropped;
    this.#dropped = 0;
    if (dropped > 0) this.onDropped(dropped);
  }

  /** True when nothing is left. */
  #flush(): boolean {
    for (let first = this.#backlog[0]; first !== undefined; first = this.#backlog[0]) {
      let written: number;
      try {
        written = this.#write(first);
      } catch {
        return false;
      }
      if (written === 0) return false;
      this.#backlogBytes -= written;
      if (written === first.length) this.#backlog.shift();
      else this.#backlog[0] = first.subarray(written);
    }
    return true;
  }
}

export function openStandardOutput(): LogOutput {
  // Node's own warnings go through these streams, and an unhandled error would end the process.
  // Creating them also makes pipes and sockets non-blocking.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  const fd = reopenNonBlocking() ?? 1;
  const output = new LogOutput((bytes) => writeSync(fd, bytes));
  process.on('exit', () => output.flushAtExit());
  return output;
}

/**
 * Node keeps terminals blocking, and another process on the same pipe can make it blocking again. A
 * newly opened descriptor has its own mode.
 */
function reopenNonBlocking(): number | undefined {
  try {
    const stats = fstatSync(1);
    if (!stats.isFIFO() && !stats.isCharacterDevice()) return undefined;
    return openSync('/dev/stdout', constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  } catch {
    return undefined;
  }
}
