/**
 * Tables of Castagnoli's CRC-32, which etcd and LevelDB use; `node:zlib` has the other one. Table n
 * has the sum of a byte that n zeros follow, so one step can take eight bytes.
 */
const TABLES = new Int32Array(8 * 256);
for (let byte = 0; byte < 256; byte++) {
  let sum = byte;
  for (let table = 0; table < 8; table++) {
    for (let bit = 0; bit < 8; bit++) sum = sum & 1 ? (sum >>> 1) ^ 0x82f63b78 : sum >>> 1;
    TABLES[table * 256 + byte] = sum;
  }
}

export function crc32c(bytes: Uint8Array, before = 0): number {
  const tables = TABLES;
  const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let sum = ~before;
  let i = 0;
  for (const last = bytes.length - 8; i <= last; i += 8) {
    const low = sum ^ words.getInt32(i, true);
    const high = words.getInt32(i + 4, true);
    sum =
      tables[1792 + (low & 255)]! ^
      tables[1536 + ((low >>> 8) & 255)]! ^
      tables[1280 + ((low >>> 16) & 255)]! ^
      tables[1024 + (low >>> 24)]! ^
      tables[768 + (high & 255)]! ^
      tables[512 + ((high >>> 8) & 255)]! ^
      tables[256 + ((high >>> 16) & 255)]! ^
      tables[high >>> 24]!;
  }
  for (; i < bytes.length; i++) sum = tables[(sum ^ bytes[i]!) & 255]! ^ (sum >>> 8);
  return ~sum >>> 0;
}
