import type { Clock, FileError, FileHandle, Timer } from '@lockstep/model';
import { probe } from '@lockstep/model';
import type { SegmentFiles } from './segment-files.ts';

export const SPARE_NAME = 'spare';

export interface SpareSegmentOptions {
  /**
   * Size of the first spare. Each next one is four times as large, up to `sizeBytesMax`, so that a
   * new member writes little and a busy one seldom changes segments.
   */
  readonly firstBytes: number;
  readonly sizeBytesMax: number;
  readonly clock: Pick<Clock, 'setTimer'>;
  readonly retryMs: number;
  /** Any error but ENOSPC. */
  readonly failed: (error: FileError) => void;
  readonly space: (outOfSpace: boolean) => void;
}

export interface Spare {
  readonly file: FileHandle;
  readonly sizeBytes: number;
}

/** Smallest size at which an unfinished spare is given to a waiting writer. */
const PART_BYTES = 4 * 1024 * 1024;

/**
 * Preallocates the next segment. A full disk is thus met here, where it can be retried while the
 * member still commits into the current segment. If the log needs the spare before it is finished,
 * it gets the part that exists, so that clients do not wait for the rest.
 */
export class SpareSegment {
  readonly #files: SegmentFiles;
  readonly #options: SpareSegmentOptions;
  #spare: Spare | undefined;
  #sizeUsual: number;
  /** The size that the waiting writer needs. */
  #bytesMin = 0;
  #isPreparing = false;
  #isClosed = false;
  #retry: Timer | undefined;
  #waiting: ((spare: Spare) => void) | undefined;
  #idle: (() => void) | undefined;
  outOfSpace = false;

  constructor(files: SegmentFiles, options: SpareSegmentOptions) {
    this.#files = files;
    this.#options = options;
    this.#sizeUsual = Math.min(options.firstBytes, options.sizeBytesMax);
  }

  prepare(): void {
    if (this.#isPreparing || this.#isClosed || this.#spare !== undefined) return;
    this.#retry?.cancel();
    this.#retry = undefined;
    this.#isPreparing = true;
    const prepared: Parameters<SegmentFiles['create']>[3] = (error, file, sizeBytes) => {
      if (error !== undefined) return this.#failed(error, file);
      this.#isPreparing = false;
      this.#setOutOfSpace(false);
      this.#spare = { file: file!, sizeBytes };
      this.#settle();
    };
    const isEnough = (bytes: number): boolean =>
      this.#waiting !== undefined && bytes >= Math.max(this.#bytesMin, PART_BYTES);
    const sizeBytes = Math.max(this.#sizeUsual, this.#bytesMin);
    this.#files.create(SPARE_NAME, new Uint8Array(0), sizeBytes, prepared, isEnough);
  }

  /** Supplies a spare of at least `bytesMin`, at once or when it is ready. One caller at a time. */
  take(bytesMin: number, done: (spare: Spare) => void): void {
    this.#bytesMin = bytesMin;
    this.#waiting = done;
    this.#settle();
  }

  #settle(): void {
    if (this.#isPreparing) return;
    if (this.#isClosed) {
      this.#release();
      return;
    }
    const spare = this.#spare;
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    if (spare === undefined) {
      if (this.#retry === undefined) this.prepare();
      return;
    }
    this.#spare = undefined;
    if (spare.sizeBytes >= this.#bytesMin) {
      this.#waiting = undefined;
      this.#bytesMin = 0;
      if (spare.sizeBytes >= this.#sizeUsual) {
        this.#sizeUsual = Math.min(this.#sizeUsual * 4, this.#options.sizeBytesMax);
      } else probe('log segment taken before it was whole');
      waiting(spare);
    } else this.#discard(spare.file, () => this.#settle());
  }

  #failed(error: FileError, file: FileHandle | undefined): void {
    if (error.code !== 'ENOSPC') {
      this.#isPreparing = false;
      this.#options.failed(error);
      if (this.#isClosed) this.#release();
      return;
    }
    // Free the partial file at once, since the operator may need the space for repairs.
    this.#discard(file, () => {
      this.#isPreparing = false;
      if (this.#isClosed) return this.#release();
      this.#setOutOfSpace(true);
      this.#retry = this.#options.clock.setTimer(this.#options.retryMs, () => this.prepare());
    });
  }

  #discard(file: FileHandle | undefined, done: () => void): void {
    const finish = (error: FileError | undefined): void => {
      if (error !== undefined) this.#options.failed(error);
      else done();
    };
    const unlink = (): void => this.#files.remove([SPARE_NAME], finish);
    if (file === undefined) unlink();
    else {
      this.#files.fileSystem.close(file, (error) => {
        if (error !== undefined) finish(error);
        else unlink();
      });
    }
  }

  #setOutOfSpace(outOfSpace: boolean): void {
    if (this.outOfSpace === outOfSpace) return;
    if (outOfSpace) probe('no room for the next log segment');
    else probe('room for the next log segment again');
    this.outOfSpace = outOfSpace;
    this.#options.space(outOfSpace);
  }

  /** Stops; the file of a finished spare is closed and stays for the next open to remove. */
  close(done: () => void): void {
    this.#isClosed = true;
    this.#idle = done;
    this.#retry?.cancel();
    if (!this.#isPreparing) this.#release();
  }

  #release(): void {
    const idle = this.#idle;
    this.#idle = undefined;
    if (idle === undefined) return;
    const spare = this.#spare;
    this.#spare = undefined;
    if (spare === undefined) idle();
    else this.#files.fileSystem.close(spare.file, idle);
  }
}
