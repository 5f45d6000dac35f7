import type { Http2Stream } from './stream.ts';

/**
 * The open streams of a connection, by id. The newest is kept apart: most calls end before the next
 * begins, and a Map reallocates its table whenever it is emptied.
 */
export class StreamTable {
  #newest: Http2Stream | undefined;
  readonly #older = new Map<number, Http2Stream>();

  get size(): number {
    return this.#older.size + (this.#newest === undefined ? 0 : 1);
  }

  get(id: number): Http2Stream | undefined {
    return this.#newest?.id === id ? this.#newest : this.#older.get(id);
  }

  add(stream: Http2Stream): void {
    if (this.#newest !== undefined) this.#older.set(this.#newest.id, this.#newest);
    this.#newest = stream;
  }

  delete(stream: Http2Stream): void {
    if (stream === this.#newest) this.#newest = undefined;
    else this.#older.delete(stream.id);
  }

  /** A copy, oldest first. */
  all(): Http2Stream[] {
    return [...this.#older.values(), ...(this.#newest ? [this.#newest] : [])];
  }
}
