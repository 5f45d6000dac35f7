// Opens a member's directory, and refuses one that is not this member's or has lost data.
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { FileError, Incarnation } from '@lockstep/model';
import {
  DataDirectory,
  type DataIdentity,
  type LogStore,
  type LogStoreHandlers,
  lockDirectory,
  makeDurableDirectory,
  NodeFileSystem,
  openWal,
  syncName,
  type WalOptions,
} from '@lockstep/storage';
import { damaged, NodeError } from './errors.ts';
import { configurationOf } from './members.ts';
import type { Settings } from './options.ts';
import { type Snapshot, verifySnapshot } from './snapshot-file.ts';

/** Stored as the name in identity.json. It is the version of the whole directory. */
const FORMAT = '@lockstep/node 1';
export const SNAPSHOT = 'snapshot';
export const WRITTEN_SNAPSHOT = 'snapshot.new';
export const RECEIVED_SNAPSHOT = 'snapshot.received';
const LOG = 'wal';
/** A recovery prepares its log and snapshot in a folder of this name and the new cluster id. */
const STAGE = 'recovered-';
const STAGES = new RegExp(`^${STAGE}[0-9a-f]{16}$`);

const TIMERS: WalOptions = {
  scheduler: { post: (callback) => void setImmediate(callback) },
  clock: {
    monotonicMs: () => performance.now(),
    setTimer(delayMs, callback) {
      const timer = setTimeout(callback, delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
  },
};

export interface Directory {
  readonly uuid: string;
  readonly incarnation: Incarnation;
  readonly log: LogStore;
  readonly snapshot: Snapshot | undefined;
  /** Moves to the cluster of `next`, with an empty log and the snapshot that `write` makes. */
  replace(next: Settings, write: (path: string) => Promise<unknown>): Promise<void>;
  close(): Promise<void>;
}

export async function openDirectory(
  settings: Settings,
  handlers: LogStoreHandlers,
): Promise<Directory> {
  const { directory: path } = settings;
  makeDurableDirectory(path, 0o700);
  const release = await promisify(lockDirectory)(path);
  let log: LogStore | undefined;
  const closeLog = async (): Promise<void> => {
    const open = log;
    log = undefined;
    // A log that has failed has reported that already.
    if (open !== undefined) await new Promise((done) => open.close(done));
  };
  const close = async (): Promise<void> => {
    await closeLog();
    await new Promise(release);
  };
  try {
    const files = new NodeFileSystem(path);
    const identity = await openIdentity(files, settings);
    await finishRecovery(settings);
    log = await openLog(files, settings, identity.incarnation > 0, handlers);
    const snapshot = await findSnapshot(settings, log);
    const incarnation = await promisify(identity.nextIncarnation.bind(identity))();
    const replace: Directory['replace'] = async (next, write) => {
      await closeLog();
      const { cluster, formation } = next;
      const stage = join(path, STAGE + cluster);
      makeDurableDirectory(stage, 0o700);
      await write(join(stage, SNAPSHOT));
      // Opening a log also syncs the names in `stage`.
      const empty = await openLog(new NodeFileSystem(stage), next, false, handlers);
      await promisify(empty.close.bind(empty))();
      const to = { cluster, formation, log: LOG, checkpoint: SNAPSHOT };
      await promisify(identity.forceNewCluster.bind(identity))(to);
      await finishRecovery(next);
    };
    return { uuid: identity.identity.uuid, incarnation, log, snapshot, replace, close };
  } catch (error) {
    await close();
    throw error;
  }
}

/**
 * A recovery takes effect when identity.json names the new cluster. After a crash, this completes
 * one that has taken effect, and drops any other.
 */
async function finishRecovery({ directory, cluster }: Settings): Promise<void> {
  for (const name of [LOG, SNAPSHOT]) {
    const [from, to] = [join(directory, STAGE + cluster, name), join(directory, name)];
    if (!existsSync(from)) continue;
    await rm(to, { recursive: true, force: true });
    await rename(from, to);
    syncName(to);
  }
  for (const name of await readdir(directory)) {
    if (STAGES.test(name)) await rm(join(directory, name), { recursive: true });
  }
}

async function openIdentity(files: NodeFileSystem, settings: Settings): Promise<DataDirectory> {
  const { id: member, cluster, formation, directory: path } = settings;
  const own: DataIdentity = { uuid: randomUUID(), name: FORMAT, member, cluster, formation };
  const found = await promisify(DataDirectory.open)(files).catch(({ code, message }: FileError) => {
    if (code === 'EBADF') throw damaged(`${path}: ${message}`);
    if (code !== 'ENOENT') throw new Error(message);
    if ([LOG, SNAPSHOT].some((name) => existsSync(join(path, name)))) {
      throw damaged(`${path} is damaged: it has data, but no identity.json`);
    }
    return promisify(DataDirectory.create)(files, own);
  });
  const mismatch = mismatchOf(found.identity, own);
  if (mismatch !== undefined) throw new NodeError('WRONG_DIRECTORY', `${path} ${mismatch}`);
  return found;
}

function mismatchOf(found: DataIdentity, own: DataIdentity): string | undefined {
  if (found.name !== FORMAT) {
    const name = JSON.stringify(found.name);
    return `was written by ${name}, not by "${FORMAT}"; use that program, or another directory`;
  }
  if (found.cluster !== own.cluster) {
    const { members, token } = found.formation!;
    return (
      `belongs to another cluster, with the peers ${members} and the name "${token}"; ` +
      'pass these as peers and cluster, also after members have changed'
    );
  }
  if (found.member === own.member) return undefined;
  return `belongs to member ${found.member}, not to ${own.member}; check id and directory`;
}

function openLog(
  files: NodeFileSystem,
  { cluster, id: member, peers, directory: path }: Settings,
  mustExist: boolean,
  handlers: LogStoreHandlers,
): Promise<LogStore> {
  const open = openWal(files, { ...TIMERS, mustExist });
  return new Promise((resolve, reject) => {
    open({ cluster, member }, configurationOf([...peers.keys()]), handlers, (error, log, state) => {
      if (error?.code === 'DATA_DIRECTORY_MISMATCH') {
        reject(new NodeError('WRONG_DIRECTORY', error.message));
      } else if (error !== undefined) reject(error);
      else if (state.health !== 'damaged') resolve(log);
      else {
        // A member that has forgotten its votes or acknowledgements must not take part.
        const where = state.damage ? ` (${state.damage.file}: ${state.damage.reason})` : '';
        log.close(() => reject(damaged(`the log in ${path} is damaged${where}`)));
      }
    });
  });
}

async function findSnapshot(settings: Settings, log: LogStore): Promise<Snapshot | undefined> {
  const { directory, cluster } = settings;
  const path = join(directory, SNAPSHOT);
  const snapshot = existsSync(path) ? await verifySnapshot(path, cluster) : undefined;
  if ((snapshot?.meta.index ?? 0) < log.firstIndex() - 1) {
    throw damaged(`${directory} is damaged: its snapshot is missing, or older than its log`);
  }
  for (const name of [WRITTEN_SNAPSHOT, RECEIVED_SNAPSHOT]) {
    await rm(join(directory, name), { force: true });
  }
  return snapshot;
}
