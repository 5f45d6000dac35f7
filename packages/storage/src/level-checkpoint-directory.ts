import * as fs from 'node:fs';
import { join } from 'node:path';
import type { CheckpointDirectory, CheckpointStore, Done, FileError } from '@lockstep/model';
import { ClassicLevel } from 'classic-level';
import { LevelCheckpointStore, type LevelDatabase } from './level-checkpoint-store.ts';
import { damagedTable } from './level-damage.ts';
import { dropLogAfterHole } from './level-hole.ts';
import { syncDirectory, toFileError } from './node-file-system.ts';
import { CHECKPOINT_DAMAGED, settlePromise } from './promise-edge.ts';
import { runSteps, tolerate } from './steps.ts';

export interface LevelOptions {
  readonly writeBufferBytes?: number;
  readonly cacheBytes?: number;
  /** By default, a write to a full disk is retried until it fits. With false, it fails. */
  readonly waitsForSpace?: boolean;
}

/**
 * Checkpoints as classic-level databases, one directory each, below `root`. Other processes are
 * kept out by the lock of the data directory.
 */
export class LevelCheckpointDirectory implements CheckpointDirectory {
  readonly #root: string;
  readonly #options: LevelOptions;
  /** Checkpoints that are open, opening or closing. They must not be renamed or removed. */
  readonly #open = new Set<string>();

  constructor(root: string, options: LevelOptions = {}) {
    this.#root = root;
    this.#options = options;
  }

  open(
    name: string,
    create: boolean,
    done: (error: FileError | undefined, store: CheckpointStore) => void,
  ): void {
    const location = join(this.#root, name);
    if (this.#open.has(name)) {
      const error = create ? isThere(location) : isOpen(location);
      done(error, undefined as never);
      return;
    }
    this.#open.add(name);
    const opened: Opened = (error, store) => {
      if (error !== undefined) this.#open.delete(name);
      else store.onClosed = () => this.#open.delete(name);
      done(error, store);
    };
    const fail = (error: FileError): void => opened(error, undefined as never);
    // LevelDB would create a database in any directory, so check for its CURRENT file first.
    fs.access(join(location, 'CURRENT'), (missing) => {
      if (create && missing === null) fail(isThere(location));
      else if (!create && missing !== null) fail(toFileError(missing));
      else if (create) this.#create(location, opened);
      else this.#openWhole(location, opened);
    });
  }

  /** Verifies the tables before opening, because LevelDB aborts the process on a damaged block. */
  #openWhole(location: string, done: Opened): void {
    // Any other fault is reported by the next step, or by LevelDB.
    const repaired = dropLogAfterHole(location).catch(() => {});
    settlePromise(
      repaired.then(() => damagedTable(location)),
      (_error, damaged) => {
        if (damaged === undefined) openLevel(location, this.#options, done);
        else {
          const message = `checkpoint files are damaged: ${join(location, damaged)}`;
          done({ code: CHECKPOINT_DAMAGED, message }, undefined as never);
        }
      },
    );
  }

  #create(location: string, done: Opened): void {
    const make = (next: Done): void =>
      fs.mkdir(this.#root, { recursive: true, mode: 0o700 }, (error) => {
        next(error === null ? undefined : toFileError(error));
      });
    const clear = (next: Done): void => removeTree(location, next);
    runSteps([make, clear], (error) => {
      if (error !== undefined) {
        done(error, undefined as never);
        return;
      }
      openLevel(location, this.#options, (openError, store) => {
        if (openError !== undefined) done(openError, store);
        else this.#syncCreated(location, store, done);
      });
    });
  }

  /** LevelDB syncs neither its new directory nor the parent. */
  #syncCreated(location: string, store: LevelCheckpointStore, done: Opened): void {
    const sync = (path: string) => (next: Done) => syncDirectory(path, next);
    runSteps([sync(location), sync(this.#root)], (error) => {
      if (error === undefined) done(undefined, store);
      else store.close(() => done(error, store));
    });
  }

  remove(name: string, done: Done): void {
    const location = join(this.#root, name);
    runSteps(
      [
        (next) => next(this.#open.has(name) ? isOpen(location) : undefined),
        (next) => removeTree(location, next),
        (next) => syncDirectory(this.#root, tolerate('ENOENT', next)),
      ],
      done,
    );
  }

  rename(from: string, to: string, done: Done): void {
    const location = join(this.#root, from);
    const target = join(this.#root, to);
    runSteps(
      [
        (next) => next(this.#open.has(from) ? isOpen(location) : undefined),
        (next) =>
          fs.access(target, (missing) => next(missing === null ? isThere(target) : undefined)),
        (next) =>
          fs.rename(location, target, (error) =>
            next(error === null ? undefined : toFileError(error)),
          ),
        (next) => syncDirectory(this.#root, next),
      ],
      done,
    );
  }
}

type Opened = (error: FileError | undefined, store: LevelCheckpointStore) => void;

const isThere = (path: string): FileError => ({ code: 'EEXIST', message: `${path} exists` });
const isOpen = (path: string): FileError => ({ code: 'EBUSY', message: `${path} is open` });

export function openLevel(location: string, options: LevelOptions, done: Opened): void {
  const database: LevelDatabase = new ClassicLevel(location, {
    keyEncoding: 'view',
    valueEncoding: 'view',
    ...(options.writeBufferBytes === undefined
      ? {}
      : { writeBufferSize: options.writeBufferBytes }),
    ...(options.cacheBytes === undefined ? {} : { cacheSize: options.cacheBytes }),
  });
  settlePromise(database.open(), (error) =>
    done(error, new LevelCheckpointStore(database, options.waitsForSpace)),
  );
}

function removeTree(path: string, done: Done): void {
  fs.rm(path, { recursive: true, force: true }, (error) => {
    done(error === null ? undefined : toFileError(error));
  });
}
