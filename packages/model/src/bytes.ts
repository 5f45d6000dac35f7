import { asBuffer, BufferView } from './buffer-view.ts';

/**
 * Bytes have two shapes. `Uint8Array` for values and frames; `ByteString` for keys: a string with
 * one char (0–255) per byte, so that `===` and `<` compare as bytes do and a Map can hash it.
 */
export type ByteString = string;

/** What `toString` and `write` call after parsing their arguments. Both are undocumented. */
interface Latin1Buffer extends Buffer {
  latin1Slice(start: number, end: number): ByteString;
  latin1Write(text: ByteString, at: number, countMax: number): number;
}

const sliceOf = (buffer: Buffer, start: number, end: number): ByteString =>
  (buffer as Latin1Buffer).latin1Slice(start, Math.min(end, buffer.length));

export function toByteString(bytes: Uint8Array): ByteString {
  return asBuffer(bytes).toString('latin1');
}

/** Copies the bytes from `start` on into a byte string. */
export function byteStringFrom(bytes: Uint8Array, start: number): ByteString {
  return asBuffer(bytes).toString('latin1', start);
}

/** Up to these lengths, comparing and writing in a loop are faster than native code. */
const SHORT_BYTES = 12;
const WRITTEN_BYTES = 18;

/** Caches short strings that recur, such as command names, to save allocating and hashing them. */
const recent: ByteString[] = Array.from({ length: 256 }, () => '');

/** The bytes from `start` up to `end`, all within the buffer, as a byte string. Copies. */
export function readByteString(buffer: Buffer, start: number, end: number): ByteString {
  const count = end - start;
  if (count === 0) return '';
  if (count > SHORT_BYTES) return sliceOf(buffer, start, end);
  const slot = (count * 37 + buffer[start]! * 11 + buffer[end - 1]!) & 255;
  const known = recent[slot]!;
  let left = count;
  if (known.length === count) {
    while (left > 0 && known.charCodeAt(left - 1) === buffer[start + left - 1]) left--;
  }
  if (left === 0) return known;
  const text = sliceOf(buffer, start, end);
  recent[slot] = text;
  return text;
}

/** Writes `text` from its byte `from` on into a buffer that has room. Returns the end offset. */
export function writeByteString(buffer: Buffer, at: number, text: ByteString, from = 0): number {
  const count = text.length - from;
  if (count > WRITTEN_BYTES)
    (buffer as Latin1Buffer).latin1Write(text.slice(from), at, buffer.length - at);
  else for (let i = 0; i < count; i++) buffer[at + i] = text.charCodeAt(from + i);
  return at + count;
}

/** A byte string to bytes. Copies; the caller owns the result. */
export function fromByteString(text: ByteString): Uint8Array {
  const bytes = Buffer.allocUnsafe(text.length);
  writeByteString(bytes, 0, text);
  return bytes;
}

export function utf8Bytes(text: string): Uint8Array {
  return Buffer.from(text, 'utf8');
}

/** Bytes decoded as UTF-8; invalid sequences become U+FFFD. For messages, never for keys. */
export function utf8Text(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('utf8');
}

/** Byte order: negative, zero or positive. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  return Buffer.compare(a, b);
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && Buffer.compare(a, b) === 0;
}

const EMPTY_BUFFER = Buffer.alloc(0);
const SLAB_BYTES = 2048;
let slab = new ArrayBuffer(SLAB_BYTES);
let slabUsed = 0;

/**
 * Copies bytes that will be kept, since a small view would keep its whole frame alive. Copies of up
 * to 512 bytes share 2 KiB slabs, because allocating and collecting an ArrayBuffer costs several
 * times the copy.
 */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  if (length === 0) return EMPTY_BUFFER;
  let copy: Buffer;
  if (length > SLAB_BYTES / 4) copy = Buffer.allocUnsafeSlow(length);
  else {
    if (slabUsed + length > SLAB_BYTES) {
      slab = new ArrayBuffer(SLAB_BYTES);
      slabUsed = 0;
    }
    copy = new BufferView(slab, slabUsed, length);
    // Aligned, so that copies of words are cheap.
    slabUsed += (length + 7) & ~7;
  }
  copy.set(bytes);
  return copy;
}

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);
