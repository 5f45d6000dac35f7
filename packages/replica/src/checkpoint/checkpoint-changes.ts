import { type ByteString, type CheckpointChange, NameMap, writeByteString } from '@lockstep/model';

type Rows = NameMap<Uint8Array | undefined>;

/** Estimated memory overhead of one change. */
const CHANGE_BYTES = 64;

/** Unwritten checkpoint changes. Only the last change of each row is kept. */
export class CheckpointChanges implements Iterable<CheckpointChange> {
  /** Includes changes that a later one replaced. */
  bytes = 0;
  readonly #byPrefix = new Map<ByteString, Rows>();

  get isEmpty(): boolean {
    return this.bytes === 0;
  }

  /** As in `CheckpointSink`. */
  set(prefix: ByteString, key: ByteString, value: Uint8Array | undefined): void {
    let rows = this.#byPrefix.get(prefix);
    if (rows === undefined) {
      rows = new NameMap();
      this.#byPrefix.set(prefix, rows);
    }
    rows.set(key, value);
    this.bytes += prefix.length + key.length + (value?.length ?? 0) + CHANGE_BYTES;
  }

  /** Looks up a row without a prefix. Null if it has not changed. */
  get(key: ByteString): Uint8Array | undefined | null {
    const rows = this.#byPrefix.get('');
    return rows?.has(key) === true ? rows.get(key) : null;
  }

  *[Symbol.iterator](): Iterator<CheckpointChange> {
    for (const [prefix, rows] of this.#byPrefix) {
      for (const [rest, value] of rows) {
        const key = Buffer.allocUnsafe(prefix.length + rest.length);
        writeByteString(key, writeByteString(key, 0, prefix), rest);
        yield { key, value };
      }
    }
  }
}
