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
  probe,
  type Term,
  type Timer,
  toByteString,
  UnknownFormatError,
} from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { CheckpointSink, PostponedRows } from '@lockstep/state-machine';
import { CheckpointChanges } from './checkpoint-changes.ts';
import { readConfiguration, writeConfiguration } from './configuration-format.ts';

/** Every batch stores the log position, so it changes atomically with the state. */
export interface CheckpointPosition {
  readonly index: Index;
  readonly term: Term;
  readonly configuration: Configuration;
}

/** Sorts before all state machine keys, which begin with a 16-bit table number. */
export const POSITION_KEY: Uint8Array = Uint8Array.of(0);
const POSITION_FORMAT = 1;

export function encodePosition({ index, term, configuration }: CheckpointPosition): Uint8Array {
  const writer = new BinaryWriter();
  writer.u8(POSITION_FORMAT).varint(index).varint(term);
  writeConfiguration(writer, configuration);
  // Reserves room for a checksum, because the state hash does not cover this row.
  const bytes = Buffer.from(writer.u32(0).take());
  bytes.writeUInt32LE(crc32(bytes.subarray(0, -4)), bytes.length - 4);
  return bytes;
}

/**
 * Throws BinaryFormatError if malformed, UnknownFormatError for a newer format. Newer formats must
 * also end with the checksum, or they could not be told from a corrupt first byte.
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
  // A row without a checksum is from level 1, and lists only voters. Any other list may be a
  // checksum misread after a corrupt count.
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
  /** A batch that keeps growing waits up to this many times `flushMs`. Default: 5. */
  readonly intervalsMax?: number | undefined;
  /** Growth in one interval that makes a batch wait. Default: any. */
  readonly growthBytes?: number | undefined;
  /** Entries that only renew leases wait this long for a batch. Default: like other entries. */
  readonly renewalsMs?: number | undefined;
  /** A larger backlog stops proposals and apply, so its renewals do not wait. */
  readonly backlogBytesMax?: number;
  readonly flushBytes: number;
  /** A durable position is reported after this time, or after `syncBytes`. */
  readonly syncMs: number;
  readonly syncBytes: number;
  /** Called when a batch that will be reported as durable is cut at the current state. */
  syncing?(): void;
  /** Called after each batch, with the position if it is due to be reported as durable. */
  written(durable: CheckpointPosition | undefined): void;
  failed(error: FileError): void;
}

/**
 * A batch that grew in one interval waits for another, up to a limit. Its syncs compete with the
 * log's, and a longer batch replaces more of its own rows.
 */
const INTERVALS_MAX = 5;
/** A larger batch does not wait: the process keeps the native memory that writing it takes. */
const WAITING_BYTES_MAX = 512 * 1024;

/**
 * Writes the checkpoint in the background. Changes are gathered into one batch every 100
 * ms (up to 500 under load) or 4 MiB, cut only at the end of an entry. Every batch is synced,
 * because a power loss may drop an unsynced batch and keep later ones. Every few seconds a position
 * is reported as durable, which lets the log be compacted up to it.
 *
 * An idle cluster only renews leases. The log has those entries, so they wait much longer.
 */
export class CheckpointWriter implements CheckpointSink {
  readonly #options: CheckpointWriterOptions;
  #store: CheckpointStore;
  #gathered = new CheckpointChanges();
  #writing = new CheckpointChanges();
  #postponed: PostponedRows | undefined;
  #busy = false;
  #midEntry = false;
  #position: CheckpointPosition | undefined;
  #positionWritten: CheckpointPosition | undefined;
  #reportDueMs: number;
  #bytesUnreported = 0;
  #timer: Timer | undefined;
  /** Set while renewals wait for a batch. */
  #renewalsTimer: Timer | undefined;
  /** Flush intervals for which the gathered batch has waited. */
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

  /** Bytes that the checkpoint does not hold yet. */
  get backlogBytes(): number {
    return this.#gatheredBytes + this.#writing.bytes;
  }

  get #gatheredBytes(): number {
    return this.#gathered.bytes + (this.#postponed?.bytes ?? 0);
  }

  set(prefix: ByteString, key: ByteString, value: Uint8Array | undefined): void {
    this.#gathered.set(prefix, key, value);
  }

  postpone(rows: PostponedRows): void {
    this.#postponed = rows;
  }

  /** A history row's value in an unwritten batch. Null if no such batch has the row. */
  unflushed(key: ByteString): Uint8Array | undefined | null {
    const newest = this.#gathered.get(key);
    return newest === null ? this.#writing.get(key) : newest;
  }

  entryBegun(): void {
    invariant(!this.#midEntry, 'an entry begins inside another');
    this.#midEntry = true;
  }

  /** A batch may be cut here, between entries. */
  entryDone(position: CheckpointPosition, onlyRenews = false): void {
    invariant(
      position.index >= (this.#position?.index ?? 0),
      'the checkpoint goes back in the log',
    );
    this.#midEntry = false;
    this.#position = position;
    if (this.#gatheredBytes >= this.#options.flushBytes) this.#flush();
    else if (onlyRenews) this.#awaitMoreRenewals();
    else this.#arm();
  }

  #awaitMoreRenewals(): void {
    const { clock, renewalsMs, backlogBytesMax = Infinity } = this.#options;
    const mayWait = !this.#closed && this.backlogBytes <= backlogBytesMax;
    // The log is preallocated, so it is a batch that finds a full disk in an idle cluster.
    if (!mayWait || !renewalsMs || this.#store.isShortOfSpace) this.#arm();
    else this.#renewalsTimer ??= clock.setTimer(renewalsMs, () => this.hurry());
  }

  /** Ends the wait of renewals, for a caller that needs the checkpoint to catch up. */
  hurry(): void {
    if (this.#renewalsTimer === undefined) return;
    this.#endRenewalsWait();
    this.#arm();
  }

  #endRenewalsWait(): void {
    this.#renewalsTimer?.cancel();
    this.#renewalsTimer = undefined;
  }

  /** Position of the checkpoint on disk. Undefined before the first batch. */
  get positionWritten(): CheckpointPosition | undefined {
    return this.#positionWritten;
  }

  /** Continues from a store that was loaded or received at `position`. */
  restart(position: CheckpointPosition): void {
    this.#position = position;
    this.#positionWritten = position;
  }

  /**
   * Stops writing because another checkpoint replaces this one, and passes the store to `done` once
   * it is idle. A pending `drain` completes too: the other checkpoint has its data.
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

  /** Writes a batch without waiting, and reports it as durable. */
  syncSoon(): void {
    this.#reportWanted = true;
    this.#flush();
  }

  /** Stops writing. A pending `drain` completes without its data being written. */
  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#endRenewalsWait();
    const idle = this.#idle;
    this.#idle = undefined;
    if (idle === undefined) return;
    probe('stopped while the checkpoint was drained');
    idle();
  }

  #arm(): void {
    if (this.#timer === undefined && !this.#busy && !this.#closed) this.#startInterval();
  }

  #startInterval(): void {
    const bytes = this.#gatheredBytes;
    this.#timer = this.#options.clock.setTimer(this.#options.flushMs, () => {
      this.#timer = undefined;
      const { intervalsMax = INTERVALS_MAX, growthBytes = 1 } = this.#options;
      const isBusy = this.#gatheredBytes - bytes >= growthBytes;
      const mayWait = ++this.#intervals < intervalsMax && this.#gatheredBytes < WAITING_BYTES_MAX;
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
    this.#postponed?.write();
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
    this.#endRenewalsWait();
    invariant(this.#writing.isEmpty, 'two batches of the checkpoint are written at once');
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
    if (this.#idle !== undefined || this.#gatheredBytes >= this.#options.flushBytes) this.#flush();
    else if (this.#gatheredBytes > 0 || this.#bytesUnreported > 0) this.#arm();
  }

  #finish(): void {
    const idle = this.#idle;
    if (this.#bytesUnreported > 0 && idle === undefined) this.#arm();
    this.#idle = undefined;
    idle?.();
  }
}
