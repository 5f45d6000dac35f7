import { accessSync, constants, existsSync, mkdirSync, rmSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { Instruments } from '@lockstep/admin';
import { type FileError, type Incarnation, LockstepError } from '@lockstep/model';
import {
  DataDirectory,
  type DataIdentity,
  lockDirectory,
  NodeFileSystem,
  RESTORE_MARKER,
  refuseIncomplete,
  syncName,
} from '@lockstep/storage';
import { unwatched } from '../client/stall-limit.ts';
import type { Security } from '../settings/security.ts';
import type { Settings } from '../settings/settings.ts';
import { BootstrapGate } from './bootstrap-gate.ts';
import { PERMIT_FILE } from './bootstrap-permit.ts';
import {
  hex64,
  type InitialCluster,
  initialClusterOf,
  isDiscovered,
  isEnsemble,
  parseInitialCluster,
  withOwnAddresses,
  withoutRoles,
} from './initial-cluster.ts';
import { bootstrapOrJoin, joinedCluster } from './joining.ts';
import { MeasuredCheckpoints, MeasuredFileSystem } from './measured-files.ts';
import { checkAccess, isRootAsGuest, makePrivate, returnToOwner } from './ownership.ts';
import { refuseRejected } from './rejection.ts';
import { refuseReplaced } from './replaced-directory.ts';
import { refuseRetired, retireFormerClusters } from './retired-clusters.ts';
import { newDirectoryId } from './started-empty.ts';
import { sharesMember } from './updated-list.ts';

/** What a start opens besides the log and the checkpoint. */
const TOP_LEVEL = ['lock', 'identity.json', 'term-1', 'term-2'];

/** An I/O error in the data directory. The message includes the path. */
class DataError extends Error {
  override name = 'DataError';
}

export interface MemberData {
  readonly path: string;
  readonly fileSystem: NodeFileSystem;
  readonly checkpoints: MeasuredCheckpoints;
  readonly directory: DataDirectory;
  /** The cluster's initial members as stored, regardless of the flags of this start. */
  readonly initial: InitialCluster;
  readonly incarnation: Incarnation;
  release(): Promise<void>;
}

/**
 * Opens or creates a member's data directory, locks it against other processes, and stores the next
 * incarnation before anything else happens. Throws DATA_DIRECTORY_MISMATCH if the flags name
 * another member or cluster than the directory does. For a new one, `bootstrapOrJoin` may throw.
 */
export async function openMemberData(
  settings: Settings,
  say: (text: string) => void,
  security: Partial<Security> = {},
  instruments = new Instruments(),
  gate = new BootstrapGate(settings, say),
): Promise<MemberData> {
  const path = settings['data-dir'];
  // Bad flags leave no directory behind.
  if (!existsSync(path)) initialClusterOf(settings);
  // The error suggests `chown -R`, so only check a directory that Lockstep has used.
  if (existsSync(join(path, 'lock'))) checkAccess(path, TOP_LEVEL);
  if (isRootAsGuest(path)) {
    say(`Running as root in another user's directory: a clean stop returns ${path} to that user.`);
  }
  makeDirectories(path, join(path, 'images'));
  const release = await call<(done: (error?: FileError) => void) => void>(path, (done) =>
    lockDirectory(path, done),
  );
  const fileSystem = new MeasuredFileSystem(path, instruments);
  const unlock = async (): Promise<void> => {
    await new Promise<void>((resolve) => release(() => resolve()));
    returnToOwner(path);
  };
  try {
    refuseIncomplete(path);
    // A restore may have been killed just after it wrote the identity file.
    rmSync(join(path, RESTORE_MARKER), { force: true });
    const { directory, initial } = await openOrCreate(fileSystem, path, settings, () =>
      untilDecided(path, () => unwatched(bootstrapOrJoin(settings, say, gate, security))).finally(
        () => {
          gate.refusal = undefined;
        },
      ),
    );
    rmSync(join(path, PERMIT_FILE), { force: true });
    const { identity } = directory;
    checkAccess(path, [identity.log ?? 'wal', join('images', directory.checkpoint ?? '')]);
    makePrivate(path, say);
    refuseRejected(path, identity);
    refuseReplaced(path, identity, say);
    retireFormerClusters(path, identity.cluster);
    const incarnation = await call<Incarnation>(path, (done) => directory.nextIncarnation(done));
    const checkpoints = new MeasuredCheckpoints(join(path, 'images'), instruments);
    return { path, fileSystem, checkpoints, directory, initial, incarnation, release: unlock };
  } catch (error) {
    await unlock();
    if (!(error instanceof DirectoryReplaced)) throw error;
    say(`${path} was mounted or replaced: opening it again.`);
    return openMemberData(settings, say, security, instruments, gate);
  }
}

/** The lock that this process holds is that of another directory now. */
class DirectoryReplaced extends Error {}

async function untilDecided(
  path: string,
  decide: () => Promise<InitialCluster | undefined>,
): Promise<InitialCluster> {
  const locked = statSync(path);
  for (; ; await unwatched(setTimeout(1000))) {
    const initial = await decide();
    const now = statSync(path, { throwIfNoEntry: false });
    if (now === undefined && initial === undefined) continue;
    if (now?.dev !== locked.dev || now.ino !== locked.ino) throw new DirectoryReplaced();
    if (initial !== undefined) return initial;
  }
}

/** Throws the errors of `openMemberData` that reading can detect. The member may be running. */
export async function checkMemberData(
  settings: Settings,
  say: (text: string) => void,
): Promise<void> {
  const path = settings['data-dir'];
  if (existsSync(path)) checkAccess(path, TOP_LEVEL);
  let step = resolve(path, 'images');
  while (!existsSync(dirname(step))) step = dirname(step);
  try {
    statSync(`${dirname(step)}/.`);
    accessSync(dirname(step), constants.W_OK);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new LockstepError('DATA_DIRECTORY_UNUSABLE', path, whyNot(code, step));
  }
  refuseIncomplete(path);
  const found = await readDirectory(new NodeFileSystem(path));
  if (found instanceof DataDirectory) {
    storedCluster(path, found.identity, settings);
    checkAccess(path, [found.identity.log ?? 'wal', join('images', found.checkpoint ?? '')]);
    refuseRejected(path, found.identity);
    refuseReplaced(path, found.identity, say);
    refuseRetired(path, found.identity.cluster);
  } else if (found.code === 'ENOENT') initialClusterOf(settings);
  else throw new DataError(`${path}: ${found.message}`);
}

/** False for a new directory, and for a restored one before its first start. */
export async function hasServed(path: string): Promise<boolean> {
  const found = await readDirectory(new NodeFileSystem(path));
  return found instanceof DataDirectory && found.incarnation > 0;
}

export const readDirectory = (fileSystem: NodeFileSystem): Promise<DataDirectory | FileError> =>
  new Promise((resolve) =>
    DataDirectory.open(fileSystem, (error, directory) => resolve(error ?? directory)),
  );

/**
 * Creates a directory and its parents one by one. Node's recursive mkdir loops forever where mkdir
 * fails with ENOENT although the parent exists, as in /proc.
 */
function makeDirectories(path: string, target: string): void {
  const steps = [resolve(target)];
  while (dirname(steps[0]!) !== steps[0]) steps.unshift(dirname(steps[0]!));
  for (const step of steps) {
    try {
      mkdirSync(step);
      syncName(step);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'EEXIST') continue;
      throw new LockstepError('DATA_DIRECTORY_UNUSABLE', path, whyNot(code, step));
    }
  }
}

function whyNot(code: string | undefined, step: string): string {
  const above = dirname(step);
  switch (code) {
    case 'ENOTDIR':
      return `${above} is not a directory`;
    case 'EACCES':
    case 'EPERM':
      return `this user may not write to ${above}`;
    case 'EROFS':
      return `${above} is read-only`;
    case 'ENOSPC':
      return `no space is left for ${step}`;
    default:
      return `${step} cannot be created (${code})`;
  }
}

async function openOrCreate(
  fileSystem: NodeFileSystem,
  path: string,
  settings: Settings,
  begin: () => Promise<InitialCluster>,
): Promise<{ directory: DataDirectory; initial: InitialCluster }> {
  const found = await readDirectory(fileSystem);
  if (found instanceof DataDirectory) {
    const known = storedCluster(path, found.identity, settings);
    return { directory: found, initial: withOwnAddresses(known, settings) };
  }
  if (found.code !== 'ENOENT') throw new DataError(`${path}: ${found.message}`);
  const initial = await begin();
  const { ids, floor } = initial;
  const identity = {
    uuid: newDirectoryId(),
    name: initial.self.name,
    member: initial.self.id,
    cluster: hex64(initial.clusterId),
    formation: {
      members: initial.text,
      token: initial.token,
      ...(ids === undefined ? {} : { ids }),
    },
    ...(floor !== undefined && { restoredIndex: 0, restoredFloor: floor }),
  };
  const directory = await call<DataDirectory>(path, (done) =>
    DataDirectory.create(fileSystem, identity, done),
  );
  return { directory, initial };
}

/** The initial members of an existing directory, checked against --initial-cluster if given. */
function storedCluster(path: string, identity: DataIdentity, settings: Settings): InitialCluster {
  const { name, member, cluster, formation: stored } = identity;
  const own = `member ${member} (${name}) of cluster ${cluster}`;
  if (stored && !stored.ids && isDiscovered(stored.members) && settings.name === name) {
    const known = parseInitialCluster(stored.members, stored.token, name);
    return { ...known, self: { ...known.members.find(({ id }) => id === member)!, name } };
  }
  // Flags of a member that joined, or was recovered, do not list the initial members.
  const joins = settings['initial-cluster-state'] === 'existing' || stored?.ids !== undefined;
  // A zoo.cfg is edited as servers come and go, so it need not list the initial members either.
  const ensemble = isEnsemble(settings['initial-cluster']);
  if (stored !== undefined && (joins || ensemble || settings['initial-cluster'] === '')) {
    const { members, token, ids } = stored;
    if (settings.name === name) {
      if (ids !== undefined) return joinedCluster(members, token, name, ids, cluster);
      const { self, ...known } = parseInitialCluster(members, token, name);
      if (self !== undefined) return { ...known, self };
    }
    throw new LockstepError('DATA_DIRECTORY_MISMATCH', path, own, `a member '${settings.name}'`);
  }
  const expected = ensemble ? withoutRoles(initialClusterOf(settings)) : initialClusterOf(settings);
  const [id, expectedCluster] = [expected.self.id, hex64(expected.clusterId)];
  if (member === id && cluster === expectedCluster) return expected;
  if (stored !== undefined && settings.name === name && !isEnsemble(stored.members)) {
    const { self, ...known } = parseInitialCluster(stored.members, stored.token, name);
    if (self !== undefined && sharesMember(expected, known)) return { ...known, self };
  }
  const other = `member ${id} (${expected.self.name}) of cluster ${expectedCluster}`;
  throw new LockstepError('DATA_DIRECTORY_MISMATCH', path, own, other);
}

function call<T>(
  path: string,
  run: (done: (error: FileError | undefined, value: T) => void) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    run((error, value) => {
      if (error === undefined) resolve(value);
      else reject(new DataError(`${path}: ${error.message}`));
    });
  });
}
