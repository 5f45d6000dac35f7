import type { Clock, Done, FileError, FileHandle, FileSystem, Scheduler } from '@lockstep/model';
import type { LogState, LogStoreHandlers, OpenLog } from '../contract.ts';
import type { DataDirectory } from '../data-directory.ts';
import { runSteps, tolerate } from '../steps.ts';
import { ANCHOR_BYTES, Anchor } from './anchor.ts';
import { identityRefusal } from './log-identity.ts';
import { ANCHOR_NAME, type Recovered, recover } from './recovery.ts';
import { SegmentFiles } from './segment-files.ts';
import { encodeHeader, HEADER_BYTES, segmentNumber } from './segment-header.ts';
import { SegmentWriter } from './segment-writer.ts';
import { NO_COPY, TermCopies } from './term-copies.ts';
import { Wal, type WalStart } from './wal.ts';

const REWRITE_NAME = 'rewrite';

export interface WalOptions {
  readonly scheduler: Scheduler;
  readonly clock: Pick<Clock, 'monotonicMs' | 'setTimer'>;
  /** Directory of the log below the file system's root. */
  readonly directory?: string;
  /**
   * The data directory at the file system's root. If given, the log keeps two copies of the term
   * and vote there. A member must give it at every start or never; offline tools leave it out.
   */
  readonly owner?: DataDirectory;
  /** For offline tools: the log is checked against the copies there, which are not written. */
  readonly checkedAgainst?: DataDirectory;
  /** A missing log is damaged, not new. Default: whether `owner` has a checkpoint. */
  readonly mustExist?: boolean;
  readonly segmentBytes?: number;
  /** The first segment is small, so that a fresh member starts at once. */
  readonly firstSegmentBytes?: number;
  /** A start copies a last segment of up to this size, and a larger one only if it must. */
  readonly copiedBytesMax?: number;
  readonly cacheBytesMax?: number;
  /** A group commit takes waiting tasks up to this size. */
  readonly groupBytesMax?: number;
  readonly anchorIntervalMs?: number;
  readonly spaceRetryMs?: number;
}

type Settings = Required<Omit<WalOptions, 'owner' | 'checkedAgainst'>>;

const MEBIBYTE = 1024 * 1024;

/**
 * Opens the segmented write-ahead log. Fails on an I/O error, or with DATA_DIRECTORY_MISMATCH if
 * the log belongs to another member or cluster, or with EINVAL if a new log cannot store its
 * identity. Damage is not an error: the state reports it, and no
 * segment is written until the first append.
 */
export function openWal(fileSystem: FileSystem, options: WalOptions): OpenLog {
  const settings: Settings = {
    directory: 'wal',
    segmentBytes: 64 * MEBIBYTE,
    firstSegmentBytes: 4 * MEBIBYTE,
    copiedBytesMax: 4 * MEBIBYTE,
    cacheBytesMax: 16 * MEBIBYTE,
    groupBytesMax: 4 * MEBIBYTE,
    anchorIntervalMs: 1000,
    spaceRetryMs: 1000,
    // The first checkpoint is activated only after the log was created.
    mustExist: options.owner?.checkpoint !== undefined,
    ...options,
  };
  return (identity, bootstrap, handlers, done) => {
    const { directory, cacheBytesMax, mustExist } = settings;
    const files = new SegmentFiles(fileSystem, directory);
    const fail = (error: FileError): void => done(error, undefined as never, undefined as never);
    const copies = options.owner && new TermCopies(fileSystem, options.owner);
    let copied = NO_COPY;
    const steps = [
      (next: Done) => fileSystem.makeDirectory(directory, tolerate('EEXIST', next)),
      (next: Done) => fileSystem.syncDirectory(parentOf(directory), next),
      (next: Done) => {
        const { checkedAgainst } = options;
        const source = copies ?? (checkedAgainst && new TermCopies(fileSystem, checkedAgainst));
        if (source === undefined) return next(undefined);
        source.read((error, found) => {
          copied = found;
          next(error);
        });
      },
    ];
    runSteps(steps, (stepError) => {
      if (stepError !== undefined) return fail(stepError);
      const input = {
        fileSystem,
        directory,
        identity,
        bootstrap,
        cacheBytesMax,
        copied,
        mustExist,
      };
      recover(input, (error, recovered) => {
        if (error !== undefined) return fail(error);
        const refusal = recovered.last === undefined ? identityRefusal(identity) : undefined;
        if (refusal !== undefined) return fail(refusal);
        const opening = new Opening(files, settings, recovered, identity, copies);
        opening.run(handlers, (openError, log) => {
          if (openError !== undefined) fail(openError);
          else done(undefined, log, stateOf(recovered));
        });
      });
    });
  };
}

function parentOf(directory: string): string {
  const slash = directory.lastIndexOf('/');
  return slash < 0 ? '' : directory.slice(0, slash);
}

function stateOf(recovered: Recovered): LogState {
  const { view, health, damage, salvage, isTermLost } = recovered;
  return {
    hardState: view.hardState,
    snapshotIndex: view.base.index,
    snapshotTerm: view.base.term,
    configuration: view.base.configuration,
    firstIndex: view.firstIndex,
    lastIndex: view.lastIndex,
    health,
    ...(damage === undefined ? {} : { damage }),
    ...(salvage === undefined ? {} : { salvage }),
    ...(isTermLost ? { isTermLost } : {}),
  };
}

class Opening {
  readonly #files: SegmentFiles;
  readonly #settings: Settings;
  readonly #recovered: Recovered;
  readonly #identity: WalStart['identity'];
  readonly #copies: TermCopies | undefined;
  #writer: SegmentWriter;
  #segments: WalStart['segments'];

  constructor(
    files: SegmentFiles,
    settings: Settings,
    recovered: Recovered,
    identity: WalStart['identity'],
    copies: TermCopies | undefined,
  ) {
    this.#files = files;
    this.#settings = settings;
    this.#recovered = recovered;
    this.#identity = identity;
    this.#copies = copies;
    this.#writer = new SegmentWriter(files, undefined);
    this.#segments = recovered.segments;
  }

  run(handlers: LogStoreHandlers, done: (error: FileError | undefined, log: Wal) => void): void {
    const { isFreshDamage, last, leftovers } = this.#recovered;
    const prepare = (next: Done): void => {
      if (isFreshDamage) next(undefined);
      else if (last === undefined) this.#createFirst(next);
      else
        this.#openReusable((file) =>
          file === undefined ? this.#rewriteLast(next) : this.#reuse(file, next),
        );
    };
    const isSegment = (name: string): boolean => segmentNumber(name) !== undefined;
    const remove = (names: readonly string[]) => (next: Done) =>
      isFreshDamage ? next(undefined) : this.#files.remove(names, next);
    // Remove unfinished files first, since the rewrite may need their space. Remove old segments
    // last, once the record that makes them obsolete is durable.
    const unfinished = remove(leftovers.filter((name) => !isSegment(name)));
    const dead = remove(leftovers.filter(isSegment));
    runSteps([unfinished, prepare, dead, (next) => this.#copyTerm(next)], (error) => {
      if (error !== undefined) return done(error, undefined as never);
      const log = new Wal(this.#settings, handlers, this.#start());
      log.start((startError) => done(startError, log));
    });
  }

  #copyTerm(done: Done): void {
    const { view, isTermLost } = this.#recovered;
    if (this.#copies === undefined) done(undefined);
    else this.#copies.create({ ...view.hardState, isCurrent: !isTermLost }, done);
  }

  #start(): WalStart {
    const { view, nextSequence, damage, isFreshDamage, end, highestSegment } = this.#recovered;
    return {
      identity: this.#identity,
      files: this.#files,
      view,
      writer: this.#writer,
      copies: this.#copies,
      nextSequence,
      segments: this.#segments,
      damage,
      restartBehind: isFreshDamage ? { end, segment: highestSegment + 1 } : undefined,
      openAnchor: (failed, done) => this.#openAnchor(failed, done),
    };
  }

  #createFirst(done: Done): void {
    const { view } = this.#recovered;
    const sizeBytes = this.#settings.firstSegmentBytes;
    const { bytes, crc } = encodeHeader({
      identity: this.#identity,
      segment: 1,
      sizeBytes,
      previous: { segment: 0, offset: 0, crc: 0 },
      firstSequence: 1,
      firstIndexExpected: view.lastIndex + 1,
      hardState: view.hardState,
      base: view.base,
      damage: undefined,
    });
    this.#segments = [{ segment: 1, endOffset: HEADER_BYTES }];
    this.#replace(1, bytes, sizeBytes, HEADER_BYTES, crc, done);
  }

  /**
   * Copies the intact part of the last segment into a new file of the same name. After a failed
   * sync in an earlier process, its bytes may be only in the page cache. The copy also cuts off a
   * torn record and restores the zeros after it.
   */
  #rewriteLast(done: Done): void {
    const { last, takeLastBytes, end } = this.#recovered;
    const { sizeBytes } = last!.header;
    this.#replace(last!.segment, takeLastBytes(), sizeBytes, end.offset, end.crc, done);
  }

  /** Gives the last segment's file if a start may continue in it, and otherwise nothing. */
  #openReusable(done: (file: FileHandle | undefined) => void): void {
    const { last, tailOffset } = this.#recovered;
    const { fileSystem } = this.#files;
    const path = this.#files.path(last!.name);
    // A restored file may be read-only. The copy needs only the right to change the directory.
    const open = (): void =>
      fileSystem.open(path, 'write', (error, file) => done(error === undefined ? file : undefined));
    const isSmall = last!.header.sizeBytes <= this.#settings.copiedBytesMax;
    if (tailOffset === undefined || isSmall) done(undefined);
    else if (fileSystem.ownsBlocks === undefined) open();
    else fileSystem.ownsBlocks(path, (owns) => (owns ? open() : done(undefined)));
  }

  /**
   * Continues in the last segment's own file, which spares a start the writing of a whole segment.
   * A record is written only when the one before it is durable, so only the last record can be in
   * the page cache alone. It is written again, because a failed sync marks its pages as clean.
   */
  #reuse(file: FileHandle, done: Done): void {
    const { last, takeLastBytes, end, tailOffset } = this.#recovered;
    const { fileSystem, directory } = this.#files;
    const { sizeBytes } = last!.header;
    this.#writer = new SegmentWriter(this.#files, { ...end, file, sizeBytes });
    const tail = takeLastBytes().subarray(tailOffset);
    const steps = [
      (next: Done) =>
        tail.length === 0 ? next(undefined) : fileSystem.write(file, [tail], tailOffset!, next),
      (next: Done) => fileSystem.sync(file, next),
      // The earlier process may have ended before the segment's name was durable.
      (next: Done) => fileSystem.syncDirectory(directory, next),
    ];
    runSteps(steps, done);
  }

  #replace(
    segment: number,
    content: Uint8Array,
    sizeBytes: number,
    offset: number,
    crc: number,
    done: Done,
  ): void {
    this.#files.create(REWRITE_NAME, content, sizeBytes, (error, file) => {
      if (error !== undefined) return done(error);
      const open = { segment, file: file!, sizeBytes, offset, crc };
      this.#writer = new SegmentWriter(this.#files, open);
      this.#files.publish(REWRITE_NAME, segment, done);
    });
  }

  #openAnchor(
    failed: (error: FileError) => void,
    done: (error: FileError | undefined, anchor: Anchor) => void,
  ): void {
    const { fileSystem, directory } = this.#files;
    const path = this.#files.path(ANCHOR_NAME);
    const opened = (error: FileError | undefined, file: FileHandle | undefined): void => {
      const counter = this.#recovered.anchorCounter;
      done(error, new Anchor(fileSystem, file as FileHandle, counter, failed));
    };
    if (this.#recovered.hasAnchor) {
      fileSystem.open(path, 'write', opened);
      return;
    }
    this.#files.create(ANCHOR_NAME, new Uint8Array(0), ANCHOR_BYTES, (error, file) => {
      if (error !== undefined) return opened(error, file);
      fileSystem.syncDirectory(directory, (syncError) => opened(syncError, file));
    });
  }
}
