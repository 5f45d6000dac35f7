import { type ByteString, type CheckpointChange, writeByteString } from '@lockstep/model';

/** Estimated memory overhead of one change. */
const CHANGE_BYTES = 64;

/** Unwritten checkpoint changes, in order. If a row is there twice, the store keeps the last. */
export class CheckpointChanges implements Iterable<CheckpointChange> {
  bytes = 0;
  readonly #prefixes: ByteString[] = [];
  readonly #keys: ByteString[] = [];
  readonly #values: (Uint8Array | undefined)[] = [];
  /** The rows without a prefix, among the first `#indexed`. Most batches are never searched. */
  readonly #index = new Map<ByteString, Uint8Array | undefined>();
  #indexed = 0;

  get isEmpty(): boolean {
    return this.bytes === 0;
  }

  /** As in `CheckpointSink`. */
  set(prefix: ByteString, key: ByteString, value: Uint8Array | undefined): void {
    this.#prefixes.push(prefix);
    this.#keys.push(key);
    this.#values.push(value);
    this.bytes += prefix.length + key.length + (value?.length ?? 0) + CHANGE_BYTES;
  }

  /** Looks up a row without a prefix. Null if it has not changed. */
  get(key: ByteString): Uint8Array | undefined | null {
    for (; this.#indexed < this.#keys.length; this.#indexed++) {
      const at = this.#indexed;
      if (this.#prefixes[at] === '') this.#index.set(this.#keys[at]!, this.#values[at]);
    }
    return this.#index.has(key) ? this.#index.get(key) : null;
  }

  *[Symbol.iterator](): Iterator<CheckpointChange> {
    for (let at = 0; at < this.#keys.length; at++) {
      const prefix = this.#prefixes[at]!;
      const rest = this.#keys[at]!;
      const key = Buffer.allocUnsafe(prefix.length + rest.length);
      writeByteString(key, writeByteString(key, 0, prefix), rest);
      yield { key, value: this.#values[at] };
    }
  }
}
