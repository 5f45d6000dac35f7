// The snapshot file: a magic word, then checksummed blocks. The first block is the header, as JSON.
// Each further block is one chunk of the user's state, and an end mark follows the last.
import { type FileHandle, open } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import type { SnapshotMeta } from '@lockstep/raft';
import { damaged, NodeError } from './errors.ts';
import type { MemberRecord } from './members.ts';

const MAGIC = Buffer.from('LSNODE01');
/** A block begins with its length, and the CRC-32 of all lengths and bytes up to its end. */
const HEAD_BYTES = 8;
const END = 0xffff_ffff;
const BUFFER_BYTES = 256 * 1024;

export interface SnapshotHeader {
  readonly cluster: string;
  readonly meta: SnapshotMeta;
  readonly members: readonly MemberRecord[];
}

/** Writes and syncs a new file, and returns its size. It reads the chunks after an `await`. */
export async function writeSnapshot(
  path: string,
  header: SnapshotHeader,
  chunks: AsyncIterable<Uint8Array>,
): Promise<number> {
  const file = await open(path, 'w', 0o600);
  try {
    const writer = new SnapshotWriter(file);
    await writer.add(Buffer.from(JSON.stringify(header)));
    for await (const chunk of chunks) await writer.add(chunk);
    await writer.end();
    return writer.sizeBytes;
  } finally {
    await file.close();
  }
}

class SnapshotWriter {
  sizeBytes = 0;
  readonly #file: FileHandle;
  readonly #buffer = Buffer.allocUnsafe(BUFFER_BYTES);
  #filled = MAGIC.copy(this.#buffer);
  #crc = 0;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  /** The caller may reuse `bytes` afterwards. */
  async add(bytes: Uint8Array, length = bytes.length): Promise<void> {
    if (this.#filled + HEAD_BYTES + bytes.length > BUFFER_BYTES) await this.#flush();
    const at = this.#filled;
    this.#buffer.writeUInt32LE(length, at);
    this.#crc = checksum(this.#crc, this.#buffer.subarray(at, at + 4), bytes);
    this.#filled = this.#buffer.writeUInt32LE(this.#crc, at + 4);
    if (this.#filled + bytes.length <= BUFFER_BYTES) {
      this.#buffer.set(bytes, this.#filled);
      this.#filled += bytes.length;
      return;
    }
    await this.#flush();
    await this.#write(bytes);
  }

  async end(): Promise<void> {
    await this.add(new Uint8Array(), END);
    await this.#flush();
    await this.#file.sync();
  }

  async #flush(): Promise<void> {
    await this.#write(this.#buffer.subarray(0, this.#filled));
    this.#filled = 0;
  }

  #write(bytes: Uint8Array): Promise<void> {
    this.sizeBytes += bytes.length;
    return this.#file.appendFile(bytes);
  }
}

function checksum(previous: number, length: Uint8Array, bytes: Uint8Array): number {
  const crc = crc32(length, previous);
  // zlib returns 0 for a buffer without memory, whatever the previous value is.
  return bytes.length === 0 ? crc : crc32(bytes, crc);
}

/** Reads a file in order, through a buffer. */
class Reader {
  readonly #file: FileHandle;
  readonly #path: string;
  #unreadBytes: number;
  #buffer = Buffer.alloc(0);

  constructor(file: FileHandle, path: string, sizeBytes: number) {
    this.#file = file;
    this.#path = path;
    this.#unreadBytes = sizeBytes;
  }

  get remaining(): number {
    return this.#buffer.length + this.#unreadBytes;
  }

  async take(count: number): Promise<Buffer> {
    if (count > this.remaining) throw damaged(`${this.#path} is damaged: it ends early`);
    if (count > this.#buffer.length) await this.#fill(Math.max(count, BUFFER_BYTES));
    const bytes = this.#buffer.subarray(0, count);
    this.#buffer = this.#buffer.subarray(count);
    return bytes;
  }

  async #fill(count: number): Promise<void> {
    const buffer = Buffer.allocUnsafe(Math.min(count, this.remaining));
    for (let at = this.#buffer.copy(buffer); at < buffer.length;) {
      const { bytesRead } = await this.#file.read(buffer, at, buffer.length - at);
      if (bytesRead === 0) throw damaged(`${this.#path} is damaged: it ends early`);
      at += bytesRead;
      this.#unreadBytes -= bytesRead;
    }
    this.#buffer = buffer;
  }
}

/** Yields the blocks from number `first` on, each after it is verified. The header is block 0. */
export async function* blocksOf(path: string, first: number): AsyncGenerator<Buffer> {
  const file = await open(path);
  try {
    const reader = new Reader(file, path, (await file.stat()).size);
    checkMagic(await reader.take(MAGIC.length), path);
    for (let number = 0, crc = 0; ; number++) {
      const head = await reader.take(HEAD_BYTES);
      const length = head.readUInt32LE();
      const bytes = await reader.take(length === END ? 0 : length);
      crc = checksum(crc, head.subarray(0, 4), bytes);
      if (crc !== head.readUInt32LE(4)) throw damaged(`${path} is damaged: a checksum is wrong`);
      if (length === END) return;
      if (number >= first) yield bytes;
    }
  } finally {
    await file.close();
  }
}

function checkMagic(found: Buffer, path: string): void {
  if (found.equals(MAGIC)) return;
  const [, format] = /^LSNODE(\d\d)$/.exec(found.toString('latin1')) ?? [];
  if (format === undefined) throw damaged(`${path} is damaged: it is not a snapshot`);
  const message = `${path} has the unknown format ${format}; use the release that wrote it`;
  throw new NodeError('WRONG_DIRECTORY', message);
}

export interface Snapshot extends SnapshotHeader {
  readonly sizeBytes: number;
}

/** Reads the whole file, so that `restore` never begins with a damaged one. */
export async function verifySnapshot(path: string, cluster: string): Promise<Snapshot> {
  let header: SnapshotHeader | undefined;
  let sizeBytes = MAGIC.length + HEAD_BYTES;
  for await (const block of blocksOf(path, 0)) {
    header ??= JSON.parse(block.toString());
    sizeBytes += HEAD_BYTES + block.length;
  }
  if (header?.cluster === cluster) return { ...header, sizeBytes };
  throw new NodeError('WRONG_DIRECTORY', `${path} is a snapshot of another cluster`);
}
