import type { Signal } from '../async/trigger.ts';
import { waitFor } from '../async/wait.ts';
import type { Connection } from '../connection/connection.ts';
import { idOf, type KeyRange, type KeyValue, RANGE } from '../etcd.ts';
import type { Watch, Watches } from './watches.ts';

const RETRY_MS = 1000;

export interface Snapshot {
  readonly kvs: readonly KeyValue[];
  readonly revision: number;
}

export async function readSnapshot(
  connection: Connection,
  range: KeyRange,
  signal: Signal,
): Promise<Snapshot> {
  const { kvs, header } = await connection.call(RANGE, range, { signal });
  return { kvs, revision: header.revision };
}

/** Keeps a snapshot of a key range current. It reads the range again after a compaction. */
export class KeyCache {
  /** Why the range could not be watched or read again. */
  error: unknown;
  readonly #connection: Connection;
  readonly #watches: Watches;
  readonly #range: KeyRange;
  readonly #onChange: (snapshot: Snapshot) => void;
  readonly #closing = new AbortController();
  #watch: Watch | undefined;

  /** Without `first`, it reads the range itself. */
  constructor(
    { connection, watches }: { connection: Connection; watches: Watches },
    range: KeyRange,
    first: Snapshot | undefined,
    onChange: (snapshot: Snapshot) => void,
  ) {
    this.#connection = connection;
    this.#watches = watches;
    this.#range = range;
    this.#onChange = onChange;
    if (first) this.#watch = this.#follow(first);
    else void this.#readAgain(undefined);
  }

  get isConnected(): boolean {
    return this.#watch?.isConnected === true && !this.#closing.signal.aborted;
  }

  close(): void {
    this.#closing.abort(null);
    this.#watch?.cancel();
  }

  #follow({ kvs, revision }: Snapshot): Watch {
    const keys = new Map(kvs.map((kv) => [idOf(kv), kv]));
    return this.#watches.add({
      range: this.#range,
      after: revision,
      onEvents: (events) => {
        for (const { deleted, kv } of events) {
          if (deleted) keys.delete(idOf(kv));
          else keys.set(idOf(kv), kv);
        }
        this.#onChange({ kvs: [...keys.values()], revision: events.at(-1)!.kv.modRevision });
      },
      onEnd: (error) => void this.#readAgain(error),
    });
  }

  async #readAgain(error: unknown): Promise<void> {
    const { signal } = this.#closing;
    this.error = error;
    while (!signal.aborted) {
      try {
        if (this.error !== undefined) await waitFor(RETRY_MS, signal);
        const snapshot = await readSnapshot(this.#connection, this.#range, signal);
        if (signal.aborted) return;
        this.error = undefined;
        this.#watch = this.#follow(snapshot);
        this.#onChange(snapshot);
        return;
      } catch (failure) {
        if (!signal.aborted) this.error = failure;
      }
    }
  }
}
