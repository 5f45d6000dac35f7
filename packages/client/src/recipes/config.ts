import type { Config } from '../api.ts';
import { Latest } from '../async/latest.ts';
import type { KeyRange } from '../etcd.ts';
import type { Context } from '../queue/context.ts';
import { KeyCache, type Snapshot } from '../streams/key-cache.ts';

type Parse<T> = (keys: Map<string, Buffer>) => T;

/** The keys under the prefix `range.key` as one value. It never shows half of a transaction. */
export class WatchedConfig<T> implements Config<T> {
  readonly #context: Context;
  readonly #latest: Latest<T>;
  readonly #cache: KeyCache;
  #revision: number;
  #parseError: unknown;

  /** Throws what `parse` throws for the first snapshot: there is no good value to keep. */
  constructor(
    context: Context,
    range: KeyRange,
    parse: Parse<T>,
    first: Snapshot | { initial: T },
  ) {
    const read = (snapshot: Snapshot): T => {
      const value = parse(keysOf(snapshot, range.key.length));
      if (value instanceof Promise) throw new TypeError('parse must not be an async function');
      return value;
    };
    const [value, start] = 'initial' in first ? [first.initial] : [read(first), first];
    this.#context = context;
    this.#latest = new Latest<T>(value);
    this.#revision = start?.revision ?? 0;
    this.#cache = new KeyCache(context, range, start, (snapshot) => {
      try {
        this.#latest.set(read(snapshot));
        this.#revision = snapshot.revision;
        this.#parseError = undefined;
      } catch (error) {
        this.#parseError = error ?? new Error(`parse threw ${error}`);
      }
    });
    context.closers.add(this.close);
  }

  get value(): T {
    return this.#latest.value;
  }

  get revision(): number {
    return this.#revision;
  }

  get connected(): boolean {
    return this.#cache.isConnected;
  }

  get error(): unknown {
    return this.#cache.error ?? this.#parseError;
  }

  readonly close = (): void => {
    this.#context.closers.delete(this.close);
    this.#cache.close();
    this.#latest.end();
  };

  [Symbol.asyncIterator](): AsyncIterator<T> {
    return this.#latest[Symbol.asyncIterator]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }
}

/** Sorted, so that every client parses the same map whenever it started to watch. */
export function keysOf({ kvs }: Snapshot, prefixBytes: number): Map<string, Buffer> {
  const sorted = kvs.toSorted((a, b) => a.key.compare(b.key));
  return new Map(sorted.map(({ key, value }) => [key.toString('utf8', prefixBytes), value]));
}
