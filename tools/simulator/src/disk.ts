import { type FileError, probe } from '@lockstep/model';
import { type FileOperation, MemoryCheckpointDisk, MemoryDisk } from '@lockstep/storage';
import type { Stream } from './seed.ts';
import { beginLife, type Life, type World } from './world.ts';

const STALL_MS_MAX = 4000;
const SEGMENT_HEADER_BYTES = 4096;
const RECORD_TRAILER = 'LpTsrEnd';
const LAST_RECORDS_BYTES = 512;

export interface DiskSpeed {
  /** Mean duration of a sync. Other file operations take a twentieth of it. */
  meanUs: number;
  /** Until this time, operations occasionally stall for seconds. */
  slowUntilUs: number;
  /** Operations do not complete before this time. */
  stuckUntilUs: number;
}

export interface DiskEvents {
  /** The power fails in the middle of a disk call. */
  crash(): void;
}

/**
 * One machine's disk: log, identity files and checkpoints. It survives process restarts. A power
 * loss can be armed for any disk call.
 */
export class SimDisk {
  readonly files: MemoryDisk;
  readonly checkpoints: MemoryCheckpointDisk;
  readonly speed: DiskSpeed;
  readonly #world: World;
  readonly #stream: Stream;
  readonly #flipped = new Set<string>();
  #life: Life;
  #callsLeft = Number.POSITIVE_INFINITY;
  /** Until this time, reads of the log may return wrong bytes. */
  #misreadUntilUs = 0;
  /** The old file contents that stale reads return. Undefined for misdirected reads. */
  #former: Map<string, Uint8Array> | undefined;
  /** Wrong reads of the current process. `wrongReads` counts those of all processes. */
  misreads = 0;
  wrongReads = 0;
  /** Calls for the copies of the term take no time, and the power does not fail during them. */
  hasInstantCopies = false;
  /** The current call, if it is one of those. */
  #instant: FileOperation | undefined;

  constructor(world: World, node: number, speed: DiskSpeed, events: DiskEvents) {
    this.#world = world;
    this.#stream = world.stream(`disk:${node}`);
    this.speed = speed;
    this.#life = beginLife(node);
    const random = world.stream(`crash:${node}`);
    // Only calls without a delay are posted.
    const scheduler = { post: (callback: () => void) => callback() };
    // Completions go to the running process. The disk itself drops those of dead processes.
    const clock = {
      setTimer: (delayMs: number, callback: () => void) => {
        const event = world.after(delayMs * 1000, this.#life, 'disk', callback);
        return {
          cancel: () => {
            event.run = undefined;
          },
        };
      },
    };
    this.files = new MemoryDisk({ random, scheduler, clock });
    this.checkpoints = new MemoryCheckpointDisk({
      random,
      scheduler: {
        post: (callback) => {
          world.after(this.#delayMs('image') * 1000, this.#life, 'image', callback);
        },
      },
    });
    this.files.delayMs = (operation) => (this.#instant ? 0 : this.#delayMs(operation.kind));
    const count = () => {
      this.#callsLeft -= 1;
      if (this.#callsLeft > 0) return;
      this.#callsLeft = Number.POSITIVE_INFINITY;
      events.crash();
    };
    this.files.before = (operation) => {
      // The sync of their directory follows the last rename.
      const isForCopy = operation.path.startsWith('term-') || this.#instant?.kind === 'rename';
      this.#instant = this.hasInstantCopies && isForCopy ? operation : undefined;
      if (this.#instant === undefined) count();
    };
    this.files.reading = (path, offset, bytes) => this.#reading(path, offset, bytes);
    this.checkpoints.before = count;
  }

  serve(life: Life): void {
    this.misreads = 0;
    this.#life = life;
  }

  /** Arms a power loss for the `calls`-th disk call from now. */
  arm(calls: number): void {
    this.#callsLeft = calls;
  }

  heal(): void {
    this.#callsLeft = Number.POSITIVE_INFINITY;
    this.speed.slowUntilUs = 0;
    this.speed.stuckUntilUs = 0;
    this.#misreadUntilUs = 0;
    this.files.capacityBytes = Number.POSITIVE_INFINITY;
  }

  powerLoss(): void {
    this.#misreadUntilUs = 0;
    this.files.crash();
    this.checkpoints.crash();
  }

  /** The process dies, but the machine keeps unsynced writes. */
  kill(): void {
    this.#misreadUntilUs = 0;
    this.files.kill();
    this.checkpoints.kill();
  }

  /** The next call of that kind fails. A failed sync loses the dirty pages. */
  failNext(kind: 'sync' | 'write' | 'read'): void {
    const error: FileError = { code: 'EIO', message: 'simulated input/output error' };
    this.files.failNext(kind, error);
    if (kind === 'write' && this.#stream.chance(0.3)) this.checkpoints.failNextWrite = error;
  }

  /**
   * Makes log reads return bytes from another offset, or stale bytes, until `untilUs`. The fault
   * ends with the process, because recovery has to trust what it reads.
   */
  misread(isStale: boolean, untilUs: number): void {
    this.#misreadUntilUs = untilUs;
    this.#former = undefined;
    if (!isStale) return;
    this.#former = new Map();
    for (const path of this.logFiles()) {
      const inode = this.files.names.file(path)!;
      this.#former.set(path, inode.read(0, inode.size));
    }
  }

  #reading(path: string, offset: number, bytes: Uint8Array): Uint8Array {
    const { nowUs } = this.#world;
    if (nowUs >= this.#misreadUntilUs || !path.endsWith('.wal')) return bytes;
    if (!this.#stream.chance(0.5)) return bytes;
    const former = this.#former?.get(path);
    const inode = this.files.names.file(path);
    const other =
      this.#former === undefined
        ? inode?.read(this.#stream.below(Math.max(1, inode.size)), bytes.length)
        : former?.slice(offset, offset + bytes.length);
    if (other === undefined || Buffer.compare(other, bytes) === 0) return bytes;
    this.misreads += 1;
    this.wrongReads += 1;
    return other;
  }

  /** The disk is full after `bytes` more. Infinity removes the limit. */
  limit(bytes: number): void {
    this.files.capacityBytes = this.files.usedBytes() + bytes;
  }

  get isFull(): boolean {
    return this.files.capacityBytes !== Number.POSITIVE_INFINITY;
  }

  /** Flips one bit in the log or in a checkpoint. Returns false if it has damaged nothing. */
  rot(medium: 'log' | 'checkpoint', mayLoseEnd: () => boolean): boolean {
    if (medium === 'checkpoint') return this.#rotCheckpoint();
    // Half of the damage hits the newest bytes, which a quorum may depend on.
    return this.#rotLog(this.#stream.chance(0.5), mayLoseEnd);
  }

  /** Flips one bit near the end of the log. */
  rotEnd(mayLoseEnd: () => boolean): boolean {
    return this.#rotLog(true, mayLoseEnd);
  }

  logFiles(): string[] {
    const names = this.files.names.list('wal').filter((name) => name.endsWith('.wal'));
    return names.map((name) => `wal/${name}`);
  }

  #rotLog(isLast: boolean, mayLoseEnd: () => boolean): boolean {
    const paths = this.logFiles();
    if (paths.length === 0) return false;
    const path = isLast ? paths.sort().at(-1)! : this.#stream.pick(paths);
    const inode = this.files.names.file(path)!;
    if (inode.size === 0) return false;
    const bytes = inode.read(0, inode.size);
    const written = bytes.findLastIndex((byte) => byte !== 0) + 1;
    const at = isLast ? written - 1 - this.#stream.below(200) : this.#stream.below(inode.size);
    const isEnd = path === paths.sort().at(-1) && hitsEnd(bytes.subarray(0, written), at);
    if (isEnd && !mayLoseEnd()) return false;
    const bit = [path, Math.max(0, at), this.#stream.below(8)] as const;
    // A second flip would repair the log.
    if (this.#flipped.has(bit.join())) probe('rotten bit drawn again');
    else this.files.flipBit(...bit);
    this.#flipped.add(bit.join());
    return true;
  }

  #rotCheckpoint(): boolean {
    const checkpoints = [...this.checkpoints.checkpoints.values()].filter(
      ({ durable }) => durable.size > 0,
    );
    if (checkpoints.length === 0) return false;
    const { durable, records } = this.#stream.pick(checkpoints);
    const key = this.#stream.pick([...durable.keys()].sort());
    const value = Uint8Array.from(durable.get(key)!);
    if (value.length === 0) return false;
    const at = this.#stream.below(value.length);
    value[at] = value[at]! ^ (1 << this.#stream.below(8));
    durable.set(key, value);
    records.set(key, value);
    return true;
  }

  #delayMs(kind: string): number {
    const { speed } = this;
    const stream = this.#stream;
    const heavy = kind === 'sync' || kind === 'image' || kind === 'syncDirectory';
    const mean = heavy ? speed.meanUs : speed.meanUs / 20;
    let us = 5 + stream.exponential(mean) + Math.max(0, speed.stuckUntilUs - this.#world.nowUs);
    if (this.#world.nowUs < speed.slowUntilUs && stream.chance(heavy ? 0.2 : 0.01)) {
      us += stream.between(10_000, STALL_MS_MAX * 1000);
    }
    return us / 1000;
  }
}

/**
 * Whether damage at this offset of the newest segment can hide where the log ended. That is so for
 * the header, and for the last record with entries, which a few small records may follow.
 */
function hitsEnd(written: Uint8Array, at: number): boolean {
  if (at < SEGMENT_HEADER_BYTES) return true;
  const beforeLastRecords = Buffer.from(written.subarray(at, -LAST_RECORDS_BYTES));
  return at < written.length && !beforeLastRecords.includes(RECORD_TRAILER);
}
