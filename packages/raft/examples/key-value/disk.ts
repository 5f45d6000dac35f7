// Opens a member's directory at each start, and refuses one that has lost data.
import { randomUUID } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import {
  DataDirectory,
  type LogIdentity,
  type LogStore,
  lockDirectory,
  NodeFileSystem,
  openWal,
  type WalOptions,
} from '@lockstep/storage';
import { damaged, loadSnapshot, type Snapshot, syncDirectory } from './snapshot.ts';

export interface Disk {
  readonly path: string;
  readonly incarnation: number;
  readonly log: LogStore;
  readonly snapshot: Snapshot;
  /** Keeps the directory's lock from being garbage collected. It ends with the process. */
  readonly lock: unknown;
}

const TIMERS: WalOptions = {
  scheduler: { post: setImmediate },
  clock: {
    monotonicMs: () => performance.now(),
    setTimer(delayMs, callback) {
      const timer = setTimeout(callback, delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
  },
};

/** `initial` is the state before entry 1. `available` runs when old entries have been read. */
export async function openDisk(
  path: string,
  identity: LogIdentity,
  initial: Snapshot,
  available: () => void,
): Promise<Disk> {
  mkdirSync(path, { recursive: true });
  syncDirectory(dirname(path));
  const lock = await promisify(lockDirectory)(path);
  const files = new NodeFileSystem(path);
  const directory = await promisify(DataDirectory.open)(files).catch((error) => {
    if (error.code !== 'ENOENT') throw error;
    return promisify(DataDirectory.create)(files, { ...identity, uuid: randomUUID(), name: '' });
  });
  const mismatch = directory.check(identity, path);
  if (mismatch !== undefined) throw new Error(mismatch.message);

  const log = await new Promise<LogStore>((resolve, reject) => {
    const open = openWal(files, { ...TIMERS, mustExist: directory.incarnation > 0 });
    open(
      identity,
      initial.meta.configuration,
      { available, failed, space() {} },
      (error, opened, state) => {
        if (error !== undefined) reject(error);
        // A member that has forgotten its votes or acknowledgements must not take part.
        else if (state.health === 'damaged') reject(damaged(path));
        else resolve(opened);
      },
    );
  });
  const incarnation = await promisify(directory.nextIncarnation.bind(directory))();

  const snapshot = loadSnapshot(path) ?? initial;
  if (snapshot.meta.index < log.firstIndex() - 1) throw damaged(path);
  return { path, incarnation, log, snapshot, lock };
}

/** Ends the process, because a failed sync cannot be repeated safely. */
function failed({ message }: { message: string }): never {
  throw new Error(`the log failed: ${message}`);
}
