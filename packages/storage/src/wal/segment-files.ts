import type { Done, FileError, FileHandle, FileSystem } from '@lockstep/model';
import { runSteps, tolerate } from '../steps.ts';
import { segmentName } from './segment-header.ts';

const ZERO_CHUNK = Buffer.alloc(1024 * 1024);
/** Zeros are synced in steps, so that concurrent commits do not wait for one large flush. */
const SYNC_EVERY_BYTES = 8 * 1024 * 1024;

export class SegmentFiles {
  readonly fileSystem: FileSystem;
  readonly directory: string;

  constructor(fileSystem: FileSystem, directory: string) {
    this.fileSystem = fileSystem;
    this.directory = directory;
  }

  path(name: string): string {
    return this.directory === '' ? name : `${this.directory}/${name}`;
  }

  /**
   * Creates or replaces a file with `content` followed by zeros up to `sizeBytes`, and syncs it but
   * not its name. Stops early once `isEnough` accepts the size, which `madeBytes` reports. An error
   * may leave the file behind.
   */
  create(
    name: string,
    content: Uint8Array,
    sizeBytes: number,
    done: (error: FileError | undefined, file: FileHandle | undefined, madeBytes: number) => void,
    isEnough: (madeBytes: number) => boolean = () => false,
  ): void {
    let file: FileHandle | undefined;
    let madeBytes = content.length;
    const isMade = (bytes: number): boolean => {
      madeBytes = bytes;
      return bytes >= sizeBytes || isEnough(bytes);
    };
    const steps = [
      (next: Done) => this.fileSystem.unlink(this.path(name), tolerate('ENOENT', next)),
      (next: Done) =>
        this.fileSystem.open(this.path(name), 'create', (error, handle) => {
          if (error === undefined) file = handle;
          next(error);
        }),
      (next: Done) =>
        content.length === 0 ? next(undefined) : this.fileSystem.write(file!, [content], 0, next),
      (next: Done) => this.#fillZeros(file!, madeBytes, sizeBytes, isMade, next),
      (next: Done) => this.fileSystem.sync(file!, next),
    ];
    runSteps(steps, (error) => done(error, file, madeBytes));
  }

  #fillZeros(
    file: FileHandle,
    from: number,
    to: number,
    isMade: (bytes: number) => boolean,
    done: Done,
  ): void {
    if (isMade(from)) {
      done(undefined);
      return;
    }
    const length = Math.min(ZERO_CHUNK.length, to - from);
    this.fileSystem.write(file, [ZERO_CHUNK.subarray(0, length)], from, (error) => {
      if (error !== undefined) return done(error);
      const proceed = (failure: FileError | undefined): void => {
        if (failure !== undefined) done(failure);
        else this.#fillZeros(file, from + length, to, isMade, done);
      };
      if ((from + length) % SYNC_EVERY_BYTES < length) this.fileSystem.sync(file, proceed);
      else proceed(undefined);
    });
  }

  /** Gives a whole, synced file its segment name and makes the name durable. */
  publish(name: string, segment: number, done: Done): void {
    runSteps(
      [
        (next) => {
          const to = this.path(segmentName(segment));
          this.fileSystem.rename(this.path(name), to, next);
        },
        (next) => this.fileSystem.syncDirectory(this.directory, next),
      ],
      done,
    );
  }

  /** Removes files one by one, then makes that durable. */
  remove(names: readonly string[], done: Done): void {
    if (names.length === 0) {
      done(undefined);
      return;
    }
    const steps = names.map(
      (name) => (next: Done) => this.fileSystem.unlink(this.path(name), tolerate('ENOENT', next)),
    );
    const sync = (next: Done): void => this.fileSystem.syncDirectory(this.directory, next);
    runSteps([...steps, sync], done);
  }
}
