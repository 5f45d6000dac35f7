import { crc32c } from '@lockstep/model';

/** Log format of LevelDB (doc/log_format.md): records in blocks, cut where a block ends. */
const BLOCK_BYTES = 32_768;
const HEADER_BYTES = 7;
const LAST_PIECES = new Set([1, 4]);

/** The checksum as LevelDB stores it. */
export function maskedChecksum(bytes: Uint8Array): number {
  const sum = crc32c(bytes);
  return (((sum >>> 15) | (sum << 17)) + 0xa282ead8) >>> 0;
}

/** The records of a log or a MANIFEST. With `verify`, stops before the first damaged one. */
export function* logRecords(file: Buffer, verify = false): Generator<Buffer> {
  let pieces: Buffer[] = [];
  for (let at = 0; at + HEADER_BYTES <= file.length;) {
    const left = BLOCK_BYTES - (at % BLOCK_BYTES);
    const type = file[at + 6]!;
    if (left < HEADER_BYTES || (type === 0 && !verify)) {
      at += left;
      continue;
    }
    const end = at + HEADER_BYTES + file.readUInt16LE(at + 4);
    if (verify && maskedChecksum(file.subarray(at + 6, end)) !== file.readUInt32LE(at)) return;
    pieces.push(file.subarray(at + HEADER_BYTES, end));
    at = end;
    if (!LAST_PIECES.has(type)) continue;
    yield Buffer.concat(pieces);
    pieces = [];
  }
}
