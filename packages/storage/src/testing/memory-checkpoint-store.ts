import type {
  CheckpointChange,
  CheckpointDirectory,
  CheckpointSnapshot,
  CheckpointStore,
  Done,
  FileError,
  Random,
  Scheduler,
} from '@lockstep/model';
import {
  type ByteString,
  copyBytes,
  fromByteString,
  invariant,
  toByteString,
} from '@lockstep/model';

type Records = Map<ByteString, Uint8Array>;

interface Batch {
  readonly changes: readonly { readonly key: ByteString; readonly value: Uint8Array | undefined }[];
}

/** As LevelDB's `write_buffer_size`. */
const LOG_BYTES_MAX = 4 * 1024 * 1024;

/**
 * One checkpoint: its visible records, its durable records and the batches in between. As in
 * LevelDB, a full log file is closed without a sync, and a sync covers only the current one. A
 * power loss can thus lose the end of the closed log while later batches survive.
 */
class MemoryCheckpoint {
  records: Records = new Map();
  durable: Records = new Map();
  /** Batches of the current log that are not part of `durable`. */
  pending: Batch[] = [];
  isOpen = false;
  /** Unsynced batches of the closed log. */
  #closed: Batch[] = [];
  /** Number of `pending` batches that are synced. */
  #synced = 0;
  #logBytes = 0;

  write(batch: Batch, logBytesMax: number): void {
    if (this.#logBytes > logBytesMax) this.#switchLog();
    for (const { key, value } of batch.changes) this.#logBytes += key.length + (value?.length ?? 0);
    applyBatch(this.records, batch);
    this.pending.push(batch);
  }

  /** LevelDB writes the closed log to a table before it closes another one. */
  #switchLog(): void {
    this.#persist(this.#closed.length, this.#synced);
    this.#closed = this.pending;
    this.pending = [];
    this.#logBytes = 0;
  }

  sync(): void {
    this.#synced = this.pending.length;
    if (this.#closed.length === 0) this.#persist(0, this.#synced);
  }

  /** LevelDB writes all logs that it finds to a synced table. */
  open(): void {
    this.#persist(this.#closed.length, this.pending.length);
    this.#logBytes = 0;
    this.isOpen = true;
  }

  /** Power loss: each log loses a suffix of its unsynced batches. */
  crash(random: Random): void {
    const some = (count: number): number => random.u32() % (count + 1);
    const closed = this.#closed.length === 0 ? 0 : some(this.#closed.length);
    this.#persist(closed, this.#synced + some(this.pending.length - this.#synced));
    this.pending = [];
    this.records = new Map(this.durable);
    this.isOpen = false;
  }

  /** Makes the first batches of each log durable and drops the closed log. */
  #persist(closed: number, current: number): void {
    for (const batch of this.#closed.slice(0, closed)) applyBatch(this.durable, batch);
    for (const batch of this.pending.splice(0, current)) applyBatch(this.durable, batch);
    this.#closed = [];
    this.#synced = 0;
  }
}

function applyBatch(records: Records, batch: Batch): void {
  for (const { key, value } of batch.changes) {
    if (value === undefined) records.delete(key);
    else records.set(key, value);
  }
}

/** The disk under in-memory checkpoints. It outlives the directories mounted on it. */
export class MemoryCheckpointDisk {
  readonly checkpoints = new Map<string, MemoryCheckpoint>();
  readonly random: Random;
  readonly scheduler: Scheduler;
  /** Called before each write and directory operation; may crash the disk. */
  before: ((operation: string, name: string) => void) | undefined;
  /** Fails the next write. As with LevelDB, all later writes of that store fail too. */
  failNextWrite: FileError | undefined;
  /** A checkpoint begins a new log file once the current one exceeds this size. */
  logBytesMax = LOG_BYTES_MAX;
  #life = 0;

  constructor(options: { readonly random: Random; readonly scheduler: Scheduler }) {
    this.random = options.random;
    this.scheduler = options.scheduler;
  }

  get life(): number {
    return this.#life;
  }

  /** Returns the CheckpointDirectory for one run of a process. */
  mount(): MemoryCheckpointDirectory {
    return new MemoryCheckpointDirectory(this);
  }

  /** Copies the checkpoints as reads see them onto an empty disk, durably. */
  copyTo(target: MemoryCheckpointDisk): void {
    for (const [name, { records }] of this.checkpoints) {
      const copy = new MemoryCheckpoint();
      copy.records = new Map(records);
      copy.durable = new Map(records);
      target.checkpoints.set(name, copy);
    }
  }

  crash(): void {
    this.#life += 1;
    this.failNextWrite = undefined;
    for (const checkpoint of this.checkpoints.values()) checkpoint.crash(this.random);
  }

  /** Kills only the process, so unsynced batches survive. */
  kill(): void {
    this.#life += 1;
    this.failNextWrite = undefined;
    for (const checkpoint of this.checkpoints.values()) checkpoint.isOpen = false;
  }
}

/**
 * An in-memory CheckpointDirectory. Creating, removing and renaming are atomic and immediately
 * durable. No callback runs after the disk's `crash` or `kill`.
 */
export class MemoryCheckpointDirectory implements CheckpointDirectory {
  readonly #disk: MemoryCheckpointDisk;
  readonly #life: number;

  constructor(disk: MemoryCheckpointDisk) {
    this.#disk = disk;
    this.#life = disk.life;
  }

  open(
    name: string,
    create: boolean,
    done: (error: FileError | undefined, store: CheckpointStore) => void,
  ): void {
    let store: MemoryCheckpointStore | undefined;
    const effect = (): FileError | undefined => {
      const { checkpoints } = this.#disk;
      if (create && checkpoints.has(name))
        return { code: 'EEXIST', message: `checkpoint ${name} exists` };
      if (create) checkpoints.set(name, new MemoryCheckpoint());
      const checkpoint = checkpoints.get(name);
      if (checkpoint === undefined) return missing(name);
      if (checkpoint.isOpen) return { code: 'EBUSY', message: `checkpoint ${name} is open` };
      checkpoint.open();
      store = new MemoryCheckpointStore(this.#disk, checkpoint, name);
      return undefined;
    };
    this.#run('open', name, effect, (error) => done(error, store as MemoryCheckpointStore));
  }

  remove(name: string, done: Done): void {
    const effect = (): FileError | undefined => {
      if (this.#disk.checkpoints.get(name)?.isOpen === true) return open(name);
      this.#disk.checkpoints.delete(name);
      return undefined;
    };
    this.#run('remove', name, effect, done);
  }

  rename(from: string, to: string, done: Done): void {
    const effect = (): FileError | undefined => {
      const checkpoint = this.#disk.checkpoints.get(from);
      if (checkpoint === undefined) return missing(from);
      if (checkpoint.isOpen) return open(from);
      if (this.#disk.checkpoints.has(to))
        return { code: 'EEXIST', message: `checkpoint ${to} exists` };
      this.#disk.checkpoints.delete(from);
      this.#disk.checkpoints.set(to, checkpoint);
      return undefined;
    };
    this.#run('rename', from, effect, done);
  }

  #run(operation: string, name: string, effect: () => FileError | undefined, done: Done): void {
    if (this.#disk.life !== this.#life) return;
    this.#disk.before?.(operation, name);
    if (this.#disk.life !== this.#life) return;
    const error = effect();
    this.#disk.scheduler.post(() => {
      if (this.#disk.life === this.#life) done(error);
    });
  }
}

function missing(name: string): FileError {
  return { code: 'ENOENT', message: `no checkpoint ${name}` };
}

function open(name: string): FileError {
  return { code: 'EBUSY', message: `checkpoint ${name} is open` };
}

export class MemoryCheckpointStore implements CheckpointStore {
  readonly #disk: MemoryCheckpointDisk;
  readonly #checkpoint: MemoryCheckpoint;
  readonly #name: string;
  readonly #life: number;
  #writing = false;
  #latched: FileError | undefined;

  constructor(disk: MemoryCheckpointDisk, checkpoint: MemoryCheckpoint, name: string) {
    this.#disk = disk;
    this.#checkpoint = checkpoint;
    this.#name = name;
    this.#life = disk.life;
  }

  write(changes: Iterable<CheckpointChange>, sync: boolean, done: Done): void {
    if (this.#disk.life !== this.#life) return;
    invariant(this.#checkpoint.isOpen, `write to the closed checkpoint ${this.#name}`);
    invariant(!this.#writing, `a second write to checkpoint ${this.#name} while one is in flight`);
    this.#disk.before?.('write', this.#name);
    if (this.#disk.life !== this.#life) return;
    this.#latched ??= this.#disk.failNextWrite;
    this.#disk.failNextWrite = undefined;
    this.#writing = true;
    const copies = Array.from(changes, ({ key, value }) => ({
      key: toByteString(key),
      value: value === undefined ? undefined : copyBytes(value),
    }));
    // classic-level does not pass an empty batch on to LevelDB, so that syncs nothing either.
    const isWritten = this.#latched === undefined && copies.length > 0;
    if (isWritten) this.#checkpoint.write({ changes: copies }, this.#disk.logBytesMax);
    this.#post(() => {
      this.#writing = false;
      if (sync && isWritten) this.#checkpoint.sync();
      done(this.#latched);
    });
  }

  getMany(
    keys: readonly Uint8Array[],
    done: (error: FileError | undefined, values: (Uint8Array | undefined)[]) => void,
  ): void {
    const { records } = this.#checkpoint;
    const values = keys.map((key) => {
      const value = records.get(toByteString(key));
      return value === undefined ? undefined : copyBytes(value);
    });
    this.#post(() => done(undefined, values));
  }

  snapshot(): CheckpointSnapshot {
    const records = [...this.#checkpoint.records].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
    let at = 0;
    let isClosed = false;
    return {
      next: (bytes, done) => {
        invariant(!isClosed, `read of a closed snapshot of checkpoint ${this.#name}`);
        const page: { key: Uint8Array; value: Uint8Array }[] = [];
        for (let left = bytes; at < records.length && (left > 0 || page.length === 0); at++) {
          const [key, value] = records[at]!;
          page.push({ key: fromByteString(key), value: copyBytes(value) });
          left -= key.length + value.length;
        }
        this.#post(() => {
          if (!isClosed) done(undefined, page);
        });
      },
      seek: (key) => {
        const from = toByteString(key);
        const found = records.findIndex(([each]) => each >= from);
        at = found === -1 ? records.length : found;
      },
      close: () => {
        isClosed = true;
      },
    };
  }

  close(done: Done): void {
    this.#post(() => {
      this.#checkpoint.isOpen = false;
      done(undefined);
    });
  }

  #post(callback: () => void): void {
    this.#disk.scheduler.post(() => {
      if (this.#disk.life === this.#life) callback();
    });
  }
}
