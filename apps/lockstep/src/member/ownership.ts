// Root runs the offline commands of a service, because only root can enter its data directory.
// Switching to the service's user would therefore not work: root changes the files' owner instead.
import {
  accessSync,
  chmodSync,
  constants,
  existsSync,
  lchownSync,
  lstatSync,
  readdirSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { LockstepError } from '@lockstep/model';
import { shellWord } from '../client/output.ts';

/** What Lockstep writes into a data directory. Other files there are left alone. */
const OWN = [
  /^(identity\.json.*|history|images|lock|term-[12].*|wal|(wal|retired)-[\da-f]+)$/,
  /^(rejected\.txt|replaced\.json|apply-failure\.json|bootstrap-until|closed-port-\w+)$/,
  /^local-secret$/,
];
const isOwn = (name: string): boolean => OWN.some((pattern) => pattern.test(name));

const STICKY = 0o1000;

const isRoot = (): boolean => process.geteuid?.() === 0;

/** Whether this is root in another user's directory. */
export const isRootAsGuest = (directory: string): boolean =>
  isRoot() && existsSync(directory) && statSync(directory).uid !== 0;

/** Gives the files that root wrote into a data directory to the owner of that directory. */
export function returnToOwner(directory: string): void {
  if (!isRootAsGuest(directory)) return;
  const { uid, gid } = statSync(directory);
  for (const name of readdirSync(directory).filter(isOwn)) {
    for (const path of below(join(directory, name))) {
      const found = lstatSync(path, { throwIfNoEntry: false });
      // Skip hard links: they could point to any of root's files.
      if (found?.uid === 0 && (found.isDirectory() || found.nlink === 1))
        lchownSync(path, uid, gid);
    }
  }
}

/**
 * Closes what Lockstep has written to other users. The directory itself keeps its mode if it also
 * holds other files, as a home directory does. Root leaves another user's directory to that user.
 */
export function makePrivate(directory: string, warn: (text: string) => void): void {
  if (isRootAsGuest(directory)) return;
  const close = (path: string): void => {
    const found = lstatSync(path, { throwIfNoEntry: false });
    if (found && !found.isSymbolicLink() && found.mode & 0o077) chmodSync(path, found.mode & 0o700);
  };
  try {
    const names = readdirSync(directory);
    for (const name of names.filter(isOwn)) {
      for (const path of below(realpathSync(join(directory, name)))) close(path);
    }
    const { uid, mode } = statSync(directory);
    const isShared = names.some((name) => !isOwn(name) && name !== 'lost+found') || mode & STICKY;
    if (!isShared && uid === process.geteuid?.()) close(realpathSync(directory));
  } catch (error) {
    const { message } = error as Error;
    warn(
      `Other users may be able to read ${directory}: ${message}. Run: ${chownCommand(directory)}`,
    );
  }
}

/** Gives root's new directories, from `created` down to `last`, to their parent's owner. */
export function inheritOwner(created: string, last: string): void {
  const parent = dirname(resolve(created));
  if (!isRootAsGuest(parent)) return;
  const { uid, gid } = statSync(parent);
  for (let path = resolve(last); path !== parent; path = dirname(path)) lchownSync(path, uid, gid);
}

/**
 * Throws DATA_DIRECTORY_FORBIDDEN if this user cannot open these entries of a data directory.
 * Otherwise the member would fail on one file at a time, or treat its checkpoint as damaged.
 */
export function checkAccess(directory: string, entries: readonly string[]): void {
  const paths = entries.flatMap((entry) => [...below(join(directory, entry))]);
  const closed = [directory, ...paths].find((path) => !mayUse(path));
  if (closed === undefined) return;
  throw new LockstepError('DATA_DIRECTORY_FORBIDDEN', closed, chownCommand(directory));
}

/** The command with which root gives a whole data directory to this user. */
export function chownCommand(directory: string): string {
  const path = shellWord(`${resolve(directory)}/`);
  const [uid, gid] = [process.geteuid?.(), process.getegid?.()];
  // A systemd dynamic user may have a different uid outside its service.
  const isOwner = existsSync(directory) && statSync(directory).uid === uid;
  const owner = isOwner && process.platform === 'linux' ? `--reference=${path}` : `${uid}:${gid}`;
  return `chown -R ${owner} ${path}`;
}

/** Only the log and LevelDB's lock are written in place. */
function mayUse(path: string): boolean {
  try {
    const isWritten = basename(path) === 'LOCK' || /^wal\b/.test(basename(dirname(path)));
    const needsWrite = isWritten || statSync(path).isDirectory();
    accessSync(path, constants.R_OK | (needsWrite ? constants.W_OK : 0));
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EACCES';
  }
}

/** A path and everything below it that can be listed. Follows no link. */
function* below(path: string): Generator<string> {
  yield path;
  let names: string[] = [];
  try {
    if (lstatSync(path).isDirectory()) names = readdirSync(path);
  } catch {
    // It is gone, or `mayUse` reports it.
  }
  for (const name of names) yield* below(join(path, name));
}
