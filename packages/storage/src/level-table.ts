import { BinaryReader } from '@lockstep/model';
import { maskedChecksum } from './level-log-file.ts';
import { uncompress } from './snappy.ts';

/** Table format of LevelDB (doc/table_format.md). */
const FOOTER_BYTES = 48;
const MAGIC = 0xdb4775248b80fb57n;
/** Follows each block: its compression type and a checksum. */
const TRAILER_BYTES = 5;
const SNAPPY = 1;
const INDEX_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Verifies the checksum of every block of a table. LevelDB reads blocks unverified, and aborts the
 * process on invalid content. Throws BinaryFormatError or RangeError.
 */
export function isTableWhole(table: Buffer): boolean {
  const footer = table.subarray(-FOOTER_BYTES);
  if (footer.length < FOOTER_BYTES || footer.readBigUInt64LE(40) !== MAGIC) return false;
  const handles = new BinaryReader(footer);
  const meta = block(table, handles);
  const index = block(table, handles);
  return meta !== undefined && index !== undefined && holds(table, meta) && holds(table, index);
}

/** Verifies all blocks that an index lists. */
function holds(table: Buffer, index: Buffer): boolean {
  const restarts = index.readUInt32LE(index.length - 4);
  const entries = new BinaryReader(index, 0, index.length - 4 * (restarts + 1));
  while (entries.remaining > 0) {
    entries.varint();
    const keyBytes = entries.varint();
    const valueBytes = entries.varint();
    entries.raw(keyBytes);
    const value = new BinaryReader(entries.raw(valueBytes));
    if (!isBlockWhole(table, value.varint(), value.varint())) return false;
  }
  return true;
}

/** The block that a handle names, uncompressed; undefined when it is damaged. */
function block(table: Buffer, handle: BinaryReader): Buffer | undefined {
  const [offset, size] = [handle.varint(), handle.varint()];
  if (!isBlockWhole(table, offset, size)) return undefined;
  const bytes = table.subarray(offset, offset + size);
  return table[offset + size] === SNAPPY ? uncompress(bytes, INDEX_BYTES_MAX) : bytes;
}

function isBlockWhole(table: Buffer, offset: number, size: number): boolean {
  const end = offset + size + 1;
  if (end + TRAILER_BYTES - 1 > table.length) return false;
  return maskedChecksum(table.subarray(offset, end)) === table.readUInt32LE(end);
}
