// The format of one file. It is described in docs/internals/formats.md.
import { crc32 } from 'node:zlib';
import type { Point, Span } from './gaps.ts';
import { BLANK, Cursor, HASH_OFFSET, HEAD_BYTES, Kind, RECORD_BYTES_MAX } from './record.ts';
import { type Bounds, indexOf, SegmentIndex } from './segment-index.ts';

const FORMAT = 'LSHIST01';
export const TRAILER_BYTES = 16;

/** Whose records were removed to make room. An absent list stands for any. */
export interface Removed {
  readonly hashes?: readonly number[] | undefined;
  readonly tenants?: readonly number[] | undefined;
}

/** When changes were removed to make room. Each of their keys begins with one of the prefixes. */
export interface RemovedChanges extends Span {
  readonly prefixes: readonly string[];
}

export interface Contents {
  /** The cluster and data directory that wrote it. */
  readonly origin: string;
  readonly covered: readonly Span[];
  readonly removed?: Removed | undefined;
  readonly removedChanges?: RemovedChanges | undefined;
}

export interface Summary extends Contents {
  readonly recordBytes: number;
  readonly checksum: number;
  readonly index: SegmentIndex;
}

export const summaryOf = (records: Buffer, contents: Contents): Summary => ({
  ...contents,
  recordBytes: records.length,
  checksum: crc32(records),
  index: indexOf(records),
});

/** What follows the records in a finished file. */
export function encodeSummary(summary: Summary): Buffer {
  const { index } = summary;
  // A rest object would share V8's shape with `Run`, and deoptimize all of apply.
  const line = `${JSON.stringify({ ...summary, index: undefined, bounds: index.bounds })}\n`;
  const bytes = Buffer.concat([Buffer.from(line), index.filter, Buffer.alloc(TRAILER_BYTES)]);
  const length = bytes.length - TRAILER_BYTES;
  bytes.writeUInt32LE(length, length);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, length)), length + 4);
  bytes.write(FORMAT, length + 8);
  return bytes;
}

/** Undefined unless `tail` ends with an intact summary of this format. */
export function decodeSummary(tail: Buffer): Summary | undefined {
  const end = tail.length - TRAILER_BYTES;
  if (end < 0 || tail.toString('latin1', end + 8) !== FORMAT) return undefined;
  const bytes = tail.subarray(Math.max(0, end - tail.readUInt32LE(end)), end);
  const lineEnd = bytes.indexOf('\n');
  if (lineEnd < 0 || crc32(bytes) !== tail.readUInt32LE(end + 4)) return undefined;
  type Line = Omit<Summary, 'index'> & { bounds: Bounds };
  const { bounds, ...rest } = JSON.parse(bytes.toString('utf8', 0, lineEnd)) as Line;
  return { ...rest, index: new SegmentIndex(bounds, new Uint8Array(bytes.subarray(lineEnd + 1))) };
}

/** Summarizes a file that was not finished, up to its last intact commit. */
export function recoverSummary(file: Buffer): Summary | undefined {
  const cursor = new Cursor(file);
  let [end, until]: [number, Point?] = [0];
  for (; cursor.offset + HEAD_BYTES <= file.length; cursor.offset += cursor.size) {
    if (cursor.size < HEAD_BYTES) break;
    if (cursor.kind !== Kind.Commit) continue;
    if (crc32(file.subarray(end, cursor.offset + HASH_OFFSET)) !== cursor.hash) break;
    end = cursor.offset + HEAD_BYTES;
    until = { revision: cursor.position, at: cursor.at };
  }
  if (until === undefined) return undefined;
  const { kind, protocol, key: origin, owner: reason, position, at } = new Cursor(file).read();
  if (kind !== Kind.Start || protocol !== FORMAT) return undefined;
  const covered = [{ from: { revision: position, at }, until, reason }];
  return summaryOf(file.subarray(0, end), { origin, covered });
}

/** The newest segment. Its buffer has the same bytes as its file. */
export class OpenSegment {
  readonly number: number;
  readonly cursor: Cursor;
  span: Span;
  /** The file is up to date below this offset. */
  written = 0;
  #committed = 0;
  #endsWithEmptyCommit = false;

  /** It overwrites `unused`, if that has the right size. */
  constructor(
    number: number,
    sizeBytes: number,
    origin: string,
    from: Point,
    reason: string,
    unused?: Buffer,
  ) {
    this.number = number;
    this.span = { from, until: from, reason };
    const bytes = sizeBytes + RECORD_BYTES_MAX;
    this.cursor = new Cursor(unused?.length === bytes ? unused : Buffer.allocUnsafeSlow(bytes));
    const start = { protocol: FORMAT, key: origin, owner: reason, position: from.revision };
    this.cursor.write({ ...BLANK, ...start, kind: Kind.Start, at: from.at });
  }

  get isFull(): boolean {
    return this.cursor.offset + RECORD_BYTES_MAX > this.cursor.bytes.length;
  }

  get records(): Buffer {
    return this.cursor.bytes.subarray(0, this.cursor.offset);
  }

  /** States that the records are complete up to `until`. */
  commit(until: Point): void {
    const { cursor } = this;
    const isEmpty = cursor.offset === this.#committed;
    if (isEmpty && until.revision === this.span.until.revision) return;
    // Writes that concern no lock must not fill the journal.
    if (isEmpty && this.#endsWithEmptyCommit) {
      cursor.offset -= HEAD_BYTES;
      this.#committed = cursor.offset;
      this.written = Math.min(this.written, cursor.offset);
    }
    const checksumAt = cursor.offset + HASH_OFFSET;
    cursor.write({ ...BLANK, kind: Kind.Commit, position: until.revision, at: until.at });
    cursor.bytes.writeUInt32LE(
      crc32(cursor.bytes.subarray(this.#committed, checksumAt)),
      checksumAt,
    );
    this.#committed = cursor.offset;
    this.#endsWithEmptyCommit = isEmpty;
    this.span = { ...this.span, until };
  }
}
