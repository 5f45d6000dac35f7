import { BinaryFormatError, BinaryReader, uncompressSnappy } from '@lockstep/model';
import { maskedChecksum } from './level-log-file.ts';

/** Table format of LevelDB (doc/table_format.md). */
const FOOTER_BYTES = 48;
const MAGIC = 0xdb4775248b80fb57n;
/** Follows each block: its compression type and a checksum. */
const TRAILER_BYTES = 5;
const SNAPPY = 1;
/** A block ends with its first row that exceeds 4 KiB, and no row comes near this size. */
const BLOCK_BYTES_MAX = 256 * 1024 * 1024;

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

/** A table's data blocks, as uncompressed copies. Their checksums are not verified. */
export function* dataBlocks(table: Buffer): Generator<Buffer> {
  const handles = new BinaryReader(table.subarray(-FOOTER_BYTES));
  handles.varint();
  handles.varint();
  const index = block(table, handles);
  if (index === undefined) throw new BinaryFormatError('the index of a table is damaged');
  for (const [offset, size] of blockHandles(index)) yield contents(table, offset, size);
}

/** A reader of a block's entries, without the list of restart points that follows them. */
export function blockEntries(bytes: Buffer): BinaryReader {
  const restarts = bytes.readUInt32LE(bytes.length - 4);
  return new BinaryReader(bytes, 0, bytes.length - 4 * (restarts + 1));
}

/** The offset and size of each block that an index lists. */
function* blockHandles(index: Buffer): Generator<[number, number]> {
  const entries = blockEntries(index);
  while (entries.remaining > 0) {
    entries.varint();
    const keyBytes = entries.varint();
    const valueBytes = entries.varint();
    entries.skip(keyBytes);
    const value = new BinaryReader(entries.raw(valueBytes));
    yield [value.varint(), value.varint()];
  }
}

/** Verifies all blocks that an index lists. */
function holds(table: Buffer, index: Buffer): boolean {
  for (const [offset, size] of blockHandles(index)) {
    if (!isBlockWhole(table, offset, size)) return false;
  }
  return true;
}

/** The block that a handle names, uncompressed; undefined when it is damaged. */
function block(table: Buffer, handle: BinaryReader): Buffer | undefined {
  const [offset, size] = [handle.varint(), handle.varint()];
  return isBlockWhole(table, offset, size) ? contents(table, offset, size) : undefined;
}

function contents(table: Buffer, offset: number, size: number): Buffer {
  const bytes = table.subarray(offset, offset + size);
  return table[offset + size] === SNAPPY
    ? uncompressSnappy(bytes, BLOCK_BYTES_MAX)
    : Buffer.from(bytes);
}

function isBlockWhole(table: Buffer, offset: number, size: number): boolean {
  const end = offset + size + 1;
  if (end + TRAILER_BYTES - 1 > table.length) return false;
  return maskedChecksum(table.subarray(offset, end)) === table.readUInt32LE(end);
}
