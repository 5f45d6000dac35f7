import { createReadStream } from 'node:fs';
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { uncompressSnappy } from '@lockstep/model';
import { DamageError, RecordStream } from './record-stream.ts';

const CHUNK_BYTES = 1024 * 1024;
/** snappy-java's framing: this magic number, two versions, then length-prefixed blocks. */
const SNAPPY_MAGIC = 0x82534e4150505900n;
/** Far above the 32 KiB blocks that snappy-java writes. */
const SNAPPY_BLOCK_BYTES_MAX = 64 * 1024 * 1024;

export const readPlain = (path: string): AsyncIterable<Uint8Array> =>
  createReadStream(path, { highWaterMark: CHUNK_BYTES });

/** The contents of a snapshot. As in ZooKeeper, its name says how it is compressed. */
export function readDecompressed(path: string): AsyncIterable<Uint8Array> {
  if (path.endsWith('.gz')) return readGzip(path);
  return path.endsWith('.snappy') ? readSnappy(path) : readPlain(path);
}

async function* readGzip(path: string): AsyncGenerator<Uint8Array> {
  try {
    // A failure of either stream reaches the reader of the last one.
    yield* pipeline(readPlain(path), createGunzip({ chunkSize: CHUNK_BYTES }), () => undefined);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw code?.startsWith('Z_') ? new DamageError(`gzip: ${message}`) : error;
  }
}

async function* readSnappy(path: string): AsyncGenerator<Uint8Array> {
  const file = new RecordStream(readPlain(path));
  try {
    const [magic] = await file.read((reader) => [reader.id(), reader.int(), reader.int()]);
    if (BigInt.asUintN(64, BigInt(magic!)) !== SNAPPY_MAGIC) {
      throw new DamageError('it has no Snappy header');
    }
    for (;;) {
      const block = await file.next((reader) => reader.buffer());
      if (!block) return;
      yield uncompress(block);
    }
  } finally {
    await file.close();
  }
}

function uncompress(block: Uint8Array): Uint8Array {
  try {
    return uncompressSnappy(block, SNAPPY_BLOCK_BYTES_MAX);
  } catch (error) {
    throw new DamageError(`Snappy: ${(error as Error).message}`);
  }
}
