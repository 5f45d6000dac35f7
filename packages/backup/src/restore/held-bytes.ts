import type { Bytes } from '../target/target.ts';

const BLOCK_BYTES = 1024 * 1024;

/** A stream kept in memory for random access, so that decrypted data needs no temporary file. */
export class HeldBytes {
  #blocks: Buffer[] = [];
  sizeBytes = 0;

  static async of(bytes: Bytes): Promise<HeldBytes> {
    const held = new HeldBytes();
    for await (const chunk of bytes) held.add(chunk);
    return held;
  }

  add(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      const used = this.sizeBytes % BLOCK_BYTES;
      if (used === 0) this.#blocks.push(Buffer.allocUnsafe(BLOCK_BYTES));
      const part = chunk.subarray(at, at + BLOCK_BYTES - used);
      this.#blocks.at(-1)!.set(part, used);
      at += part.length;
      this.sizeBytes += part.length;
    }
  }

  /** A copy of the bytes at `offset`, fewer at the end. */
  readonly read = (offset: number, length: number): Buffer => {
    const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, this.sizeBytes - offset)));
    for (let at = 0; at < bytes.length;) {
      const from = offset + at;
      at += this.#blocks[Math.floor(from / BLOCK_BYTES)]!.copy(bytes, at, from % BLOCK_BYTES);
    }
    return bytes;
  };

  close(): void {
    this.#blocks = [];
  }
}
