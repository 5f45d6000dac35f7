/** Precedes each gRPC message: one byte for the compression flag, and four for the length. */
const PREFIX_BYTES = 5;

export function framed(messages: readonly Uint8Array[]): Buffer {
  const size = messages.reduce((sum, { length }) => sum + PREFIX_BYTES + length, 0);
  const bytes = Buffer.allocUnsafe(size);
  let at = 0;
  for (const message of messages) {
    bytes[at] = 0;
    bytes.set(message, bytes.writeUInt32BE(message.length, at + 1));
    at += PREFIX_BYTES + message.length;
  }
  return bytes;
}

export class FrameReader {
  #chunks: Buffer[] = [];
  #missing = PREFIX_BYTES;

  /** Returns the messages that this chunk completes. */
  add(chunk: Buffer): Buffer[] {
    this.#chunks.push(chunk);
    this.#missing -= chunk.length;
    if (this.#missing > 0) return [];
    const bytes = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    const messages: Buffer[] = [];
    for (let at = 0; ;) {
      if (bytes[at]) throw new Error('it is compressed, or not gRPC');
      const start = at + PREFIX_BYTES;
      const end = start > bytes.length ? start : start + bytes.readUInt32BE(at + 1);
      if (end > bytes.length) {
        this.#chunks = at === bytes.length ? [] : [bytes.subarray(at)];
        this.#missing = end - bytes.length;
        return messages;
      }
      messages.push(bytes.subarray(start, end));
      at = end;
    }
  }
}
