// Damage to whole ranges and files, on the disk of a machine that has lost power.
import { crc32 } from 'node:zlib';
import type { SimDisk } from '../disk.ts';
import type { Stream } from '../seed.ts';

export const TERM_COPIES = ['term-1', 'term-2'];
const SECTOR_BYTES = 512;

export interface LogPlace {
  readonly path: string;
  readonly offset: number;
}

function contentsOf({ files }: SimDisk, path: string): Uint8Array {
  const inode = files.names.file(path)!;
  return inode.read(0, inode.size);
}

const writtenBytes = (disk: SimDisk, path: string): number =>
  contentsOf(disk, path).findLastIndex((byte) => byte !== 0) + 1;

function overwrite({ files }: SimDisk, path: string, offset: number, bytes: Uint8Array): void {
  const inode = files.names.file(path)!;
  inode.write(offset, bytes);
  inode.sync(inode.order);
}

function remove({ files: { names } }: SimDisk, path: string): void {
  names.unlink(path);
  for (const directory of ['', 'wal']) names.sync(directory, names.order);
}

/** Undefined if the log has no segment. */
export function endOfLog(disk: SimDisk): LogPlace | undefined {
  const path = disk.logFiles().at(-1);
  return path === undefined ? undefined : { path, offset: writtenBytes(disk, path) };
}

/** Garbles everything that the log has written after `from`, also the headers of later segments. */
export function garbleLog(disk: SimDisk, from: LogPlace): void {
  for (const path of disk.logFiles().filter((each) => each >= from.path)) {
    const start = path === from.path ? from.offset : 0;
    const length = writtenBytes(disk, path) - start;
    if (length > 0) overwrite(disk, path, start, new Uint8Array(length).fill(0x55));
  }
}

/** Deletes the log or a sealed segment, or writes a sector of the newest segment into another. */
export function damageLogFiles(disk: SimDisk, stream: Stream): void {
  const sealed = disk.logFiles();
  const newest = sealed.pop();
  const way = stream.pick(['whole log', 'segment', 'misdirected write']);
  if (newest === undefined || sealed.length === 0 || way === 'whole log') {
    for (const name of disk.files.names.list('wal')) remove(disk, `wal/${name}`);
    return;
  }
  const target = stream.pick(sealed);
  if (way === 'segment') {
    remove(disk, target);
    return;
  }
  const sectorOf = (path: string): number =>
    SECTOR_BYTES * stream.below(1 + Math.floor(writtenBytes(disk, path) / SECTOR_BYTES));
  const from = sectorOf(newest);
  const sector = contentsOf(disk, newest).slice(from, from + SECTOR_BYTES);
  overwrite(disk, target, sectorOf(target), sector);
}

/** Deletes a copy of the term, or zeroes the term in it. */
export function damageCopy(disk: SimDisk, path: string, stream: Stream): void {
  if (!disk.files.names.has(path)) return;
  if (stream.chance(0.3)) remove(disk, path);
  else overwrite(disk, path, 8, new Uint8Array(8));
}

/** Leaves the identity file as a run without copies of the term does: with one more incarnation. */
export function countOlderStart(disk: SimDisk): void {
  const [line] = Buffer.from(contentsOf(disk, 'identity.json')).toString().split('\n');
  const identity = JSON.parse(line!) as { incarnation: number };
  identity.incarnation += 1;
  const text = `${JSON.stringify(identity)}\n`;
  const checksum = crc32(text).toString(16).padStart(8, '0');
  overwrite(disk, 'identity.json', 0, Buffer.from(`${text}${checksum}\n`));
}
