import type { Done, FileError, FileHandle } from '@lockstep/model';
import { invariant, probe } from '@lockstep/model';
import { runSteps } from '../steps.ts';
import type { ChangePosition } from './log-view.ts';
import { type LogRecord, RecordEncoder } from './record-format.ts';
import { recordStart } from './sector-marks.ts';
import type { SegmentFiles } from './segment-files.ts';
import { type ChainEnd, encodeHeader, HEADER_BYTES, type SegmentHeader } from './segment-header.ts';
import { SPARE_NAME, type Spare } from './spare-segment.ts';

interface OpenSegment {
  readonly segment: number;
  readonly file: FileHandle;
  readonly sizeBytes: number;
  /** Offset after the last durable record. */
  offset: number;
  crc: number;
}

/** Marks and padding depend on where a record begins; it may grow by this much when moved. */
const PLACEMENT_BYTES_MAX = 64;

/** The segment size needed for a record that had this length at another offset. */
export function segmentBytesFor(recordBytes: number): number {
  return Math.ceil((HEADER_BYTES + recordBytes + PLACEMENT_BYTES_MAX) / 4096) * 4096;
}

/** Appends to the last segment, one synced record at a time. */
export class SegmentWriter {
  readonly #files: SegmentFiles;
  readonly #encoder = new RecordEncoder();
  #open: OpenSegment | undefined;
  #encoded: { bytes: Uint8Array; crc: number } | undefined;
  /** Number of the open segment while its file still has the spare's name. */
  #unnamed: number | undefined;

  constructor(files: SegmentFiles, open: OpenSegment | undefined) {
    this.#files = files;
    this.#open = open;
  }

  get end(): ChainEnd {
    const open = this.#open;
    if (open === undefined) return { segment: 0, offset: 0, crc: 0 };
    return { segment: open.segment, offset: open.offset, crc: open.crc };
  }

  /** Encodes the record. Returns 0 if it fits the open segment, otherwise its length. */
  prepare(record: LogRecord): number {
    const open = this.#open;
    invariant(open !== undefined, 'a record is written before the log has a segment');
    const offset = recordStart(open.offset);
    const position = { segment: open.segment, offset, previousCrc: open.crc };
    this.#encoded = this.#encoder.encode(record, position);
    const { length } = this.#encoded.bytes;
    return offset + length <= open.sizeBytes ? 0 : length;
  }

  commit(done: (error: FileError | undefined, position: ChangePosition) => void): void {
    const open = this.#open!;
    const { bytes, crc } = this.#encoded!;
    const offset = recordStart(open.offset);
    const { length } = bytes;
    invariant(
      offset >= HEADER_BYTES && offset + length <= open.sizeBytes,
      () => `record of ${length} bytes at ${offset} is outside segment ${open.segment}`,
    );
    const position = { segment: open.segment, offset, length, previousCrc: open.crc };
    const written = (error: FileError | undefined): void => {
      if (error === undefined) {
        open.offset = offset + length;
        open.crc = crc;
      }
      done(error, position);
    };
    const segment = this.#unnamed;
    this.#unnamed = undefined;
    const next = segment === undefined ? written : this.#publishing(segment, written);
    this.#files.fileSystem.writeDurably(open.file, [bytes], offset, next);
  }

  /** Returns a callback that gives the open segment its name after a successful write. */
  #publishing(segment: number, done: Done): Done {
    return (error) => {
      if (error !== undefined) done(error);
      else this.#files.publish(SPARE_NAME, segment, done);
    };
  }

  /** Syncs the spare's header before the rename, so that a named segment always has one. */
  begin(spare: Spare, header: SegmentHeader, done: Done): void {
    const former = this.#open;
    const { fileSystem } = this.#files;
    runSteps(
      [
        (next) => this.#writeHeader(spare, header, next),
        (next) => this.#files.publish(SPARE_NAME, header.segment, next),
        (next) => {
          probe('log segment begun');
          if (former === undefined) next(undefined);
          else fileSystem.close(former.file, next);
        },
      ],
      done,
    );
  }

  /**
   * Begins a segment after damage. It is renamed only once its first record is durable, so that a
   * crash before then leaves the log and its salvageable records as they were.
   */
  beginUnnamed(spare: Spare, header: SegmentHeader, done: Done): void {
    this.#unnamed = header.segment;
    this.#writeHeader(spare, header, done);
  }

  #writeHeader(spare: Spare, header: SegmentHeader, done: Done): void {
    const { bytes, crc } = encodeHeader(header);
    const { file, sizeBytes } = spare;
    const { fileSystem } = this.#files;
    const write = (next: Done) => fileSystem.write(file, [bytes], 0, next);
    runSteps([write, (next) => fileSystem.sync(file, next)], (error) => {
      if (error === undefined) {
        this.#open = { segment: header.segment, file, sizeBytes, offset: HEADER_BYTES, crc };
      }
      done(error);
    });
  }

  close(done: Done): void {
    if (this.#open === undefined) done(undefined);
    else this.#files.fileSystem.close(this.#open.file, done);
  }
}
