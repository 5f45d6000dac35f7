import { HeaderTable } from './header-table.ts';
import { decodeHuffman } from './huffman.ts';
import { HTTP2_LIMITS } from './limits.ts';
import { ConnectionError, ErrorCode } from './protocol.ts';
import type { Field } from './static-table.ts';

/** The largest header block, over all its frames. */
const BLOCK_BYTES_MAX = HTTP2_LIMITS.frameBytesMax * (HTTP2_LIMITS.continuationsMax + 1);
/** Scratch space for Huffman decoding. The shortest code has 5 bits. */
const TEXT = Buffer.allocUnsafeSlow(Math.ceil((BLOCK_BYTES_MAX * 8) / 5));
const NO_BLOCK = Buffer.alloc(0);
/** No valid index or length needs more continuation bytes. */
const INTEGER_BYTES_MAX = 4;

const NAME = /^:?[!#$%&'*+\-.^_`|~0-9a-z]+$/;
const NOT_IN_VALUE = /[\0\r\n]/;

const refused = (reason: string): ConnectionError =>
  new ConnectionError(ErrorCode.compressionError, reason);

/** Reads the header blocks of one connection, in their order (HPACK, RFC 7541). */
export class HeaderDecoder {
  readonly #table = new HeaderTable();
  #block: Buffer = NO_BLOCK;
  #at = 0;

  /** Changes whenever the same bytes may decode differently. */
  get version(): number {
    return this.#table.version;
  }

  decode(block: Buffer, take: (field: Field) => void): void {
    this.#block = block;
    this.#at = 0;
    let mayResize = true;
    while (this.#at < block.length) {
      const first = block[this.#at]!;
      if (first >= 0x20 && first < 0x40) {
        if (!mayResize) throw refused('the size of the table changes inside a header block');
        this.#resize(this.#integer(5));
        continue;
      }
      mayResize = false;
      if (first >= 0x80) take(this.#known(this.#integer(7)));
      else if (first < 0x40) take(this.#literal(4));
      else {
        const field = this.#literal(6);
        this.#table.add(field);
        take(field);
      }
    }
    this.#block = NO_BLOCK;
  }

  #resize(bytes: number): void {
    if (bytes > HTTP2_LIMITS.headerTableBytesMax) throw refused(`a table of ${bytes} bytes`);
    this.#table.resize(bytes);
  }

  #known(index: number): Field {
    const field = this.#table.at(index);
    if (field === undefined) throw refused(`there is no header field ${index}`);
    return field;
  }

  #literal(bits: number): Field {
    const index = this.#integer(bits);
    const name = index === 0 ? this.#text() : this.#known(index)[0];
    const value = this.#text();
    if ((index === 0 && !NAME.test(name)) || NOT_IN_VALUE.test(value)) {
      throw new ConnectionError(ErrorCode.protocolError, 'invalid character in a header field');
    }
    return [name, value];
  }

  /** An HPACK integer with a prefix of `bits` bits. */
  #integer(bits: number): number {
    const most = (1 << bits) - 1;
    let value = this.#byte() & most;
    if (value < most) return value;
    for (let position = 0; position < INTEGER_BYTES_MAX; position++) {
      const byte = this.#byte();
      value += (byte & 127) * 128 ** position;
      if (byte < 128) return value;
    }
    throw refused('a number without end');
  }

  #byte(): number {
    if (this.#at >= this.#block.length) throw refused('a header block that is cut short');
    return this.#block[this.#at++]!;
  }

  #text(): string {
    const isCoded = (this.#block[this.#at] ?? 0) >= 0x80;
    const length = this.#integer(7);
    const start = this.#at;
    this.#at += length;
    if (this.#at > this.#block.length) throw refused('a text that is cut short');
    if (!isCoded) return this.#block.toString('latin1', start, this.#at);
    const size = decodeHuffman(this.#block, start, this.#at, TEXT);
    if (size < 0) throw refused('a text in no code');
    return TEXT.toString('latin1', 0, size);
  }
}
