// The snapshot file: a checksum, then the state and its position in the log.
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { crc32 } from 'node:zlib';
import type { SnapshotMeta } from '@lockstep/raft';
import type { State } from './state.ts';

export interface Snapshot {
  readonly meta: SnapshotMeta;
  readonly state: State;
}

/** After a crash at any step, the file is the old or the new snapshot. */
export function saveSnapshot(directory: string, snapshot: Snapshot): void {
  const path = join(directory, 'snapshot');
  const bytes = Buffer.concat([Buffer.alloc(4), serialize(snapshot)]);
  bytes.writeUInt32LE(crc32(bytes.subarray(4)));
  writeFileSync(`${path}.new`, bytes, { flush: true });
  renameSync(`${path}.new`, path);
  syncDirectory(directory);
}

export function loadSnapshot(directory: string): Snapshot | undefined {
  const path = join(directory, 'snapshot');
  if (!existsSync(path)) return undefined;
  const bytes = readFileSync(path);
  if (bytes.length <= 4 || bytes.readUInt32LE() !== crc32(bytes.subarray(4))) throw damaged(path);
  return deserialize(bytes.subarray(4));
}

export function syncDirectory(directory: string): void {
  // Windows cannot sync a directory.
  if (process.platform === 'win32') return;
  const handle = openSync(directory, 'r');
  fsyncSync(handle);
  closeSync(handle);
}

export function damaged(path: string): Error {
  return new Error(`${path} is damaged; remove this member, and add one with a new id`);
}
