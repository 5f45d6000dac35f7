export type RespValue = string | number | null | RespValue[] | Error;

/** An error reply from the server, as opposed to a connection error. */
export class ErrorReply extends Error {
  override name = 'ErrorReply';
}

/** `latin1` keeps bytes as they are, one character each. */
export type RespEncoding = 'utf8' | 'latin1';

/** Reads RESP2 replies from chunks of any size, in time that is linear in their bytes. */
export class RespParser {
  readonly #encoding: RespEncoding;
  /** Incomplete arrays, the innermost last. */
  readonly #open: { readonly items: RespValue[]; readonly count: number }[] = [];
  #chunks: Buffer[] = [];
  /** Bytes that the next string still lacks. */
  #missing = 0;

  constructor(encoding: RespEncoding) {
    this.#encoding = encoding;
  }

  /** The replies that this chunk completes. */
  push(chunk: Buffer): RespValue[] {
    const replies: RespValue[] = [];
    this.#chunks.push(chunk);
    this.#missing -= chunk.length;
    if (this.#missing > 0) return replies;
    const bytes = Buffer.concat(this.#chunks);
    let at = 0;
    for (let end = 0; end >= 0; end = this.#parse(bytes, at, replies)) at = end;
    this.#chunks = [bytes.subarray(at)];
    return replies;
  }

  /** Parses one value or array header. Returns its end offset, or -1 if it is incomplete. */
  #parse(bytes: Buffer, at: number, replies: RespValue[]): number {
    const lineEnd = bytes.indexOf('\r\n', at);
    if (lineEnd < 0) return -1;
    const kind = String.fromCharCode(bytes[at]!);
    const line = bytes.toString('utf8', at + 1, lineEnd);
    const [next, count] = [lineEnd + 2, Number(line)];
    if (kind === '$' && count >= 0) {
      this.#missing = next + count + 2 - bytes.length;
      if (this.#missing > 0) return -1;
      this.#add(bytes.toString(this.#encoding, next, next + count), replies);
      return next + count + 2;
    }
    if (kind === '*' && count > 0) this.#open.push({ items: [], count });
    else this.#add(lineValue(kind, line), replies);
    return next;
  }

  #add(value: RespValue, replies: RespValue[]): void {
    const open = this.#open.at(-1);
    if (open === undefined) replies.push(value);
    else if (open.items.push(value) === open.count) this.#add(this.#open.pop()!.items, replies);
  }
}

function lineValue(kind: string, line: string): RespValue {
  if (kind === '+') return line;
  if (kind === '-') return new ErrorReply(line);
  if (kind === ':') return Number(line);
  if (kind === '*' && line === '0') return [];
  return kind === '$' || kind === '*' ? null : new Error('this is not a Redis port');
}
