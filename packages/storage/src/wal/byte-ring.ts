/** Bytes at ever-growing positions, in one buffer. A write replaces those `capacity` before it. */
export class ByteRing {
  readonly #buffer: Buffer;

  constructor(capacity: number) {
    this.#buffer = Buffer.allocUnsafeSlow(capacity);
  }

  write(position: number, bytes: Uint8Array): void {
    const at = position % this.#buffer.length;
    const room = this.#buffer.length - at;
    this.#buffer.set(bytes.length > room ? bytes.subarray(0, room) : bytes, at);
    if (bytes.length > room) this.#buffer.set(bytes.subarray(room));
  }

  /** A copy, which the caller owns. */
  read(position: number, length: number): Uint8Array {
    const at = position % this.#buffer.length;
    const bytes = Buffer.allocUnsafe(length);
    const copied = this.#buffer.copy(bytes, 0, at, at + length);
    if (copied < length) this.#buffer.copy(bytes, copied, 0, length - copied);
    return bytes;
  }
}
