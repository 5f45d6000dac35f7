import { statSync } from 'node:fs';

export interface ReloadOptions<T> {
  readonly files: readonly string[];
  /** Throws when the files are missing or bad. */
  readonly read: () => T;
  readonly reloaded: (value: T) => void;
  /** The previous value stays. Called once for each state of the files. */
  readonly failed: (error: Error) => void;
}

/** Passwords or tokens that are all valid, and that may change at any time. */
export type Secrets = Pick<Reloaded<readonly string[]>, 'value' | 'latest'>;

/** A value read from files, and read again when one of them changes. */
export class Reloaded<T> {
  readonly #options: ReloadOptions<T>;
  #seen: string;
  #value: T;

  /** Throws what `read` throws. */
  constructor(options: ReloadOptions<T>) {
    this.#options = options;
    this.#seen = this.#look();
    this.#value = options.read();
  }

  /** Costs one `stat` for each file. The result is the same object until a reload. */
  get value(): T {
    const seen = this.#look();
    if (seen === this.#seen) return this.#value;
    this.#seen = seen;
    try {
      this.#value = this.#options.read();
    } catch (error) {
      this.#options.failed(error as Error);
      return this.#value;
    }
    this.#options.reloaded(this.#value);
    return this.#value;
  }

  /** The last value read, without checking the files. */
  get latest(): T {
    return this.#value;
  }

  /** Uses `stat`, because a file watcher may miss files that are replaced through symlinks. */
  #look(): string {
    return this.#options.files.map(fingerprint).join(' ');
  }
}

/** The ctime also changes with the permissions, so an unreadable file is read after a `chmod`. */
function fingerprint(file: string): string {
  try {
    const found = statSync(file, { bigint: true });
    // A pipe's times change when it is read or written, but it has no new contents.
    if (found.isFIFO()) return 'pipe';
    const { ino, size, mtimeNs, ctimeNs } = found;
    return `${ino}:${size}:${mtimeNs}:${ctimeNs}`;
  } catch (error) {
    return String((error as NodeJS.ErrnoException).code);
  }
}
