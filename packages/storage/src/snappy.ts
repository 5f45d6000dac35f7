import { BinaryFormatError, BinaryReader } from '@lockstep/model';

/** Decompresses Snappy (format_description.txt). Throws BinaryFormatError if malformed. */
export function uncompress(bytes: Uint8Array, bytesMax: number): Buffer {
  const reader = new BinaryReader(bytes);
  const length = reader.varint();
  if (length > bytesMax) throw new BinaryFormatError(`${length} bytes are more than ${bytesMax}`);
  const output = Buffer.alloc(length);
  let at = 0;
  while (reader.remaining > 0) {
    const tag = reader.u8();
    const { count, offset } = (tag & 3) === 0 ? literal(reader, tag) : copy(reader, tag);
    if (at + count > length || offset > at) throw new BinaryFormatError(`${count} bytes at ${at}`);
    if (offset === 0) output.set(reader.raw(count), at);
    // Byte by byte, because a copy may overlap its own output.
    else for (let i = at; i < at + count; i++) output[i] = output[i - offset]!;
    at += count;
  }
  if (at !== length) throw new BinaryFormatError(`${at} of ${length} bytes`);
  return output;
}

interface Element {
  readonly count: number;
  /** Distance back into the output. 0 for a literal, whose bytes follow in the input. */
  readonly offset: number;
}

function literal(reader: BinaryReader, tag: number): Element {
  const short = tag >>> 2;
  if (short < 60) return { count: short + 1, offset: 0 };
  return { count: littleEndian(reader, short - 59) + 1, offset: 0 };
}

function copy(reader: BinaryReader, tag: number): Element {
  const kind = tag & 3;
  const near = kind === 1;
  const count = near ? ((tag >>> 2) & 7) + 4 : (tag >>> 2) + 1;
  const offset = near ? (tag >>> 5) * 256 + reader.u8() : littleEndian(reader, kind === 2 ? 2 : 4);
  if (offset === 0) throw new BinaryFormatError('a copy of what is not there yet');
  return { count, offset };
}

function littleEndian(reader: BinaryReader, bytes: number): number {
  let value = 0;
  for (let i = 0; i < bytes; i++) value += reader.u8() * 256 ** i;
  return value;
}
