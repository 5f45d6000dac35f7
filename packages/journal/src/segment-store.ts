// The finished segments: finding them at the start, reading them, and keeping them within bounds.

import { crc32 } from 'node:zlib';
import { paced } from '@lockstep/listener';
import type { JournalFiles } from './files.ts';
import { joined } from './gaps.ts';
import {
  decodeSummary,
  encodeSummary,
  OpenSegment,
  recoverSummary,
  type Summary,
  summaryOf,
} from './segment.ts';
import { allRemoved, thin } from './thin.ts';
import { thinChanges } from './thin-changes.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
export const FILE_BYTES_MAX = MIB + 192 * KIB;
const SUMMARY_BYTES_MAX = 64 * KIB;
/** Free space that belongs to the log and the checkpoint. */
const RESERVED_BYTES = 256 * MIB;
/** So many neighbours are merged into one segment of half the size. */
const MERGED = 4;
const SPANS_MAX = 64;
/** Changes of tracked keys are thinned only while they take more than this share of the room. */
const CHANGES_SHARE = 1 / 8;

export interface JournalOptions {
  readonly files: JournalFiles;
  readonly bytesMax: number;
  readonly retentionMs: number;
  /** Names the cluster and the data directory. Files of another origin are not read. */
  readonly origin: string;
  /** After a restore, files of another origin are the past of this cluster. */
  readonly inherits?: boolean;
  readonly warn?: (text: string) => void;
}

interface Numbers {
  /** The range of the segments that were merged into it. */
  readonly first: number;
  readonly last: number;
}

export interface Segment extends Summary, Numbers {
  /** Present until its file is written. */
  records?: Buffer | undefined;
  /** The last attempt to read it failed. */
  isUnreadable?: boolean;
  /** Why, unless the file is missing or damaged. */
  readError?: Error | undefined;
}

interface UnusedFile {
  readonly name: string;
  readonly bytes: number;
  readonly isUnreadable: boolean;
  sinceMs?: number;
}

export const fileOf = ({ first, last }: Numbers): string =>
  `${String(first).padStart(10, '0')}-${String(last).padStart(10, '0')}.seg`;

const endOf = ({ covered, index }: Segment): number =>
  Math.max(covered.at(-1)!.until.at, index.bounds.lastAt);

const changeBytesOf = (segments: readonly Segment[]): number =>
  segments.reduce((sum, { index }) => sum + (index.bounds.changes?.bytes ?? 0), 0);

export class SegmentStore {
  /** Oldest first. */
  segments: Segment[] = [];
  lastNumber = 0;
  readonly #options: JournalOptions;
  /** Files that are damaged, of a later format or of another cluster. They are deleted first. */
  #unused: UnusedFile[] = [];
  #budget: number;
  #pruning: Promise<void> | undefined;
  #bytesBeforePruning = 0;

  constructor(options: JournalOptions) {
    this.#options = options;
    this.#budget = options.bytesMax;
  }

  get segmentBytes(): number {
    return Math.floor(Math.min(MIB, Math.max(16 * KIB, this.#budget / 64)));
  }

  /** The rest of a merged segment is for locks and events. */
  get #mergedChangesMax(): number {
    return (this.segmentBytes * 7) / 8;
  }

  /** True if records arrive faster than pruning removes them. */
  get isOverrun(): boolean {
    if (this.#pruning === undefined) return false;
    return this.#bytes() > Math.max(this.#budget, this.#bytesBeforePruning) + 32 * MIB;
  }

  get unreadableFiles(): string[] {
    return [
      ...this.#unused.filter((one) => one.isUnreadable).map(({ name }) => name),
      ...this.segments.filter((one) => one.isUnreadable).map(fileOf),
    ];
  }

  /** Notes the files that something else has deleted. Returns the names that exist. */
  async checkFiles(): Promise<ReadonlySet<string>> {
    const written = this.segments.filter((one) => !one.records);
    const names = new Set(await this.#options.files.list());
    for (const one of written) one.isUnreadable ||= !names.has(fileOf(one));
    this.#unused = this.#unused.filter(({ name }) => names.has(name));
    return names;
  }

  /** Reads only the summary of each finished file. */
  async load(): Promise<void> {
    const { files, origin, inherits, warn } = this.#options;
    const found = (await files.list())
      .filter((name) => /^\d{10}-\d{10}\.seg$/.test(name))
      .map((name) => ({ first: Number(name.slice(0, 10)), last: Number(name.slice(11, 21)) }))
      .sort((a, b) => a.first - b.first || b.last - a.last);
    const buffer = Buffer.allocUnsafeSlow(FILE_BYTES_MAX);
    for (const numbers of found) {
      const name = fileOf(numbers);
      this.lastNumber = Math.max(this.lastNumber, numbers.last);
      if (numbers.last <= (this.segments.at(-1)?.last ?? 0)) {
        // A merge was interrupted before it had deleted its inputs.
        await files.remove(name).catch(() => {});
        continue;
      }
      const bytes = await files.sizeOf(name).catch(() => 0);
      const summary = await this.#summaryIn(name, bytes, buffer).catch(() => undefined);
      if (summary && (inherits || summary.origin === origin)) {
        this.segments.push({ ...summary, ...numbers });
      } else if (bytes === 0) await files.remove(name).catch(() => {});
      else this.#unused.push({ name, bytes, isUnreadable: summary === undefined });
    }
    const others = new Set(this.segments.map((one) => one.origin).filter((one) => one !== origin));
    for (const other of others)
      warn?.(`The lock history includes files from before a restore, of cluster ${other}.`);
    if (this.#unused.length === 0) return;
    warn?.(
      `Ignoring ${this.#unused.length} of the lock history's files, such as ` +
        `${this.#unused[0]!.name}: damaged, or from another cluster or a later release.`,
    );
  }

  async #summaryIn(name: string, bytes: number, buffer: Buffer): Promise<Summary | undefined> {
    const { files, warn } = this.#options;
    const tail = await files.read(name, Math.max(0, bytes - SUMMARY_BYTES_MAX), buffer);
    const stored = decodeSummary(tail);
    if (stored !== undefined) return stored;
    const summary = recoverSummary(await files.read(name, 0, buffer));
    if (summary === undefined) return undefined;
    if (summary.recordBytes < bytes) {
      warn?.(
        `The lock history's file ${name} is damaged or incomplete. ` +
          `Ignoring its last ${bytes - summary.recordBytes} bytes.`,
      );
    }
    await files.write(name, bytes, encodeSummary(summary)).catch(() => {});
    return summary;
  }

  /** The verified records. Undefined if they cannot be read. */
  async read(segment: Segment, buffer: Buffer): Promise<Buffer | undefined> {
    if (segment.records !== undefined) return segment.records;
    const { files, warn } = this.#options;
    const into = buffer.subarray(0, segment.recordBytes);
    segment.readError = undefined;
    const records = await files
      .read(fileOf(segment), 0, into)
      .catch((error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOENT' && error.code !== 'EIO') segment.readError = error;
        return undefined;
      });
    const isIntact = records !== undefined && crc32(records) === segment.checksum;
    if (!isIntact && !segment.isUnreadable && this.segments.includes(segment)) {
      warn?.(`The lock history's file ${fileOf(segment)} is missing or damaged.`);
    }
    segment.isUnreadable = !isIntact;
    return isIntact ? records : undefined;
  }

  async remove(gone: readonly Segment[]): Promise<void> {
    const set = new Set(gone);
    this.segments = this.segments.filter((one) => !set.has(one));
    for (const one of gone) await this.#options.files.remove(fileOf(one));
  }

  prune(nowMs: number): Promise<void> {
    this.#pruning ??= this.#prune(nowMs).finally(() => {
      this.#pruning = undefined;
    });
    return this.#pruning;
  }

  async #prune(nowMs: number): Promise<void> {
    const { files, bytesMax, retentionMs } = this.#options;
    this.#bytesBeforePruning = this.#bytes();
    await this.remove(
      this.segments.filter((one) => !one.records && endOf(one) < nowMs - retentionMs),
    );
    const { freeBytes, totalBytes } = await files.space();
    const spare = (freeBytes + this.#bytes() - RESERVED_BYTES) / 4;
    // A disk that something else has filled must not cost the whole history of that incident.
    this.#budget = Math.min(bytesMax, Math.max(spare, Math.min(16 * MIB, totalBytes / 100)));
    const isOver = (): boolean => this.#bytes() > this.#budget - 2 * this.segmentBytes;
    for (const one of this.#unused) one.sinceMs ??= nowMs;
    while (this.#unused[0] && (isOver() || this.#unused[0].sinceMs! < nowMs - retentionMs)) {
      await files.remove(this.#unused.shift()!.name);
    }
    while (isOver() && this.segments[0] !== undefined) {
      const busiest = this.#busiest();
      if (busiest !== undefined) await this.#merge(busiest);
      else if (this.segments.some((one) => one.records)) return;
      else await this.remove([this.segments[0]]);
    }
  }

  /** A small file counts as a larger one, which bounds the number of files. */
  #cost({ recordBytes, index }: Segment): number {
    return Math.max(recordBytes + index.filter.length + KIB, this.segmentBytes / MERGED);
  }

  #bytes(): number {
    const unused = this.#unused.reduce((sum, { bytes }) => sum + bytes, 0);
    return this.segments.reduce((sum, one) => sum + this.#cost(one), unused);
  }

  /** The neighbours with the most bytes for their time. The newest quarter stays whole. */
  #busiest(): Segment[] | undefined {
    const { segments } = this;
    let end = segments.length;
    for (let spared = 0; end > MERGED && spared < this.#budget / 4;) {
      spared += this.#cost(segments[--end]!);
    }
    const keepsChanges = changeBytesOf(segments) <= this.#budget * CHANGES_SHARE;
    let [busiest, highest]: [Segment[] | undefined, number] = [undefined, 0];
    for (let at = 0; at + MERGED <= end; at++) {
      const run = segments.slice(at, at + MERGED);
      if (run.some((one) => one.records || one.origin !== run[0]!.origin)) continue;
      if (keepsChanges && changeBytesOf(run) > this.#mergedChangesMax) continue;
      const ms = Math.max(1, endOf(run.at(-1)!) - run[0]!.covered[0]!.from.at);
      const rate = run.reduce((sum, one) => sum + this.#cost(one), 0) / ms;
      if (rate > highest) [busiest, highest] = [run, rate];
    }
    return busiest;
  }

  async #merge(run: readonly Segment[]): Promise<void> {
    const all = Buffer.allocUnsafeSlow(run.reduce((sum, one) => sum + one.recordBytes, 0));
    let end = 0;
    for (const one of run) {
      if (!(await this.read(one, all.subarray(end))))
        return one.readError ? Promise.reject(one.readError) : this.remove([one]);
      end += one.recordBytes;
    }
    const { segmentBytes } = this;
    const changeRoom = changeBytesOf(run) > this.#mergedChangesMax ? segmentBytes / 2 : Infinity;
    const earlier = run.flatMap((one) => one.removedChanges ?? []);
    const [changes, removedChanges] = await paced(thinChanges(all, changeRoom, earlier));
    const room = Math.min(segmentBytes / 2, segmentBytes - changes.length);
    const [kept, removed] = await paced(thin(all, room));
    const { from, reason } = run[0]!.covered[0]!;
    const records = Buffer.concat([
      new OpenSegment(0, 0, run[0]!.origin, from, reason).records,
      kept,
      changes,
    ]);
    const summary = summaryOf(records, {
      origin: run[0]!.origin,
      covered: joined(run.flatMap(({ covered }) => covered)).slice(-SPANS_MAX),
      removedChanges,
      removed: allRemoved([removed, ...run.map((one) => one.removed)]),
    });
    const merged = { ...summary, first: run[0]!.first, last: run.at(-1)!.last };
    const file = Buffer.concat([records, encodeSummary(summary)]);
    try {
      await this.#options.files.writeWhole(fileOf(merged), file);
      this.segments.splice(this.segments.indexOf(run[0]!), 0, merged);
    } catch (error) {
      // On a full disk, this makes room for the next merge.
      if (/^(ENOSPC|EDQUOT)$/.test((error as NodeJS.ErrnoException).code ?? ''))
        await this.remove(run.slice(0, 1));
      throw error;
    }
    await this.remove(run);
  }
}
