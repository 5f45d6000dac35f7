// For checkpoints and ZooKeeper's snapshots. The library snappyjs takes two to three times as long
// for large values, and it pads a truncated block with zeros where this throws.
import { BinaryFormatError, BinaryReader } from './binary.ts';

/** Up to this size, a loop copies faster than a native call. */
const LOOP_BYTES_MAX = 32;

/** Decompresses Snappy (format_description.txt). Throws BinaryFormatError if malformed. */
export function uncompressSnappy(bytes: Uint8Array, bytesMax: number): Buffer {
  const reader = new BinaryReader(bytes);
  const length = reader.varint();
  if (length > bytesMax) throw new BinaryFormatError(`${length} bytes are more than ${bytesMax}`);
  // Every byte is written before it is returned.
  const output = Buffer.allocUnsafe(length);
  let at = 0;
  while (reader.remaining > 0) {
    const tag = reader.u8();
    const kind = tag & 3;
    const count = kind === 0 ? literalLength(reader, tag) : copyLength(tag);
    if (at + count > length) throw new BinaryFormatError(`${count} bytes at ${at}`);
    if (kind !== 0) repeat(output, at, count, copyOffset(reader, tag));
    else if (count > LOOP_BYTES_MAX) output.set(reader.raw(count), at);
    else {
      const from = reader.position;
      reader.skip(count);
      for (let i = 0; i < count; i++) output[at + i] = bytes[from + i]!;
    }
    at += count;
  }
  if (at !== length) throw new BinaryFormatError(`${at} of ${length} bytes`);
  return output;
}

function literalLength(reader: BinaryReader, tag: number): number {
  const short = tag >>> 2;
  return (short < 60 ? short : littleEndian(reader, short - 59)) + 1;
}

const copyLength = (tag: number): number =>
  (tag & 3) === 1 ? ((tag >>> 2) & 7) + 4 : (tag >>> 2) + 1;

/** The distance back into the output. */
function copyOffset(reader: BinaryReader, tag: number): number {
  const kind = tag & 3;
  return kind === 1 ? (tag >>> 5) * 256 + reader.u8() : littleEndian(reader, kind === 2 ? 2 : 4);
}

function repeat(output: Buffer, at: number, count: number, offset: number): void {
  if (offset === 0 || offset > at) throw new BinaryFormatError('a copy of what is not there yet');
  const from = at - offset;
  if (count > LOOP_BYTES_MAX && offset >= count) output.copyWithin(at, from, from + count);
  // Byte by byte, because a copy may overlap its own output.
  else for (let i = 0; i < count; i++) output[at + i] = output[from + i]!;
}

function littleEndian(reader: BinaryReader, bytes: number): number {
  let value = 0;
  for (let i = 0; i < bytes; i++) value |= reader.u8() << (8 * i);
  return value >>> 0;
}
