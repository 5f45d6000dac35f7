import { createHash } from 'node:crypto';
import { type CheckpointSnapshot, type FileError, utf8Bytes } from '@lockstep/model';
import { decodeChunk, encodeChunk } from '../snapshot/snapshot-chunk.ts';

/** A backup is this header, length-prefixed chunks, an empty chunk and a SHA-256. */
export const BACKUP_HEAD: Uint8Array = utf8Bytes('lockstep snapshot 1\n');
const HASH_BYTES = 32;
const CHUNK_BYTES = 64 * 1024;

type Records = readonly { readonly key: Uint8Array; readonly value: Uint8Array }[];

/** Streams a checkpoint view as a backup file, reading only as fast as the caller consumes. */
export async function* backupBytes(view: CheckpointSnapshot): AsyncGenerator<Uint8Array, void> {
  const hash = createHash('sha256');
  const hashed = (bytes: Uint8Array): Uint8Array => {
    hash.update(bytes);
    return bytes;
  };
  yield hashed(BACKUP_HEAD);
  for (;;) {
    const records = await new Promise<Records>((resolve, reject) => {
      view.next(CHUNK_BYTES, (error: FileError | undefined, page) => {
        if (error === undefined) resolve(page);
        else reject(new Error(error.message));
      });
    });
    const chunk = encodeChunk(records);
    const length = Buffer.alloc(4);
    length.writeUInt32LE(chunk.length);
    yield hashed(Buffer.concat([length, chunk]));
    if (records.length === 0) break;
  }
  yield hash.digest();
}

/**
 * Opens a backup as a checkpoint view. `read` returns fewer bytes at the end of the file. Throws if
 * the file is not a backup, is truncated or fails its hash.
 */
export function readBackup(read: (offset: number, length: number) => Buffer): CheckpointSnapshot {
  verify(read);
  const first = BACKUP_HEAD.length;
  let at = first;
  return {
    next(bytes, done) {
      // A restore syncs each page, so a page holds as many chunks as were asked for.
      const page: { key: Uint8Array; value: Uint8Array }[] = [];
      for (const start = at; at === start || at - start < bytes;) {
        const chunk = chunkAt(read, at);
        if (chunk.length === 0) break;
        at += 4 + chunk.length;
        page.push(...(decodeChunk(chunk) as typeof page));
      }
      done(undefined, page);
    },
    seek() {
      at = first;
    },
    close() {},
  };
}

function chunkAt(read: (offset: number, length: number) => Buffer, at: number): Buffer {
  const head = read(at, 4);
  const length = head.length < 4 ? 0 : head.readUInt32LE();
  const chunk = read(at + 4, length);
  if (head.length < 4 || chunk.length < length) throw new Error('the snapshot is truncated');
  return chunk;
}

function verify(read: (offset: number, length: number) => Buffer): void {
  const head = read(0, BACKUP_HEAD.length);
  if (!head.equals(BACKUP_HEAD)) throw new Error('the file is not a Lockstep snapshot');
  const hash = createHash('sha256').update(head);
  for (let at = head.length; ;) {
    const chunk = chunkAt(read, at);
    hash.update(read(at, 4)).update(chunk);
    at += 4 + chunk.length;
    if (chunk.length > 0) continue;
    if (read(at, HASH_BYTES).equals(hash.digest())) return;
    throw new Error('the snapshot is damaged: its hash does not match');
  }
}
