import { statfs } from 'node:fs';
import { setImmediate as nextIteration } from 'node:timers/promises';
import type {
  CheckpointChange,
  CheckpointSnapshot,
  CheckpointStore,
  Done,
  FileError,
} from '@lockstep/model';
import { EMPTY_BYTES, invariant } from '@lockstep/model';
import type { ChainedBatch, ClassicLevel, Iterator as LevelIterator } from 'classic-level';
import { type Row, TableScan } from './level-scan.ts';
import { syncDirectory } from './node-file-system.ts';
import { settlePromise } from './promise-edge.ts';

export type LevelDatabase = ClassicLevel<Uint8Array, Uint8Array>;

/** Limit on the records of a snapshot page, in addition to the limit in bytes. */
const PAGE_RECORDS_MAX = 10_000;

/**
 * A batch may have 50,000 changes, so it yields to the event loop after this long. A fixed number
 * of changes would not do: each takes many times longer during a full garbage collection.
 */
const SLICE_MS = 5;
const CHANGES_PER_CLOCK_READ = 50;
const FEW_CHANGES = 64;

const SPACE_RETRY_MS = 1000;
const SHORT_BYTES = 64 * 1024 * 1024;

const TABLES_PROPERTY = 'leveldb.sstables';

type LevelBatch = ChainedBatch<LevelDatabase, Uint8Array, Uint8Array>;

const add = (batch: LevelBatch, { key, value }: CheckpointChange): LevelBatch =>
  value === undefined ? batch.del(key) : batch.put(key, value);

const operationOf = ({ key, value }: CheckpointChange) =>
  value === undefined ? ({ type: 'del', key } as const) : ({ type: 'put', key, value } as const);

/**
 * A checkpoint on classic-level. One write is in flight at a time, because LevelDB merges writes by
 * blocking pool threads that file operations need too. Reads are serialized as well: clients can
 * cause any number, which would queue in the pool ahead of the log's writes.
 */
export class LevelCheckpointStore implements CheckpointStore {
  readonly #database: LevelDatabase;
  readonly #waitsForSpace: boolean;
  #isWriting = false;
  /** Opening moves LevelDB's log into a table, so the tables hold all rows until a write. */
  #isAllInTables = true;
  #isClosed = false;
  #reads: Promise<unknown> = Promise.resolve();
  /** Reads that wait for the database to be reopened. */
  #waiting: (() => void)[] | undefined;
  #retry: NodeJS.Timeout | undefined;
  #isShortOfSpace = false;
  #spaceDueMs = 0;
  outOfSpace = false;
  /** Called when the store's files are no longer in use. */
  onClosed: () => void = () => {};

  constructor(database: LevelDatabase, waitsForSpace = true) {
    this.#database = database;
    this.#waitsForSpace = waitsForSpace;
  }

  /** Returns the last answer of the file system, and asks it again. */
  get isShortOfSpace(): boolean {
    if (performance.now() >= this.#spaceDueMs) {
      // A call that hangs occupies a thread, which the log needs too. So no other is started.
      this.#spaceDueMs = Number.POSITIVE_INFINITY;
      statfs(this.#database.location, (error, stats) => {
        this.#isShortOfSpace = error !== null || stats.bavail * stats.bsize < SHORT_BYTES;
        this.#spaceDueMs = performance.now() + SPACE_RETRY_MS;
      });
    }
    return this.#isShortOfSpace;
  }

  write(changes: Iterable<CheckpointChange>, sync: boolean, done: Done): void {
    invariant(!this.#isClosed, `write to the closed checkpoint ${this.#database.location}`);
    invariant(!this.#isWriting, `a second write to ${this.#database.location} in flight`);
    this.#isWriting = true;
    this.#isAllInTables = false;
    this.#write(changes, sync, done);
  }

  #write(changes: Iterable<CheckpointChange>, sync: boolean, done: Done): void {
    settlePromise(this.#writeBatch(changes, sync), (error) => {
      if (error?.code === 'ENOSPC' && this.#waitsForSpace && !this.#isClosed) {
        this.#waitForSpace(() => this.#write(changes, sync, done));
        return;
      }
      this.outOfSpace = false;
      this.#isWriting = false;
      done(error);
    });
  }

  /**
   * A chained batch costs a twentieth of an array for each change, but only the garbage collector
   * frees its native copy. So a few changes, which may be large values, go as an array.
   * `changes` is read once, because a second pass over an iterator would find nothing.
   */
  async #writeBatch(changes: Iterable<CheckpointChange>, sync: boolean): Promise<void> {
    const few: CheckpointChange[] = [];
    let many: LevelBatch | undefined;
    let endMs = performance.now() + SLICE_MS;
    for (const change of changes) {
      if (many === undefined) {
        if (few.push(change) > FEW_CHANGES) many = few.reduce(add, this.#database.batch());
      } else if (add(many, change).length % CHANGES_PER_CLOCK_READ === 0) {
        if (performance.now() < endMs) continue;
        await nextIteration();
        endMs = performance.now() + SLICE_MS;
      }
    }
    await (many?.write({ sync }) ?? this.#database.batch(few.map(operationOf), { sync }));
    // The batch may be in a new log file, whose name LevelDB does not sync.
    if (sync) await this.#syncDirectory();
  }

  #syncDirectory(): Promise<void> {
    return new Promise((resolve, reject) => {
      syncDirectory(this.#database.location, (error) => {
        if (error === undefined) resolve();
        else reject(Object.assign(new Error(error.message), { code: error.code }));
      });
    });
  }

  /**
   * After a failed write, LevelDB accepts no more until it is reopened. Earlier batches are kept,
   * and the failed one is written again in full.
   */
  #waitForSpace(again: () => void): void {
    this.outOfSpace = true;
    this.#retry = setTimeout(() => {
      this.#waiting ??= [];
      settlePromise(this.#reopen(), (error) => {
        if (this.#isClosed || error?.code === 'ENOSPC') {
          if (!this.#isClosed) this.#waitForSpace(again);
          return;
        }
        const waiting = this.#waiting ?? [];
        this.#waiting = undefined;
        // Any other error surfaces in the retried write and the waiting reads.
        for (const run of waiting) run();
        again();
      });
    }, SPACE_RETRY_MS);
  }

  async #reopen(): Promise<void> {
    await this.#closeAfterReads();
    await this.#database.open();
  }

  #closeAfterReads(): Promise<void> {
    return this.#reads.then(() => this.#database.close());
  }

  getMany(
    keys: readonly Uint8Array[],
    done: (error: FileError | undefined, values: (Uint8Array | undefined)[]) => void,
  ): void {
    if (this.#waiting !== undefined) {
      this.#waiting.push(() => this.getMany(keys, done));
      return;
    }
    const read = this.#read(keys);
    this.#reads = read.catch(() => undefined).then(() => undefined);
    settlePromise(read, (error, values) => {
      done(error, error === undefined ? values : []);
    });
  }

  /** A write may finish while the read waits for its turn, so the snapshot is taken first. */
  async #read(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const snapshot = this.#database.snapshot();
    try {
      await this.#reads;
      return await this.#database.getMany(keys as Uint8Array[], { snapshot });
    } finally {
      await snapshot.close();
    }
  }

  snapshot(): CheckpointSnapshot {
    if (this.#waiting !== undefined) return NO_SNAPSHOT;
    return new LevelCheckpointSnapshot(this.#database, this.#isAllInTables);
  }

  close(done: Done): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
    settlePromise(this.#closeAfterReads(), (error) => {
      if (error === undefined) this.onClosed();
      done(error);
    });
  }
}

/** Nothing can be read while the database is being opened again. */
const NO_SNAPSHOT: CheckpointSnapshot = {
  next: (_bytes, done) => done({ code: 'EBUSY', message: 'no disk space for the checkpoint' }, []),
  seek: () => {},
  close: () => {},
};

class LevelCheckpointSnapshot implements CheckpointSnapshot {
  readonly #database: LevelDatabase;
  readonly #snapshot: ReturnType<LevelDatabase['snapshot']>;
  #iterator: LevelIterator<LevelDatabase, Uint8Array, Uint8Array> | undefined;
  #from: Uint8Array = EMPTY_BYTES;
  /** Used instead of the iterator until a seek. `pin` keeps compaction from deleting its files. */
  #direct: { readonly scan: TableScan; readonly pin: { close(): Promise<void> } } | undefined;
  #isClosed = false;

  constructor(database: LevelDatabase, isAllInTables: boolean) {
    this.#database = database;
    this.#snapshot = database.snapshot();
    while (isAllInTables && this.#direct === undefined) {
      const listing = database.getProperty(TABLES_PROPERTY);
      this.#direct = { scan: new TableScan(database.location, listing), pin: database.keys() };
      // If a compaction has just ended, the iterator may hold other files than those listed.
      if (listing !== database.getProperty(TABLES_PROPERTY)) this.#endDirect();
    }
  }

  next(bytes: number, done: (error: FileError | undefined, records: Row[]) => void): void {
    invariant(!this.#isClosed, `read of a closed snapshot of ${this.#database.location}`);
    settlePromise(this.#page(bytes), (error, rows) => {
      if (!this.#isClosed) done(error, error === undefined ? rows : []);
    });
  }

  async #page(bytes: number): Promise<Row[]> {
    if (this.#direct !== undefined) {
      const { scan } = this.#direct;
      try {
        // Most pages need no I/O, and must not keep the event loop to themselves.
        await nextIteration();
        const rows = await scan.next(bytes, PAGE_RECORDS_MAX);
        const last = rows.at(-1);
        if (last !== undefined) this.#from = Buffer.concat([last.key], last.key.length + 1);
        return rows;
      } catch {
        // LevelDB continues after the last row, and decides whether the fault is damage.
        this.#endDirect();
        if (this.#isClosed) return [];
      }
    }
    this.#iterator ??= this.#database.iterator({
      gte: this.#from,
      snapshot: this.#snapshot,
      highWaterMarkBytes: bytes,
      fillCache: false,
    });
    const pairs = await this.#iterator.nextv(PAGE_RECORDS_MAX);
    // At its end, the iterator answers without I/O.
    if (pairs.length === 0) await nextIteration();
    return pairs.map(([key, value]) => ({ key, value }));
  }

  #endDirect(): void {
    if (this.#direct !== undefined) settlePromise(this.#direct.pin.close(), () => {});
    this.#direct = undefined;
  }

  seek(key: Uint8Array): void {
    const former = this.#iterator;
    this.#iterator = undefined;
    this.#from = key;
    this.#endDirect();
    if (former !== undefined) settlePromise(former.close(), () => {});
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#endDirect();
    // Closing aborts a running read. It cannot fail, so nothing waits for it.
    settlePromise(this.#release(), () => {});
  }

  async #release(): Promise<void> {
    await this.#iterator?.close();
    await this.#snapshot.close();
  }
}
