import { open } from 'node:fs/promises';
import { BinaryFormatError, BinaryReader } from '@lockstep/model';
import { blockEntries, dataBlocks } from './level-table.ts';

/** A stored key ends with a type byte and a 7-byte sequence number. */
const TAG_BYTES = 8;
const TYPE_VALUE = 1;
const NO_BYTES: Buffer = Buffer.alloc(0);

export interface TableFile {
  readonly path: string;
  readonly sizeBytes: number;
}

/**
 * Reads the entries of a run of LevelDB tables that do not overlap, in order: by key, and the
 * newest first. It holds one file in memory. Throws if a table is malformed.
 */
export class TableCursor {
  /** The present entry's key is the first `keyLength` bytes. `step` overwrites it. */
  key: Buffer = Buffer.allocUnsafeSlow(256);
  keyLength = 0;
  readonly #files: Iterator<TableFile>;
  #buffer = NO_BYTES;
  #blocks: Iterator<Buffer> = [].values();
  #block = NO_BYTES;
  #entries = new BinaryReader(NO_BYTES);
  #valueLength = 0;

  constructor(files: readonly TableFile[]) {
    this.#files = files.values();
  }

  get isDeletion(): boolean {
    return this.key[this.keyLength] !== TYPE_VALUE;
  }

  /** A view that stays valid. */
  get value(): Uint8Array {
    const end = this.#entries.position;
    return this.#block.subarray(end - this.#valueLength, end);
  }

  /** Moves to the next entry. Returns false at the end of a file: call `nextFile` then. */
  step(): boolean {
    while (this.#entries.remaining === 0) {
      const next = this.#blocks.next();
      if (next.done === true) return false;
      this.#block = next.value;
      this.#entries = blockEntries(next.value);
    }
    const entries = this.#entries;
    const shared = entries.varint();
    const length = shared + entries.varint();
    this.#valueLength = entries.varint();
    const from = entries.position - shared;
    entries.skip(length - shared + this.#valueLength);
    if (length < TAG_BYTES || shared > this.keyLength + TAG_BYTES) {
      throw new BinaryFormatError(`a key of ${length} bytes shares ${shared}`);
    }
    if (length > this.key.length) this.key = Buffer.concat([this.key], 2 * length);
    const { key } = this;
    const block = this.#block;
    for (let i = shared; i < length; i++) key[i] = block[from + i]!;
    this.keyLength = length - TAG_BYTES;
    return true;
  }

  /** Moves to the first entry of the next file. Returns false after the last file. */
  async nextFile(): Promise<boolean> {
    for (let next = this.#files.next(); next.done !== true; next = this.#files.next()) {
      this.#blocks = dataBlocks(await this.#read(next.value));
      if (this.step()) return true;
    }
    return false;
  }

  /** Reuses its buffer, which would otherwise stay until a full garbage collection. */
  async #read({ path, sizeBytes }: TableFile): Promise<Buffer> {
    if (sizeBytes > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(sizeBytes + 65_536);
    const file = await open(path);
    try {
      const { bytesRead } = await file.read(this.#buffer, 0, sizeBytes, 0);
      if (bytesRead < sizeBytes) throw new BinaryFormatError(`${path} is cut short`);
      return this.#buffer.subarray(0, sizeBytes);
    } finally {
      await file.close();
    }
  }

  /** Whether this entry is at `key`. */
  isAt(key: Uint8Array): boolean {
    if (key.length !== this.keyLength) return false;
    // Neighbours differ at the end.
    for (let i = key.length - 1; i >= 0; i--) if (key[i] !== this.key[i]) return false;
    return true;
  }

  /** Whether this entry has a lower key than the other cursor's, or is a newer one of that key. */
  precedes(other: TableCursor): boolean {
    const { key, keyLength } = this;
    const common = Math.min(keyLength, other.keyLength);
    for (let i = 0; i < common; i++) if (key[i] !== other.key[i]) return key[i]! < other.key[i]!;
    if (keyLength !== other.keyLength) return keyLength < other.keyLength;
    return key.readBigUInt64LE(keyLength) > other.key.readBigUInt64LE(keyLength);
  }
}
