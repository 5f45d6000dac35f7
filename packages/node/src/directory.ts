// Opens a member's directory, and refuses one that is not this member's or has lost data.
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { FileError, Incarnation } from '@lockstep/model';
import {
  DataDirectory,
  type DataIdentity,
  type LogStore,
  type LogStoreHandlers,
  lockDirectory,
  NodeFileSystem,
  openWal,
  type WalOptions,
} from '@lockstep/storage';
import { makeDurableDirectory } from '@lockstep/storage/internal';
import { damaged, NodeError } from './errors.ts';
import { configurationOf } from './members.ts';
import type { Settings } from './options.ts';
import { type Snapshot, verifySnapshot } from './snapshot-file.ts';

/** Stored as the name in identity.json. It is the version of the whole directory. */
const FORMAT = '@lockstep/node 1';
export const SNAPSHOT = 'snapshot';
export const WRITTEN_SNAPSHOT = 'snapshot.new';
export const RECEIVED_SNAPSHOT = 'snapshot.received';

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
  const close = async (): Promise<void> => {
    // A log that has failed has reported that already.
    if (log !== undefined) await new Promise((done) => log!.close(done));
    await new Promise(release);
  };
  try {
    const files = new NodeFileSystem(path);
    const identity = await openIdentity(files, settings);
    log = await openLog(files, settings, identity.incarnation > 0, handlers);
    const snapshot = await findSnapshot(settings, log);
    const incarnation = await promisify(identity.nextIncarnation.bind(identity))();
    return { uuid: identity.identity.uuid, incarnation, log, snapshot, close };
  } catch (error) {
    await close();
    throw error;
  }
}

async function openIdentity(files: NodeFileSystem, settings: Settings): Promise<DataDirectory> {
  const { id: member, cluster, formation, directory: path } = settings;
  const own: DataIdentity = { uuid: randomUUID(), name: FORMAT, member, cluster, formation };
  const found = await promisify(DataDirectory.open)(files).catch(({ code, message }: FileError) => {
    if (code === 'EBADF') throw damaged(`${path}: ${message}`);
    if (code !== 'ENOENT') throw new Error(message);
    if (['wal', SNAPSHOT].some((name) => existsSync(join(path, name)))) {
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
      'pass the original peers and cluster, also after members have changed'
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
