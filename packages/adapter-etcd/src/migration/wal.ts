// etcd's write-ahead log: files named SEQUENCE-INDEX.wal, where INDEX is the first entry written
// to the file. A record has a length of 8 bytes, whose highest byte gives the padding, then a
// message `Record`. Its CRC covers the data of all records so far.
// The unused end of a file is zeros.
import { crc32c } from '@lockstep/model';
import { Entry, HardState, Metadata, Record, SnapshotPosition } from '../gen/log.ts';
import { type MemberChange, memberChangeOf } from './members.ts';

export interface WalFiles {
  /** Everything in the log's directory. */
  readonly names: readonly string[];
  /** `bytes` may leave out zeros at the file's end, from a multiple of 8 on. */
  read(name: string): { readonly bytes: Buffer; readonly sizeBytes: number };
}

export interface WalEntry {
  readonly index: number;
  readonly term: number;
  /** 0 for a request, 1 for a change of members. */
  readonly type: number;
  readonly data: Uint8Array;
}

export interface Wal {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** The highest term that the member has seen. */
  readonly term: number;
  readonly last: { readonly index: number; readonly term: number };
  /** The index of the newest Raft snapshot, which replaces the entries up to it. */
  readonly snapshotIndex: number;
  /** More may be committed: etcd does not sync its log for this index alone. */
  readonly committed: number;
  /** The entries after `applied`, committed or not. */
  readonly entries: readonly WalEntry[];
  /** The changes of members after `from`, committed or not. */
  readonly memberChanges: readonly { readonly index: number; readonly change: MemberChange }[];
}

const RecordType = { Metadata: 1, Entry: 2, State: 3, Crc: 4, Snapshot: 5 } as const;
const NAME = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;
const LENGTH_BYTES = 8;
const ZEROS = Buffer.alloc(64 * 1024);

export const isWalFile = (name: string): boolean => NAME.test(name);

/** Reads the files that can hold entries after `from`. Throws if one is damaged or missing. */
export function readWal(files: WalFiles, applied: number, from: number = applied): Wal {
  const entries: WalEntry[] = [];
  const memberChanges: Wal['memberChanges'][number][] = [];
  let [term, committed, snapshotIndex] = [0, 0, 0];
  /** No entry is missing between `from` and this one. */
  let reached = from;
  let last = { index: 0, term: 0 };
  let [memberId, clusterId] = [0n, 0n];
  for (const { type, data } of recordsOf(files, neededFiles(files.names, from))) {
    if (type === RecordType.Metadata) ({ memberId, clusterId } = Metadata.decode(data));
    else if (type === RecordType.State) ({ term, commit: committed } = HardState.decode(data));
    else if (type === RecordType.Snapshot) {
      const snapshot = SnapshotPosition.decode(data);
      snapshotIndex = Math.max(snapshotIndex, snapshot.index);
      if (snapshot.index > last.index) last = { index: snapshot.index, term: snapshot.term };
    } else if (type === RecordType.Entry) {
      const entry = Entry.decode(data);
      const { index } = entry;
      last = { index, term: entry.term };
      // The caller refuses a log whose snapshot is ahead of the database, with a better reason.
      if (snapshotIndex > applied) continue;
      if (index > reached + 1) throw new Error(`entry ${index - 1} is missing`);
      reached = Math.max(from, index);
      // A new leader's entry replaces the one at its index, and all after it.
      entries.length = Math.max(0, index - applied - 1);
      while ((memberChanges.at(-1)?.index ?? 0) >= index) memberChanges.pop();
      if (index <= from) continue;
      if (index > applied) entries.push(entry);
      const change = memberChangeOf(entry.type, entry.data);
      if (change !== undefined) memberChanges.push({ index, change });
    } else throw new Error(`it has a record of the unknown type ${type}`);
  }
  if (memberId === 0n) throw new Error('it names no member');
  if (reached < snapshotIndex && snapshotIndex <= applied) {
    throw new Error(`the snapshot of entry ${snapshotIndex} is missing`);
  }
  return { memberId, clusterId, term, last, snapshotIndex, committed, entries, memberChanges };
}

function neededFiles(all: readonly string[], from: number): string[] {
  const names = all.filter(isWalFile).sort();
  const partOf = (name: string, part: 1 | 2): number =>
    Number.parseInt(NAME.exec(name)![part]!, 16);
  // One file earlier than etcd would, if the database is up to date, to see the last entry's term.
  const first = names.findLastIndex((name) => partOf(name, 2) <= from);
  const needed = names.slice(Math.max(0, first));
  const gap = needed.find((name, i) => partOf(name, 1) !== partOf(needed[0]!, 1) + i);
  if (gap !== undefined) throw new Error(`the file before ${gap} is missing`);
  return needed;
}

function* recordsOf(files: WalFiles, names: readonly string[]): Generator<Record> {
  let crc: number | undefined;
  for (const name of names) {
    const { bytes: file, sizeBytes } = files.read(name);
    let at = 0;
    const damaged = (): Error => new Error(`${name} is damaged or cut off at byte ${at}`);
    while (at + LENGTH_BYTES <= file.length && file.readUIntLE(at, 6) !== 0) {
      const start = at + LENGTH_BYTES;
      const end = start + file.readUIntLE(at, 6);
      const record = end <= sizeBytes ? attempt(withZeros(file, start, end)) : undefined;
      if (record === undefined) throw damaged();
      // Each file begins with the CRC of those before it.
      crc = record.type === RecordType.Crc ? (crc ?? record.crc) : crc32c(record.data, crc);
      if (crc !== record.crc) throw damaged();
      if (record.type !== RecordType.Crc) yield record;
      at = end + (file[start - 1]! & 0x7);
    }
    if (at === 0 || !isZeros(file.subarray(at))) throw damaged();
  }
}

/** The last record may end with zeros that were left out. */
function withZeros(file: Buffer, start: number, end: number): Buffer {
  const bytes = file.subarray(start, end);
  return end <= file.length ? bytes : Buffer.concat([bytes], end - start);
}

function attempt(bytes: Uint8Array): Record | undefined {
  try {
    return Record.decode(bytes);
  } catch {
    return undefined;
  }
}

function isZeros(bytes: Buffer): boolean {
  for (let at = 0; at < bytes.length; at += ZEROS.length) {
    const piece = bytes.subarray(at, at + ZEROS.length);
    if (!piece.equals(ZEROS.subarray(0, piece.length))) return false;
  }
  return true;
}
