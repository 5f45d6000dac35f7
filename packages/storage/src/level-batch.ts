// A chained batch of classic-level keeps its native copy until a full collection, and V8 does not
// know that copy's size. Under load, tens of MiB of written batches would wait for that. So one
// batch is filled again and again. Its public `write` would close it, so this uses the methods
// beneath, which every implementation of abstract-level has.
import type { CheckpointChange } from '@lockstep/model';
import type { ClassicLevel } from 'classic-level';

/** The native buffer never shrinks, so one that has held more is left to the collector. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;

interface NativeBatch {
  _put(key: Uint8Array, value: Uint8Array): void;
  _del(key: Uint8Array): void;
  _write(options: { sync: boolean }): Promise<void>;
  _clear(): void;
  close(): Promise<void>;
}

/** Changes that are written atomically. Do not add any while a write is in flight. */
export class LevelBatch {
  length = 0;
  readonly #database: ClassicLevel<Uint8Array, Uint8Array>;
  #native: NativeBatch | undefined;
  #bytes = 0;

  constructor(database: ClassicLevel<Uint8Array, Uint8Array>) {
    this.#database = database;
  }

  add({ key, value }: CheckpointChange): void {
    this.#native ??= this.#database.batch() as unknown as NativeBatch;
    if (value === undefined) this.#native._del(key);
    else this.#native._put(key, value);
    this.#bytes += key.length + (value?.length ?? 0);
    this.length++;
  }

  async write(sync: boolean): Promise<void> {
    // The native code does not check this. It does finish a write before it closes the database.
    if (this.#database.status !== 'open') {
      const closed = new Error(`${this.#database.location} is not open`);
      throw Object.assign(closed, { code: 'LEVEL_DATABASE_NOT_OPEN' });
    }
    await this.#native?._write({ sync });
  }

  /** Forgets the changes, whether or not they were written. */
  clear(): void {
    this.#native?._clear();
    if (this.#bytes > KEPT_BYTES_MAX) {
      void this.#native?.close();
      this.#native = undefined;
    }
    this.#bytes = 0;
    this.length = 0;
  }
}
