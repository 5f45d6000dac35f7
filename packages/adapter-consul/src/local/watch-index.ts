import type { ByteString } from '@lockstep/model';
import type { AnyKeyspace } from '@lockstep/state-machine';

export interface Watch {
  readonly key: ByteString;
  readonly isPrefix: boolean;
}

/** Finds the watches of a changed key without looking at any other. */
export class WatchIndex<W extends Watch> {
  readonly #keys = new Map<ByteString, Set<W>>();
  /** Grouped by the length of the prefix. */
  readonly #prefixes = new Map<number, Map<ByteString, Set<W>>>();

  add(watch: W): void {
    const { key, isPrefix } = watch;
    if (isPrefix && !this.#prefixes.has(key.length)) this.#prefixes.set(key.length, new Map());
    const table = isPrefix ? this.#prefixes.get(key.length)! : this.#keys;
    table.set(key, (table.get(key) ?? new Set<W>()).add(watch));
  }

  delete(watch: W): void {
    const { key, isPrefix } = watch;
    const table = isPrefix ? this.#prefixes.get(key.length) : this.#keys;
    const watches = table?.get(key);
    if (watches?.delete(watch) && watches.size === 0) table!.delete(key);
    if (isPrefix && table?.size === 0) this.#prefixes.delete(key.length);
  }

  /** `visit` may delete its watch. */
  each(key: ByteString, visit: (watch: W) => void): void {
    this.#keys.get(key)?.forEach(visit);
    for (const [length, table] of this.#prefixes) {
      if (length <= key.length) table.get(key.slice(0, length))?.forEach(visit);
    }
  }
}

/** One index for each keyspace that has been watched. */
export class WatchIndexes<W extends Watch> extends Map<AnyKeyspace, WatchIndex<W>> {
  of(keyspace: AnyKeyspace): WatchIndex<W> {
    if (!this.has(keyspace)) this.set(keyspace, new WatchIndex());
    return this.get(keyspace)!;
  }
}
