import { crc32 } from 'node:zlib';
import {
  BinaryFormatError,
  BinaryReader,
  BinaryWriter,
  type ByteString,
  type CheckpointStore,
  type Clock,
  type FileError,
  type Index,
  invariant,
  mark,
  type Term,
  type Timer,
  toByteString,
  UnknownFormatError,
} from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { ImageSink } from '@lockstep/state-machine';
import { CheckpointChanges } from './checkpoint-changes.ts';
import { readConfiguration, writeConfiguration } from './configuration-format.ts';

/** Where the image stands; in every batch, so that state and position move together. */
export interface CheckpointPosition {
  readonly index: Index;
  readonly term: Term;
  readonly configuration: Configuration;
}

/**
 * Key of the replica's own row: one zero byte, shorter than any key of the state machine (whose
 * keys begin with a 16-bit table number), so that it also comes first.
 */
export const POSITION_KEY: Uint8Array = Uint8Array.of(0);
const POSITION_FORMAT = 1;

export function encodePosition({ index, term, configuration }: CheckpointPosition): Uint8Array {
  const writer = new BinaryWriter();
  writer.u8(POSITION_FORMAT).varint(index).varint(term);
  writeConfiguration(writer, configuration);
  // Place of the checksum: the state hash does not speak of this row.
  const bytes = Buffer.from(writer.u32(0).take());
  bytes.writeUInt32LE(crc32(bytes.subarray(0, -4)), bytes.length - 4);
  return bytes;
}

/**
 * Throws BinaryFormatError when malformed, UnknownFormatError for a later format. Each of those
 * must end with the checksum, too: nothing else tells it from a first byte that has rotted.
 */
export function decodePosition(bytes: Uint8Array): CheckpointPosition {
  const reader = new BinaryReader(bytes);
  const format = reader.u8();
  if (format !== POSITION_FORMAT) {
    verifyChecksum(bytes);
    throw new UnknownFormatError(`checkpoint position format ${format} is unknown`);
  }
  const [index, term] = [reader.varint(), reader.varint()];
  const configuration = readConfiguration(reader);
  // Release 0.1.0 wrote none, and had voters only. A damaged count can make a list of the checksum.
  const { votersOutgoing, learners, learnersNext } = configuration;
  const hasVotersOnly = votersOutgoing.length + learners.length + learnersNext.length === 0;
  if (reader.remaining > 0 || !hasVotersOnly) verifyChecksum(bytes);
  return { index, term, configuration };
}

function verifyChecksum(bytes: Uint8Array): void {
  if (new BinaryReader(bytes.subarray(-4)).u32() !== crc32(bytes.subarray(0, -4))) {
    throw new BinaryFormatError('the checkpoint position fails its checksum');
  }
}

export interface CheckpointWriterOptions {
  readonly clock: Clock;
  readonly flushMs: number;
  /** Under load a batch waits up to so many times `flushMs`. Left out: 5. */
  readonly intervalsMax?: number | undefined;
  readonly flushBytes: number;
  /** A durable position is reported after this time, or after `syncBytes`. */
  readonly syncMs: number;
  readonly syncBytes: number;
  /** A batch that will be reported as durable is cut: it ends with the state as it is now. */
  syncing?(): void;
  /** A batch ended: there is room again, and perhaps a durable position. */
  written(durable: CheckpointPosition | undefined): void;
  failed(error: FileError): void;
}

/**
 * A batch that grew by this much in one interval waits for another, up to a limit. Under load, the
 * syncs compete with the log's, and a longer batch replaces more of its own rows.
 */
const BUSY_BYTES = 8 * 1024;
const INTERVALS_MAX = 5;
/** A larger batch does not wait: the process keeps the native memory that writing it takes. */
const WAITING_BYTES_MAX = 512 * 1024;

/**
 * Writes the state image behind apply: changes are coalesced per key and written as one batch every
 * 100 ms (up to 500 under load) or 4 MiB, cut only at the end of an entry. Every batch is synced
 * before the next is written, because a power loss may drop an unsynced batch and keep later ones.
 * Every few seconds a position is reported as durable; then log entries up to it may go.
 */
export class CheckpointWriter implements ImageSink {
  readonly #options: CheckpointWriterOptions;
  #store: CheckpointStore;
  #gathered = new CheckpointChanges();
  #writing = new CheckpointChanges();
  #busy = false;
  #midEntry = false;
  #position: CheckpointPosition | undefined;
  #positionWritten: CheckpointPosition | undefined;
  #reportDueMs: number;
  #bytesUnreported = 0;
  #timer: Timer | undefined;
  /** How many the gathered batch has waited for. */
  #intervals = 0;
  #idle: (() => void) | undefined;
  #reportWanted = false;
  #closed = false;
  #retired: ((store: CheckpointStore) => void) | undefined;

  constructor(store: CheckpointStore, options: CheckpointWriterOptions) {
    this.#store = store;
    this.#options = options;
    this.#reportDueMs = options.clock.monotonicMs() + options.syncMs;
  }

  get store(): CheckpointStore {
    return this.#store;
  }

  /** Bytes that the image does not hold yet. */
  get backlogBytes(): number {
    return this.#gathered.bytes + this.#writing.bytes;
  }

  set(prefix: ByteString, key: ByteString, value: Uint8Array | undefined): void {
    this.#gathered.set(prefix, key, value);
  }

  /** What a batch not yet written says of a row of history; null when none mentions it. */
  unflushed(key: ByteString): Uint8Array | undefined | null {
    const newest = this.#gathered.get(key);
    return newest === null ? this.#writing.get(key) : newest;
  }

  entryBegun(): void {
    this.#midEntry = true;
  }

  /** The entry is applied: everything set so far may be cut here. */
  entryDone(position: CheckpointPosition): void {
    this.#midEntry = false;
    this.#position = position;
    if (this.#gathered.bytes >= this.#options.flushBytes) this.#flush();
    else this.#arm();
  }

  /** Where the image on disk stands; undefined before the first batch. */
  get positionWritten(): CheckpointPosition | undefined {
    return this.#positionWritten;
  }

  /** The store was filled by others (loaded, or a snapshot) and stands at `position`. */
  restart(position: CheckpointPosition): void {
    this.#position = position;
    this.#positionWritten = position;
  }

  /**
   * Another image took over: nothing more is written; the store is given up when it is idle. Who
   * waits for a drain goes on as well: what it wanted on disk is in the other image.
   */
  retire(done: (store: CheckpointStore) => void): void {
    const idle = this.#idle;
    this.#idle = undefined;
    this.close();
    const retired = (store: CheckpointStore) => {
      done(store);
      idle?.();
    };
    if (this.#busy) this.#retired = retired;
    else retired(this.#store);
  }

  /** Writes and syncs everything, then calls back; for snapshots and the orderly stop. */
  drain(done: () => void): void {
    invariant(this.#idle === undefined, 'the checkpoint writer drains once at a time');
    this.#idle = done;
    this.#reportWanted = true;
    this.#flush();
  }

  /** Nothing more is written. Whoever waits for a drain goes on without it: the member stops. */
  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    const idle = this.#idle;
    this.#idle = undefined;
    if (idle === undefined) return;
    mark('stopped while the image was drained');
    idle();
  }

  #arm(): void {
    if (this.#timer !== undefined || this.#busy || this.#closed) return;
    const { bytes } = this.#gathered;
    this.#timer = this.#options.clock.setTimer(this.#options.flushMs, () => {
      this.#timer = undefined;
      const isBusy = this.#gathered.bytes - bytes >= BUSY_BYTES;
      const { intervalsMax = INTERVALS_MAX } = this.#options;
      const mayWait = ++this.#intervals < intervalsMax && this.#gathered.bytes < WAITING_BYTES_MAX;
      if (isBusy && mayWait) this.#arm();
      else this.#flush();
    });
  }

  #flush(): void {
    if (this.#busy || this.#closed) return;
    if (this.#midEntry) {
      this.#arm();
      return;
    }
    const { clock, syncBytes } = this.#options;
    const position = this.#position;
    const changed = !this.#gathered.isEmpty || position !== this.#positionWritten;
    const due = clock.monotonicMs() >= this.#reportDueMs || this.#bytesUnreported >= syncBytes;
    const report = this.#reportWanted || (due && (changed || this.#bytesUnreported > 0));
    if (position === undefined || !(changed || report)) {
      this.#intervals = 0;
      this.#finish();
      return;
    }
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#writing = this.#gathered;
    this.#gathered = new CheckpointChanges();
    this.#intervals = 0;
    this.#busy = true;
    this.#reportWanted = false;
    if (report) this.#options.syncing?.();
    this.#writing.set('', toByteString(POSITION_KEY), encodePosition(position));
    this.#store.write(this.#writing, true, (error) => {
      this.#written(error, position, report);
    });
  }

  #written(error: FileError | undefined, position: CheckpointPosition, report: boolean): void {
    if (this.#closed) {
      this.#retired?.(this.#store);
      return;
    }
    if (error !== undefined) {
      this.#options.failed(error);
      return;
    }
    this.#busy = false;
    this.#bytesUnreported = report ? 0 : this.#bytesUnreported + this.#writing.bytes + 1;
    if (report) this.#reportDueMs = this.#options.clock.monotonicMs() + this.#options.syncMs;
    this.#writing = new CheckpointChanges();
    this.#positionWritten = position;
    this.#options.written(report ? position : undefined);
    if (this.#idle !== undefined || this.#gathered.bytes >= this.#options.flushBytes) this.#flush();
    else if (!this.#gathered.isEmpty || this.#bytesUnreported > 0) this.#arm();
  }

  #finish(): void {
    const idle = this.#idle;
    if (this.#bytesUnreported > 0 && idle === undefined) this.#arm();
    this.#idle = undefined;
    idle?.();
  }
}
