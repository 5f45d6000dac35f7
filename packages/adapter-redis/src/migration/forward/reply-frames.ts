const LF = 0x0a;
/** Enough of a line for its type and any count. */
const HEAD_BYTES = 24;
/** The values that follow for each count of an aggregate type. */
const VALUES: Readonly<Record<string, number>> = { '*': 1, '~': 1, '>': 1, '%': 2, '|': 2 };

/** Cuts a stream of RESP2 or RESP3 into whole replies and messages, without decoding them. */
export class ReplyFrames {
  /** Bytes of the incomplete frame. */
  buffered = 0;
  #parts: Buffer[] = [];
  #head = '';
  #valuesLeft = 1;
  #bytesLeft = 0;

  push(chunk: Buffer): Buffer[] {
    const frames: Buffer[] = [];
    let start = 0;
    for (let at = 0; at < chunk.length;) {
      at = this.#bytesLeft > 0 ? this.#skip(chunk, at) : this.#line(chunk, at);
      if (this.#valuesLeft > 0 || this.#bytesLeft > 0) continue;
      const last = chunk.subarray(start, at);
      frames.push(this.buffered === 0 ? last : Buffer.concat([...this.#parts, last]));
      [this.#parts, this.buffered, this.#valuesLeft, start] = [[], 0, 1, at];
    }
    if (start < chunk.length) this.#parts.push(chunk.subarray(start));
    this.buffered += chunk.length - start;
    return frames;
  }

  #skip(chunk: Buffer, at: number): number {
    const bytes = Math.min(this.#bytesLeft, chunk.length - at);
    this.#bytesLeft -= bytes;
    return at + bytes;
  }

  #line(chunk: Buffer, at: number): number {
    const end = chunk.indexOf(LF, at) + 1;
    const wanted = at + HEAD_BYTES - this.#head.length;
    this.#head += chunk.toString('latin1', at, Math.min(end || chunk.length, wanted));
    if (end === 0) return chunk.length;
    const type = this.#head[0]!;
    const count = Number.parseInt(this.#head.slice(1), 10);
    this.#head = '';
    // An attribute is followed by the value that it belongs to.
    if (type !== '|') this.#valuesLeft--;
    if (count >= 0 && '$=!'.includes(type)) this.#bytesLeft = count + 2;
    else if (count > 0) this.#valuesLeft += count * (VALUES[type] ?? 0);
    return end;
  }
}
