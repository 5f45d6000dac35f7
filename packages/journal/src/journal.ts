import { performance } from 'node:perf_hooks';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { paced } from '@lockstep/listener';
import { runWhole, type Sliced } from '@lockstep/model';
import { Digests, KEY_FILE } from './digests.ts';
import { memoryFiles } from './files.ts';
import { BEGINNING, gapsBetween, joined, type Point, type Span } from './gaps.ts';
import { Cursor, isChange, type JournalRecord, Kind } from './record.ts';
import {
  encodeSummary,
  OpenSegment,
  type RemovedChanges,
  recoverSummary,
  summaryOf,
} from './segment.ts';
import type { SegmentIndex } from './segment-index.ts';
import {
  FILE_BYTES_MAX,
  fileOf,
  type JournalOptions,
  type Segment,
  SegmentStore,
} from './segment-store.ts';
import { within } from './within.ts';

/** Further segments are dropped while the disk does not take these. */
const UNWRITTEN_BYTES_MAX = 16 * 1024 * 1024;
const FLUSH_WAIT_MS = 1000;
const READ_WAIT_MS = 3000;
const OPEN_WAIT_MS = 30_000;
const PRUNE_MS = 10_000;
const WARN_MS = 600_000;
/** A segment is finished after this share of the retention: an hour of seven days. */
const SEGMENT_AGE = 1 / 168;

/** A search from the newest record to the oldest. */
export interface Scan {
  /** Leaves out what a cluster recorded before it was restored. */
  readonly isOwnOnly?: boolean;
  /** Visits only flushes, and the records of locks with these hashes. */
  readonly hashes?: ReadonlySet<number> | undefined;
  /** Visits the changes of tracked keys instead of the other records. */
  readonly ofChanges?: boolean;
  /** As `performance.now()`. */
  readonly deadlineMs: number;
  /** Whether to read a finished segment. */
  wants(index: SegmentIndex): boolean;
  /** A wanted segment, which covers these spans, could not be read. */
  unreadable?(covered: readonly Span[]): void;
  /** Returns false to end the search. The cursor is valid only during the call. */
  visit(cursor: Cursor): boolean;
}

/** Whose gaps are wanted. An absent list stands for all. */
export interface GapScope {
  readonly isOwnOnly?: boolean;
  readonly hashes?: readonly number[] | undefined;
  readonly tenants?: readonly number[] | undefined;
}

const IN_MEMORY = { bytesMax: 8 * 1024 * 1024, retentionMs: Infinity, origin: '' };

function* visitAll(
  records: Buffer,
  { visit, hashes, ofChanges }: Pick<Scan, 'visit' | 'hashes' | 'ofChanges'>,
): Sliced<boolean> {
  const cursor = new Cursor(records);
  const offsets = cursor.offsets(hashes, ofChanges ? isChange : undefined);
  const visitStep = (from: number): boolean => {
    for (let i = from; i >= 0 && i > from - 256; i--) {
      cursor.offset = offsets[i]!;
      if (!visit(cursor)) return false;
    }
    return true;
  };
  for (let i = offsets.length - 1; i >= 0; i -= 256) {
    if (!visitStep(i)) return false;
    yield;
  }
  return true;
}

const overlap = (a?: readonly number[], b?: readonly number[]): boolean =>
  a === undefined || b === undefined || a.some((one) => b.includes(one));

/** One member's record of locks. No method fails because of the disk: it leaves a gap instead. */
export class Journal {
  readonly #options: JournalOptions;
  readonly #store: SegmentStore;
  readonly #digests = new Digests();
  #open!: OpenSegment;
  #previous: Buffer = Buffer.alloc(0);
  /** The buffer of the segment that was written last. A search may still read it. */
  #written: Buffer | undefined;
  #scans = 0;
  /** The records are complete up to here. */
  readonly #reached = { revision: 0, at: 0 };
  /** The log is replayed at a start. Changes up to this revision are in the files already. */
  #replayedUntil = -1;
  #writes: Promise<void> = Promise.resolve();
  #nextFlush: Promise<void> | undefined;
  #isStalled = false;
  #unwrittenBytes = 0;
  #reads: Promise<unknown> = Promise.resolve();
  #readBuffer: Buffer | undefined;
  /** A read that hangs occupies a thread, which the log needs too. So no other is started. */
  #isReading = false;
  /** Ages are measured by this time. It follows the wall clock, but never jumps. */
  #nowMs = 0;
  #tickedMs: number | undefined;
  #openedMs = 0;
  #prunedMs = 0;
  #checkedMs = 0;
  #openError: Error | undefined;
  /** Undefined if the last write succeeded. */
  #writeError: Error | undefined;
  #warnedMs = -Infinity;

  /** Without options, it keeps 8 MiB in memory. Call `resume` before anything else. */
  constructor(options: JournalOptions = { ...IN_MEMORY, files: memoryFiles() }) {
    this.#options = options;
    this.#store = new SegmentStore(options);
  }

  static async open(options: JournalOptions): Promise<Journal> {
    const journal = new Journal(options);
    try {
      const isLoaded = await within(
        OPEN_WAIT_MS,
        Promise.all([journal.#store.load(), journal.#digests.load(options.files)]),
      );
      if (!isLoaded) throw new Error('its directory does not answer');
      return journal;
    } catch (error) {
      options.warn?.(
        `Keeping the lock history in memory until a restart: ${(error as Error).message}`,
      );
      const inMemory = new Journal();
      inMemory.#openError = error as Error;
      return inMemory;
    }
  }

  /** Every change after `from` will be appended. `reason` explains a gap before it. */
  resume(from: Point, reason: string): void {
    if (this.#open !== undefined) this.#finish();
    const last = this.#store.segments.at(-1);
    const stored = last?.origin === this.#options.origin ? last.covered.at(-1)!.until : undefined;
    const continues = stored !== undefined && stored.revision >= from.revision;
    if (continues) this.#replayedUntil = stored.revision;
    Object.assign(this.#reached, continues ? stored : from);
    this.#begin(continues ? '' : reason);
  }

  /** Copies the record into a buffer. Returns false if it was recorded before a restart. */
  append(record: JournalRecord): boolean {
    if (record.position <= this.#replayedUntil && record.kind !== Kind.Event) return false;
    if (this.#open.isFull) this.#rotate();
    if (record.valueUse === undefined) this.#open.cursor.write(record);
    else this.#digests.write(this.#open.cursor, record);
    return true;
  }

  /** What this journal stores for a value whose use is unknown. */
  digestOf(value: string): string {
    return this.#digests.of(value);
  }

  /** All changes up to this revision have been appended. */
  advance(revision: number, at: number): void {
    if (revision < this.#reached.revision) return;
    this.#reached.revision = revision;
    this.#reached.at = at;
  }

  /** Hands the records to the operating system. It does not wait for a disk that hangs. */
  async flush(): Promise<void> {
    if (this.#open === undefined) return;
    this.#nextFlush ??= this.#enqueue(async () => {
      this.#nextFlush = undefined;
      this.#digests.settle(this.#open.cursor);
      this.#open.commit({ ...this.#reached });
      await this.#write(this.#open);
    }).then(async () => {
      // The records may have moved to a finished segment, whose write is next.
      await this.#writes;
      this.#isStalled = false;
    });
    if (this.#isStalled) return;
    this.#isStalled = !(await within(
      FLUSH_WAIT_MS,
      this.#nextFlush.then(() => true),
    ));
  }

  /** Call it about once a second, with the wall time. */
  async tick(wallMs: number, monotonicMs = performance.now()): Promise<void> {
    const last =
      this.#nowMs ||
      Math.min(wallMs, this.#store.segments.at(-1)?.covered.at(-1)?.until.at || wallMs);
    const passed = monotonicMs - (this.#tickedMs ?? monotonicMs);
    const nowMs = Math.max(last + passed / 2, Math.min(wallMs, last + 2 * passed));
    this.#tickedMs = monotonicMs;
    this.#nowMs = nowMs;
    this.#openedMs ||= nowMs;
    const ageMax = Math.max(PRUNE_MS, this.#options.retentionMs * SEGMENT_AGE);
    if (nowMs - this.#openedMs > ageMax) this.#rotate();
    if (nowMs - this.#checkedMs >= PRUNE_MS) this.#checkFiles();
    await this.flush();
    if (Math.abs(nowMs - this.#prunedMs) >= PRUNE_MS) await this.#prune();
  }

  /** Returns the gap that remains if the search runs out of time. */
  async scan(scan: Scan): Promise<Span[]> {
    this.#scans++;
    try {
      return await this.#scan(scan);
    } finally {
      this.#scans--;
    }
  }

  async #scan(scan: Scan): Promise<Span[]> {
    this.#digests.settle(this.#open.cursor);
    const { number, records } = this.#open;
    if (!(await this.#inTurn(() => paced(visitAll(records, scan))))) return [];
    for (let below = number; ;) {
      const segment = await paced(this.#nextWanted(scan, below));
      if (segment === undefined) return [];
      const isLate = performance.now() > scan.deadlineMs;
      const outcome = isLate ? 'late' : await this.#inTurn(() => this.#visit(segment, scan));
      if (outcome === 'done') return [];
      if (outcome === 'late') {
        return [{ from: BEGINNING, until: segment.covered.at(-1)!.until, reason: 'late' }];
      }
      below = outcome === 'merged' ? segment.last + 1 : segment.first;
    }
  }

  /** Searches the two newest segments, which are in memory. */
  scanNewest(scan: Pick<Scan, 'visit' | 'hashes'>): void {
    this.#digests.settle(this.#open.cursor);
    if (runWhole(visitAll(this.#open.records, scan))) runWhole(visitAll(this.#previous, scan));
  }

  /** The indexes of the finished segments, oldest first. */
  indexes(): SegmentIndex[] {
    return this.#store.segments.map(({ index }) => index);
  }

  /** The number of files that could not be read. */
  get unreadable(): number {
    return this.#store.segments.filter((one) => one.isUnreadable).length;
  }

  /** What is known to be wrong with the files. It completes "The lock history …". */
  get problem(): string | undefined {
    if (this.#openError) return `is kept only in memory: ${this.#openError.message}`;
    if (this.#writeError) return `cannot be written: ${this.#writeError.message}`;
    const [first, ...others] = this.#store.unreadableFiles;
    const more = others.length > 0 ? `, and ${others.length} more` : '';
    return first && `has the missing or unreadable file ${first}${more}`;
  }

  get reached(): Point {
    return { ...this.#reached };
  }

  /** The gaps before `reached`. Call it after a search, which may find a damaged file. */
  gaps({ isOwnOnly, hashes, tenants }: GapScope = {}): Span[] {
    const all = this.#segments(isOwnOnly);
    const segments = all.filter((one) => !one.isUnreadable);
    const thinned = segments
      .filter(
        ({ removed }) =>
          removed && overlap(hashes, removed.hashes) && overlap(tenants, removed.tenants),
      )
      .flatMap(({ covered }) => covered);
    // An empty span at the start keeps the loss of the oldest files apart from their pruning.
    const start = all[0]?.covered.slice(0, 1).map((one) => ({ ...one, until: one.from })) ?? [];
    return [
      ...gapsBetween([...start, ...segments.flatMap(({ covered }) => covered), this.#open.span]),
      ...joined(thinned).map(({ from, until }) => ({
        from,
        // A segment may end with the first records of the next transaction.
        until: { ...until, revision: until.revision + 1 },
        reason: 'thinned',
      })),
    ];
  }

  /** The revisions that no file of this cluster covers. */
  uncovered(): Span[] {
    return this.gaps({ isOwnOnly: true }).filter(({ reason }) => reason !== 'thinned');
  }

  removedChanges(): RemovedChanges[] {
    return this.#segments(true).flatMap((one) => one.removedChanges ?? []);
  }

  #segments(isOwnOnly = false): Segment[] {
    return this.#store.segments.filter(
      ({ origin }) => !isOwnOnly || origin === this.#options.origin,
    );
  }

  *#nextWanted(scan: Scan, below: number): Sliced<Segment | undefined> {
    for (const segment of this.#segments(scan.isOwnOnly).reverse()) {
      if (segment.first >= below) continue;
      if (scan.wants(segment.index)) return segment;
      yield;
    }
    return undefined;
  }

  async #visit(segment: Segment, scan: Scan): Promise<'next' | 'done' | 'late' | 'merged'> {
    if (this.#isReading) return 'late';
    this.#isReading = true;
    this.#readBuffer ??= Buffer.allocUnsafeSlow(FILE_BYTES_MAX);
    const reading = this.#store.read(segment, this.#readBuffer).then((records) => {
      this.#isReading = false;
      return { records };
    });
    const read = await within(READ_WAIT_MS, reading);
    if (read === undefined) return 'late';
    if (read.records === undefined) {
      if (!this.#store.segments.includes(segment)) return 'merged';
      scan.unreadable?.(segment.covered);
      return 'next';
    }
    return (await paced(visitAll(read.records, scan))) ? 'next' : 'done';
  }

  /** Searches take turns by segment, so together they need one buffer and one slice at a time. */
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#reads.then(work);
    this.#reads = result.catch(() => {}).then(() => nextIteration());
    return result;
  }

  #rotate(): void {
    this.#finish();
    this.#begin('');
  }

  #begin(reason: string): void {
    const store = this.#store;
    const { origin } = this.#options;
    this.#open = new OpenSegment(
      ++store.lastNumber,
      store.segmentBytes,
      origin,
      this.reached,
      reason,
      this.#takeUnusedBuffer(),
    );
    this.#openedMs = this.#nowMs;
  }

  /** A new buffer for each segment would cost page faults, and bring on full collections. */
  #takeUnusedBuffer(): Buffer | undefined {
    const buffer = this.#written;
    this.#written = undefined;
    return this.#scans === 0 ? buffer : undefined;
  }

  #finish(): void {
    const [open, store] = [this.#open, this.#store];
    this.#digests.settle(this.#open.cursor);
    open.commit(this.reached);
    const { records, number, span } = open;
    this.#previous = records;
    const isDropped = this.#unwrittenBytes > UNWRITTEN_BYTES_MAX || store.isOverrun;
    if (isDropped) {
      this.#warn(new Error('the disk is too slow'));
      const name = fileOf({ first: number, last: number });
      if (open.written > 0) void this.#enqueue(() => this.#options.files.remove(name));
      return;
    }
    const summary = summaryOf(records, { origin: this.#options.origin, covered: [span] });
    const segment: Segment = { ...summary, first: number, last: number, records };
    store.segments.push(segment);
    this.#unwrittenBytes += open.cursor.bytes.length;
    void this.#enqueue(async () => {
      try {
        await this.#write(open, encodeSummary(summary));
      } catch (error) {
        const written = recoverSummary(records.subarray(0, open.written));
        if (written === undefined) await store.remove([segment]);
        else Object.assign(segment, written);
        throw error;
      } finally {
        segment.records = undefined;
        this.#written = open.cursor.bytes;
        this.#unwrittenBytes -= open.cursor.bytes.length;
        void this.#prune();
      }
    });
  }

  async #write(open: OpenSegment, summary?: Buffer): Promise<void> {
    const { records, written, number } = open;
    if (written === records.length && summary === undefined) return;
    const { files } = this.#options;
    const name = fileOf({ first: number, last: number });
    open.written = records.length;
    try {
      await this.#digests.save(files);
      await files.write(name, written, records.subarray(written)).catch((error) => {
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
        return files.write(name, 0, records);
      });
      if (summary !== undefined) await files.write(name, records.length, summary);
      this.#writeError = undefined;
    } catch (error) {
      this.#writeError = error as Error;
      open.written = Math.min(open.written, written);
      throw error;
    }
  }

  /** Writes to an open file succeed after it is deleted. The next flush creates it again. */
  #checkFiles(): void {
    this.#checkedMs = this.#nowMs;
    void this.#enqueue(async () => {
      const open = this.#open;
      const names = await this.#store.checkFiles();
      this.#digests.isSaved &&= names.has(KEY_FILE);
      if (!names.has(fileOf({ first: open.number, last: open.number }))) open.written = 0;
    });
  }

  #enqueue(write: () => Promise<void>): Promise<void> {
    this.#writes = this.#writes.then(write).catch((error: Error) => this.#warn(error));
    return this.#writes;
  }

  #prune(): Promise<void> {
    this.#prunedMs = this.#nowMs;
    return this.#store.prune(this.#nowMs).catch((error: Error) => this.#warn(error));
  }

  #warn({ message }: Error): void {
    if (performance.now() - this.#warnedMs < WARN_MS) return;
    this.#warnedMs = performance.now();
    this.#options.warn?.(`Cannot write the lock history, so it may have a gap: ${message}`);
  }
}
