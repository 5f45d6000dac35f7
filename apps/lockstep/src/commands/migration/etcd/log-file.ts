import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

export interface LogFile {
  /** The file's start. The rest is zeros. */
  readonly bytes: Buffer;
  readonly sizeBytes: number;
}

const PIECE_BYTES = 256 * 1024;

/** etcd fills each file with 64 MB of zeros in advance. Those are checked, but not kept. */
export function readLogFile(path: string): LogFile {
  const file = openSync(path, 'r');
  const readInto = (bytes: Buffer, offset: number): Buffer => {
    for (let at = 0; at < bytes.length;) {
      const count = readSync(file, bytes, at, bytes.length - at, offset + at);
      if (count === 0) throw new Error(`${path} has changed while it was read`);
      at += count;
    }
    return bytes;
  };
  try {
    const sizeBytes = fstatSync(file).size;
    const [piece, zeros] = [Buffer.alloc(PIECE_BYTES), Buffer.alloc(PIECE_BYTES)];
    let end = sizeBytes;
    while (end > 0) {
      const length = end % PIECE_BYTES || PIECE_BYTES;
      const bytes = readInto(piece.subarray(0, length), end - length);
      if (!bytes.equals(zeros.subarray(0, length))) break;
      end -= length;
    }
    return { bytes: readInto(Buffer.allocUnsafe(end), 0), sizeBytes };
  } finally {
    closeSync(file);
  }
}
