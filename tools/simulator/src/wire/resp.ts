// The client's side of RESP, for the simulator, the tests and the benchmarks. It shares no code
// with the server, because a fault in a shared codec would cancel out.

/** With `latin1`, each character of a string is one byte. */
type Encoding = 'latin1' | 'utf8';

export type Words = readonly (string | number)[];
export type Decoded<Failure> = string | number | null | Failure | Decoded<Failure>[];

export function encodeCommand(words: Words, encoding: Encoding = 'utf8'): Buffer {
  const bulk = (word: string): string => `$${Buffer.byteLength(word, encoding)}\r\n${word}\r\n`;
  return Buffer.from(`*${words.length}\r\n${words.map(String).map(bulk).join('')}`, encoding);
}

/** Cuts a stream into RESP2 and RESP3 replies. It reads each byte of a long reply only once. */
export class ReplySplitter {
  #bytes: Buffer = Buffer.alloc(0);
  /** How far the first reply has been read, and how many of its values are still to come. */
  #at = 0;
  #missing = 1;

  /** The bytes that `next` has not returned. */
  get unread(): Buffer {
    return this.#bytes;
  }

  push(chunk: Buffer): void {
    this.#bytes = Buffer.concat([this.#bytes, chunk]);
  }

  /** The next complete reply, or undefined if more bytes are needed. */
  next(): Buffer | undefined {
    const bytes = this.#bytes;
    for (; this.#missing > 0; this.#missing--) {
      let end = lineEnd(bytes, this.#at);
      if (end < 0) return undefined;
      const type = String.fromCharCode(bytes[this.#at]!);
      const count = Number(bytes.toString('latin1', this.#at + 1, end - 2));
      if ('$=!'.includes(type) && count >= 0) end += count + 2;
      if (end > bytes.length) return undefined;
      if ('*~>'.includes(type) && count > 0) this.#missing += count;
      if ('%|'.includes(type)) this.#missing += 2 * count;
      this.#at = end;
    }
    const reply = bytes.subarray(0, this.#at);
    this.#bytes = bytes.subarray(this.#at);
    this.#at = 0;
    this.#missing = 1;
    return reply;
  }
}

/** The value of one complete RESP2 reply. An error reply becomes a `Failure`. */
export function decodeReply<Failure>(
  reply: Buffer,
  encoding: Encoding,
  Failure: new (text: string) => Failure,
): Decoded<Failure> {
  let at = 0;
  const textUntil = (end: number): string => {
    const text = reply.toString(encoding, at, end - 2);
    at = end;
    return text;
  };
  const value = (): Decoded<Failure> => {
    const type = String.fromCharCode(reply[at++]!);
    const line = textUntil(lineEnd(reply, at));
    const number = Number(line);
    if (type === '+') return line;
    if (type === '-') return new Failure(line);
    if (type === ':') return number;
    if (type === '$') return number < 0 ? null : textUntil(at + number + 2);
    if (type === '*') return number < 0 ? null : Array.from({ length: number }, value);
    throw new Error(`no RESP2 reply begins with ${type}`);
  };
  return value();
}

/** The position after the next CRLF, or -1. */
function lineEnd(bytes: Buffer, from: number): number {
  for (let at = from + 1; at < bytes.length; at++) {
    if (bytes[at] === 0x0a && bytes[at - 1] === 0x0d) return at + 1;
  }
  return -1;
}
