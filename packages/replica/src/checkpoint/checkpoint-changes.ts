import { type ByteString, type CheckpointChange, writeByteString } from '@lockstep/model';
import { KeyTable } from '@lockstep/state-machine';

interface Row {
  readonly key: ByteString;
  value: Uint8Array | undefined;
  /** It did not exist before this batch, so there is nothing to delete. */
  readonly isNew: boolean;
}

/**
 * The rows with one prefix. They are not in a Map, because Node.js 26 interns every string that a
 * Map looks up. Each stored key would then take room in V8's string table for as long as it exists.
 */
interface Rows {
  readonly byKey: KeyTable<Row>;
  /** LevelDB inserts adjacent keys faster, so the order of their first change is kept. */
  readonly inOrder: Row[];
}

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
  set(prefix: ByteString, key: ByteString, value: Uint8Array | undefined, isNew = false): void {
    let rows = this.#byPrefix.get(prefix);
    if (rows === undefined) {
      rows = { byKey: new KeyTable(), inOrder: [] };
      this.#byPrefix.set(prefix, rows);
    }
    const row = rows.byKey.get(key);
    if (row === undefined) {
      const added: Row = { key, value, isNew };
      rows.byKey.add(added);
      rows.inOrder.push(added);
    } else row.value = value;
    this.bytes += prefix.length + key.length + (value?.length ?? 0) + CHANGE_BYTES;
  }

  /** Looks up a row without a prefix. Null if it has not changed. */
  get(key: ByteString): Uint8Array | undefined | null {
    const row = this.#byPrefix.get('')?.byKey.get(key);
    return row === undefined ? null : row.value;
  }

  *[Symbol.iterator](): Iterator<CheckpointChange> {
    for (const [prefix, rows] of this.#byPrefix) {
      for (const { key: rest, value, isNew } of rows.inOrder) {
        if (isNew && value === undefined) continue;
        const key = Buffer.allocUnsafe(prefix.length + rest.length);
        writeByteString(key, writeByteString(key, 0, prefix), rest);
        yield { key, value };
      }
    }
  }
}
