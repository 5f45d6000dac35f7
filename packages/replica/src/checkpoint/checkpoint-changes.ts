import { type ByteString, type CheckpointChange, NameMap, writeByteString } from '@lockstep/model';

interface Row {
  readonly key: ByteString;
  value: Uint8Array | undefined;
  /** It did not exist before this batch, so there is nothing to delete. */
  readonly isNew: boolean;
}

/** Estimated memory overhead of one change. */
const CHANGE_BYTES = 64;

/** Unwritten checkpoint changes. Only the last change of each row is kept. */
export class CheckpointChanges implements Iterable<CheckpointChange> {
  /** Includes changes that a later one replaced. */
  bytes = 0;
  readonly #byPrefix = new Map<ByteString, NameMap<Row>>();

  get isEmpty(): boolean {
    return this.bytes === 0;
  }

  /** As in `CheckpointSink`. */
  set(prefix: ByteString, key: ByteString, value: Uint8Array | undefined, isNew = false): void {
    let rows = this.#byPrefix.get(prefix);
    if (rows === undefined) {
      rows = new NameMap();
      this.#byPrefix.set(prefix, rows);
    }
    const row = rows.get(key);
    if (row === undefined) rows.set(key, { key, value, isNew });
    else row.value = value;
    this.bytes += prefix.length + key.length + (value?.length ?? 0) + CHANGE_BYTES;
  }

  /** Looks up a row without a prefix. Null if it has not changed. */
  get(key: ByteString): Uint8Array | undefined | null {
    const row = this.#byPrefix.get('')?.get(key);
    return row === undefined ? null : row.value;
  }

  *[Symbol.iterator](): Iterator<CheckpointChange> {
    for (const [prefix, rows] of this.#byPrefix) {
      for (const { key: rest, value, isNew } of rows.values()) {
        if (isNew && value === undefined) continue;
        const key = Buffer.allocUnsafe(prefix.length + rest.length);
        writeByteString(key, writeByteString(key, 0, prefix), rest);
        yield { key, value };
      }
    }
  }
}
