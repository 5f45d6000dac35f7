import { crc32 } from 'node:zlib';
import type {
  Done,
  FileError,
  FileHandle,
  FileSystem,
  Incarnation,
  MemberId,
} from '@lockstep/model';
import { LockstepError } from '@lockstep/model';
import { readFile, runSteps, tolerate } from './steps.ts';

/** The owner of a data directory. */
export interface DataIdentity {
  /** Created with the directory, to distinguish it from another of the same member. */
  readonly uuid: string;
  readonly name: string;
  readonly member: MemberId;
  /** 64-bit cluster id as 16 hex digits. */
  readonly cluster: string;
  /** How the cluster was bootstrapped, so that a restart needs no flags. */
  readonly formation?: {
    /** Initial members as `name=host:port`, separated by commas. */
    readonly members: string;
    readonly token: string;
    /**
     * Set on a member that joined later: the ids of `members`, which then lists the members it
     * found and itself. For initial members, the order of names gives the ids.
     */
    readonly ids?: readonly MemberId[];
  };
  /** The log's subdirectory. Default: `wal`. */
  readonly log?: string;
  /** Log index of the state that a restore or recovery left here. */
  readonly restoredIndex?: number;
  /** The highest revision in the archive that was restored, and its wall time. */
  readonly restoredAbove?: { readonly revision: number; readonly wall: number } | undefined;
  /** The revision floor at the time of the restore or recovery. The first start is no lower. */
  readonly restoredFloor?: number;
  /** What the restore or recovery undid, if the state's feature level was too low to store it. */
  readonly localUndone?: string | undefined;
}

interface Contents extends DataIdentity {
  readonly format: 1;
  readonly incarnation: Incarnation;
  /** The name of the active checkpoint. */
  readonly image: string | null;
  /** The incarnations that kept copies of the term. A run without copies does not advance `to`. */
  readonly termCopies?: { readonly from: Incarnation; readonly to: Incarnation };
}

const FILE = 'identity.json';
const TEMPORARY = 'identity.json.new';
const FILE_BYTES_MAX = 64 * 1024;

/**
 * The identity file of a data directory: owner, incarnation counter and the name of the active
 * checkpoint. Every change writes a new file, syncs it, renames it over the old one and syncs the
 * directory: after a crash at any step the file is the old or the new one, never a mixture.
 */
export class DataDirectory {
  readonly #fileSystem: FileSystem;
  #contents: Contents;
  readonly #waiting: (() => void)[] = [];
  #isWriting = false;

  private constructor(fileSystem: FileSystem, contents: Contents) {
    this.#fileSystem = fileSystem;
    this.#contents = contents;
  }

  /** Error ENOENT when the directory has no identity yet; EBADF when the file is damaged. */
  static open(
    fileSystem: FileSystem,
    done: (error: FileError | undefined, directory: DataDirectory) => void,
  ): void {
    readFile(fileSystem, FILE, FILE_BYTES_MAX, (error, bytes) => {
      const contents = error === undefined ? parse(bytes) : error;
      if ('code' in contents) done(contents, undefined as never);
      else done(undefined, new DataDirectory(fileSystem, contents));
    });
  }

  /** Writes a directory's identity, which may name an existing checkpoint. EEXIST if it has one. */
  static create(
    fileSystem: FileSystem,
    identity: DataIdentity & { readonly checkpoint?: string },
    done: (error: FileError | undefined, directory: DataDirectory) => void,
  ): void {
    DataDirectory.open(fileSystem, (error) => {
      if (error?.code !== 'ENOENT') {
        const exists = { code: 'EEXIST', message: `${FILE} exists` };
        done(error ?? exists, undefined as never);
        return;
      }
      const { uuid, name, member, cluster, formation, restoredIndex, restoredAbove } = identity;
      const contents: Contents = {
        format: 1,
        uuid,
        name,
        member,
        cluster,
        ...(formation === undefined ? {} : { formation }),
        ...(restoredIndex === undefined ? {} : { restoredIndex }),
        ...(restoredAbove === undefined ? {} : { restoredAbove }),
        ...(identity.restoredFloor === undefined ? {} : { restoredFloor: identity.restoredFloor }),
        ...(identity.localUndone === undefined ? {} : { localUndone: identity.localUndone }),
        incarnation: 0,
        image: identity.checkpoint ?? null,
      };
      const directory = new DataDirectory(fileSystem, contents);
      directory.#write(contents, (writeError) => done(writeError, directory));
    });
  }

  get identity(): DataIdentity {
    const {
      uuid,
      name,
      member,
      cluster,
      formation,
      log,
      restoredIndex,
      restoredAbove,
      restoredFloor,
      localUndone,
    } = this.#contents;
    return {
      uuid,
      name,
      member,
      cluster,
      ...(formation === undefined ? {} : { formation }),
      ...(log === undefined ? {} : { log }),
      ...(restoredIndex === undefined ? {} : { restoredIndex }),
      ...(restoredAbove === undefined ? {} : { restoredAbove }),
      ...(restoredFloor === undefined ? {} : { restoredFloor }),
      ...(localUndone === undefined ? {} : { localUndone }),
    };
  }

  /** The last incarnation taken, 0 before the first. */
  get incarnation(): Incarnation {
    return this.#contents.incarnation;
  }

  /** A copy of the term from before this incarnation is stale: an older release has run since. */
  get termCopiedSince(): Incarnation {
    const { termCopies, incarnation } = this.#contents;
    return termCopies?.to === incarnation ? termCopies.from : incarnation + 1;
  }

  /** Name of the active checkpoint; `undefined` before the first. */
  get checkpoint(): string | undefined {
    return this.#contents.image ?? undefined;
  }

  /** Returns DATA_DIRECTORY_MISMATCH if the directory belongs to another member or cluster. */
  check(expected: Pick<DataIdentity, 'member' | 'cluster'>, path: string): FileError | undefined {
    const { member, cluster } = this.#contents;
    if (member === expected.member && cluster === expected.cluster) return undefined;
    const { code, message } = new LockstepError(
      'DATA_DIRECTORY_MISMATCH',
      path,
      `member ${member} of cluster ${cluster}`,
      `member ${expected.member} of cluster ${expected.cluster}`,
    );
    return { code, message };
  }

  /** Takes the next incarnation; it is durable when `done` runs. */
  nextIncarnation(done: (error: FileError | undefined, incarnation: Incarnation) => void): void {
    this.#change(
      (contents) => {
        const to = contents.incarnation + 1;
        return { ...contents, incarnation: to, termCopies: { from: this.termCopiedSince, to } };
      },
      (error) => done(error, this.incarnation),
    );
  }

  /** Switches the active checkpoint. The new one must already be durable. */
  setCheckpoint(name: string, done: Done): void {
    this.#change((contents) => ({ ...contents, image: name }), done);
  }

  /**
   * Moves the directory to a new cluster, whose checkpoint and log must already be durable. Member,
   * name, uuid and incarnation stay.
   */
  forceNewCluster(
    to: Pick<
      DataIdentity,
      'cluster' | 'formation' | 'restoredIndex' | 'restoredAbove' | 'restoredFloor' | 'localUndone'
    > & {
      log: string;
      checkpoint: string;
    },
    done: Done,
  ): void {
    const { checkpoint, ...identity } = to;
    this.#change((contents) => ({ ...contents, ...identity, image: checkpoint }), done);
  }

  /** Serializes changes, so that each builds on the previous one. */
  #change(change: (contents: Contents) => Contents, done: Done): void {
    const start = (): void => {
      this.#isWriting = true;
      const contents = change(this.#contents);
      this.#write(contents, (error) => {
        if (error === undefined) this.#contents = contents;
        this.#isWriting = false;
        this.#waiting.shift()?.();
        done(error);
      });
    };
    if (this.#isWriting) this.#waiting.push(start);
    else start();
  }

  #write(contents: Contents, done: Done): void {
    const fileSystem = this.#fileSystem;
    let file: FileHandle = 0;
    runSteps(
      [
        (next) => fileSystem.unlink(TEMPORARY, tolerate('ENOENT', next)),
        (next) =>
          fileSystem.open(TEMPORARY, 'create', (error, opened) => {
            file = opened;
            next(error);
          }),
        (next) => fileSystem.write(file, [format(contents)], 0, next),
        (next) => fileSystem.sync(file, next),
        (next) => fileSystem.close(file, next),
        (next) => fileSystem.rename(TEMPORARY, FILE, next),
        (next) => fileSystem.syncDirectory('', next),
      ],
      done,
    );
  }
}

/** One line of JSON and one with its checksum: people read this file. */
function format(contents: Contents): Uint8Array {
  const text = `${JSON.stringify(contents)}\n`;
  return Buffer.from(`${text}${crc32(text).toString(16).padStart(8, '0')}\n`);
}

function parse(bytes: Uint8Array): Contents | FileError {
  const [text, checksum] = Buffer.from(bytes).toString().split('\n');
  const expected = crc32(`${text}\n`).toString(16).padStart(8, '0');
  if (checksum !== expected) {
    return { code: 'EBADF', message: `${FILE} is damaged: its checksum is wrong` };
  }
  const contents = JSON.parse(text!) as Contents;
  if (contents.format !== 1) {
    return { code: 'EBADF', message: `${FILE} has the unknown format ${contents.format}` };
  }
  return contents;
}
