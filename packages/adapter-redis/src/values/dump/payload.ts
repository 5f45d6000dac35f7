import { type ByteString, LIMITS, toByteString } from '@lockstep/model';
import { CommandError } from '../../wire/errors.ts';
import { checksum } from './checksum.ts';

/**
 * A payload of DUMP or FUNCTION DUMP is a piece of an RDB file, the RDB version, and a CRC-64 of
 * both. We write the version of Redis 7.0.
 */
const VERSION = 10;
/** The RDB version of Redis 8.8. Valkey 9 has its own numbering. */
const VERSION_MAX = 14;
const VALKEY_VERSION = 80;
const FOOTER_BYTES = 10;

/** Limits the unpacked size of a payload: a few bytes may expand to kilobytes. */
export const PAYLOAD_BYTES_MAX = LIMITS.commandBytesMaxRedis;
/** Strings and numbers in one payload. */
const ITEMS_MAX = 100_000;
export const ITEM_STEPS = 8;
export const BYTES_PER_STEP = 8;

export const WRONG_FOOTER = 'ERR DUMP payload version or checksum are wrong';
export const BAD_FORMAT = 'ERR Bad data format';
export const TOO_MUCH =
  'ERR the content of the DUMP payload is longer than 4 MiB or has more than 100000 items';

/** Throws Redis's error for a malformed payload. */
export function wellFormed(condition: boolean): asserts condition {
  if (!condition) throw new CommandError(BAD_FORMAT);
}

/** Appends the version and the checksum. */
export function withFooter(body: ByteString): ByteString {
  const summed = body + littleEndian(VERSION, 2);
  return summed + checksum(summed, summed.length);
}

/** `size` is at most 4. */
export function littleEndian(value: number, size: number): ByteString {
  let bytes = '';
  for (let i = 0; i < size; i++) bytes += String.fromCharCode((value >> (8 * i)) & 0xff);
  return bytes;
}

const bigEndian = (value: number) => [...littleEndian(value, 4)].reverse().join('');

/** An unsigned number of up to 64 bits. */
export function encodeLength(length: number | bigint): ByteString {
  const short = Number(length);
  if (short < 0x40) return String.fromCharCode(short);
  if (short < 0x4000) return String.fromCharCode(0x40 | (short >> 8), short & 0xff);
  if (short < 2 ** 32) return `\x80${bigEndian(short)}`;
  const long = BigInt(length);
  return `\x81${bigEndian(Number(long >> 32n))}${bigEndian(Number(long & 0xffff_ffffn))}`;
}

/** Never compressed. */
export function encodeString(text: ByteString): ByteString {
  const value = text.length <= 11 ? Number(text) | 0 : 0;
  if (String(value) !== text) return encodeLength(text.length) + text;
  const kind = [0x80, 0x8000, 2 ** 31].findIndex((end) => value >= -end && value < end);
  return String.fromCharCode(0xc0 + kind) + littleEndian(value, 1 << kind);
}

/** Reads bytes in order. Reading past the end throws. */
export class ByteCursor {
  readonly #bytes: ByteString;
  at = 0;

  constructor(bytes: ByteString) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.at >= this.#bytes.length;
  }

  byte(): number {
    wellFormed(!this.isAtEnd);
    return this.#bytes.charCodeAt(this.at++);
  }

  take(length: number): ByteString {
    wellFormed(length <= this.#bytes.length - this.at);
    this.at += length;
    return this.#bytes.slice(this.at - length, this.at);
  }

  /** For data that will be stored: a slice would keep the whole payload in memory. */
  copy(length: number): ByteString {
    const text = this.take(length);
    return [text.slice(0, 1), text.slice(1)].join('');
  }

  /** Little-endian. `size` is at most 4. */
  unsigned(size: number): number {
    let value = 0;
    for (let i = 0; i < size; i++) value |= this.byte() << (8 * i);
    return value >>> 0;
  }

  /** Little-endian, returned as decimal text. `size` is at most 4, or 8. */
  signed(size: number): ByteString {
    if (size === 8) return String(BigInt(this.unsigned(4)) + (BigInt(this.unsigned(4) | 0) << 32n));
    const spare = 32 - 8 * size;
    return String((this.unsigned(size) << spare) >> spare);
  }

  bigEndian(size: number): bigint {
    let value = 0n;
    for (let i = 0; i < size; i++) value = (value << 8n) | BigInt(this.byte());
    return value;
  }
}

/** Checks a payload's footer and reads its body. Calls `spend` before doing the work. */
export class PayloadReader extends ByteCursor {
  readonly #spend: ((steps: number) => void) | undefined;
  #bytesLeft = PAYLOAD_BYTES_MAX;
  #itemsLeft = ITEMS_MAX;

  constructor(payload: ByteString, spend?: (steps: number) => void) {
    super(payload.slice(0, -FOOTER_BYTES));
    this.#spend = spend;
    spend?.(Math.floor(payload.length / BYTES_PER_STEP));
    const end = payload.length - FOOTER_BYTES;
    const version = payload.charCodeAt(end) | (payload.charCodeAt(end + 1) << 8);
    const isKnown = version <= VERSION_MAX || version === VALKEY_VERSION;
    if (end < 0 || !isKnown || payload.slice(-8) !== checksum(payload, end + 2)) {
      throw new CommandError(WRONG_FOOTER);
    }
  }

  /** Counts one item, and the `bytes` that it expands to beyond the payload. */
  count(bytes = 0): void {
    this.#bytesLeft -= bytes;
    if (--this.#itemsLeft < 0 || this.#bytesLeft < 0) throw new CommandError(TOO_MUCH);
    this.#spend?.(ITEM_STEPS + Math.floor(bytes / BYTES_PER_STEP));
  }

  longLength(first = this.byte()): number | bigint {
    if (first < 0x40) return first;
    if (first < 0x80) return ((first & 0x3f) << 8) | this.byte();
    wellFormed(first <= 0x81);
    return this.bigEndian(first === 0x80 ? 4 : 8);
  }

  length(first = this.byte()): number {
    const length = Number(this.longLength(first));
    wellFormed(Number.isSafeInteger(length));
    return length;
  }

  /** Reads a plain, integer-encoded or compressed string. */
  string(): ByteString {
    const first = this.byte();
    if (first === 0xc3) {
      const [packed, size] = [this.length(), this.length()];
      this.count(size);
      return decompress(new ByteCursor(this.take(packed)), size);
    }
    this.count();
    const isInteger = first >= 0xc0 && first < 0xc3;
    return isInteger ? this.signed(1 << (first - 0xc0)) : this.copy(this.length(first));
  }

  /** Reads a count, then that many values. `read` must count each as an item. */
  several<T>(read: () => T): T[] {
    const things: T[] = [];
    for (let left = this.length(); left > 0; left--) things.push(read());
    return things;
  }
}

/** LZF: runs of literals, and back-references. */
function decompress(packed: ByteCursor, size: number): ByteString {
  const output = new Uint8Array(size);
  let written = 0;
  while (!packed.isAtEnd) {
    const control = packed.byte();
    let from = -1;
    let length = control + 1;
    if (control >= 0x20) {
      length = (control >> 5) + 2;
      if (length === 9) length += packed.byte();
      from = written - ((control & 0x1f) << 8) - packed.byte() - 1;
      wellFormed(from >= 0);
    }
    wellFormed(written + length <= size);
    for (; length > 0; length--) output[written++] = from < 0 ? packed.byte() : output[from++]!;
  }
  wellFormed(written === size);
  return toByteString(output);
}
