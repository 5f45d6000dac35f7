import { crc32 } from 'node:zlib';
import type {
  Done,
  FileError,
  FileHandle,
  FileSystem,
  Incarnation,
  MemberId,
  Term,
} from '@lockstep/model';
import { invariant, NO_MEMBER, probe } from '@lockstep/model';
import type { DataDirectory } from '../data-directory.ts';
import { readFile, runSteps, runTogether } from '../steps.ts';
import { SegmentFiles } from './segment-files.ts';

/** They are in the data directory itself, not beside the segments. */
const NAMES = ['term-1', 'term-2'];
const COPY_BYTES = 512;
const FORMAT = 1;
const OWNER_OFFSET = 32;

export interface TermAndVote {
  readonly term: Term;
  readonly vote: MemberId;
}

/** The highest term in the copies, with its vote. */
export interface CopiedTerm extends TermAndVote {
  /** The member has promised nothing later. Otherwise this is only a lower bound. */
  readonly isCurrent: boolean;
}

export const NO_COPY: CopiedTerm = { term: 0, vote: NO_MEMBER, isCurrent: false };

export function isAhead(one: TermAndVote, other: TermAndVote): boolean {
  if (one.term !== other.term) return one.term > other.term;
  return one.vote !== NO_MEMBER && other.vote === NO_MEMBER;
}

/**
 * Keeps the term and the vote in two files outside the log. Peers can supply lost entries, but not
 * what this member has promised (protocol-aware recovery, FAST'18).
 *
 * The copies are written after the record that changes them, and before it is acknowledged. So a
 * power loss tears either the record or the copies, and a copy ahead of the log proves damage.
 */
export class TermCopies {
  readonly #fileSystem: FileSystem;
  readonly #directory: DataDirectory;
  /** Copies that an earlier cluster or member left in this directory have another owner. */
  readonly #owner = Buffer.alloc(COPY_BYTES - OWNER_OFFSET);
  readonly #files: FileHandle[] = [];
  #stored = NO_COPY;

  constructor(fileSystem: FileSystem, directory: DataDirectory) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    const { cluster, member, uuid } = directory.identity;
    this.#owner.write(`${cluster} ${member} ${uuid}`);
  }

  /** Skips a copy that is missing, unreadable or damaged. Fails on one of a newer format. */
  read(done: (error: FileError | undefined, copied: CopiedTerm) => void): void {
    const steps = NAMES.map((name) => (next: Done) => {
      readFile(this.#fileSystem, name, COPY_BYTES, (error, bytes) => {
        if (error === undefined) next(this.#take(name, Buffer.from(bytes)));
        else next(error.code === 'ENOENT' || error.code === 'EIO' ? undefined : error);
      });
    });
    runSteps(steps, (error) => done(error, this.#stored));
  }

  #take(name: string, bytes: Buffer): FileError | undefined {
    if (bytes.length < COPY_BYTES || bytes.readUInt32LE(0) !== crc32(bytes.subarray(4))) {
      probe('term copy is damaged');
      return undefined;
    }
    const format = bytes.readUInt32LE(4);
    if (format !== FORMAT) {
      const message = `${name}: format ${format} is unknown: a newer version wrote this file`;
      return { code: 'EFORMAT', message };
    }
    if (!this.#owner.equals(bytes.subarray(OWNER_OFFSET))) return undefined;
    const copy = { term: bytes.readDoubleLE(8), vote: bytes.readDoubleLE(16) };
    const isCurrent = bytes.readDoubleLE(24) >= this.#directory.termCopiedSince;
    const highest = isAhead(copy, this.#stored) ? copy : this.#stored;
    this.#stored = { ...highest, isCurrent: isCurrent || this.#stored.isCurrent };
    return undefined;
  }

  /**
   * Replaces both files at every start. That repairs a bad copy, makes one durable that was only in
   * the page cache, and allocates the space, so that the member can vote on a full disk.
   */
  create(copied: CopiedTerm, done: Done): void {
    const fileSystem = this.#fileSystem;
    const root = new SegmentFiles(fileSystem, '');
    const bytes = this.#encode(copied);
    const replace = (name: string) => (next: Done) =>
      root.create(`${name}.new`, bytes, COPY_BYTES, (error, file) => {
        if (error !== undefined) return next(error);
        this.#files.push(file!);
        fileSystem.rename(`${name}.new`, name, next);
      });
    this.#stored = copied;
    runSteps([...NAMES.map(replace), (next) => fileSystem.syncDirectory('', next)], done);
  }

  holds({ term, vote }: TermAndVote): boolean {
    const stored = this.#stored;
    return stored.term === term && stored.vote === vote && stored.isCurrent;
  }

  /** Overwrites both copies at once, so that a vote waits for only one more sync. */
  write({ term, vote }: TermAndVote, done: Done): void {
    invariant(this.#files.length === NAMES.length, 'a term is stored before its copies are open');
    this.#stored = { term, vote, isCurrent: true };
    const bytes = this.#encode(this.#stored);
    const write = (file: FileHandle) => (next: Done) =>
      this.#fileSystem.writeDurably(file, [bytes], 0, next);
    runTogether(this.#files.map(write), done);
  }

  #encode({ term, vote, isCurrent }: CopiedTerm): Uint8Array {
    const incarnation: Incarnation = isCurrent ? this.#directory.incarnation : 0;
    const bytes = Buffer.alloc(COPY_BYTES);
    bytes.writeUInt32LE(FORMAT, 4);
    bytes.writeDoubleLE(term, 8);
    bytes.writeDoubleLE(vote, 16);
    bytes.writeDoubleLE(incarnation, 24);
    bytes.set(this.#owner, OWNER_OFFSET);
    bytes.writeUInt32LE(crc32(bytes.subarray(4)), 0);
    return bytes;
  }

  close(done: Done): void {
    const close = (file: FileHandle) => (next: Done) => this.#fileSystem.close(file, next);
    runSteps(this.#files.map(close), done);
  }
}
