// Writes folders that only their owner can read: they hold private keys.
import {
  existsSync,
  lchownSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';

/** The text of each file, by name. */
export type Folder = Readonly<Record<string, string>>;

/** Writes all folders or none. Throws if one exists. */
export function createFolders(folders: ReadonlyMap<string, Folder>): void {
  const existing = [...folders.keys()].find((path) => existsSync(path));
  if (existing !== undefined) throw new Error(`${existing} exists; move it away first`);
  const created: string[] = [];
  try {
    for (const [path, files] of folders) {
      mkdirSync(join(path, '..'), { recursive: true, mode: 0o700 });
      mkdirSync(path, { mode: 0o700 });
      created.push(path);
      for (const [name, text] of Object.entries(files)) write(join(path, name), text);
    }
  } catch (error) {
    for (const path of created) rmSync(path, { recursive: true, force: true });
    throw error;
  }
}

/** Replaces atomically, so that a running member never reads a partial file. */
export function replaceFile(path: string, text: string): void {
  const next = `${path}.new`;
  rmSync(next, { force: true });
  write(next, text);
  keepOwner(next, path);
  renameSync(next, path);
}

/** The folders in a directory that have this file, in order of name. */
export function foldersWith(directory: string, file: string): string[] {
  const names = existsSync(directory) ? readdirSync(directory).sort() : [];
  return names.map((name) => join(directory, name)).filter((path) => existsSync(join(path, file)));
}

function write(path: string, text: string): void {
  const mode = text.startsWith('#!') ? 0o700 : 0o600;
  writeFileSync(path, text, { flag: 'wx', mode, flush: true });
}

/** Root may renew the files of a member that runs as another user. */
function keepOwner(next: string, former: string): void {
  const owner = statSync(former, { throwIfNoEntry: false });
  if (owner !== undefined && process.getuid?.() === 0) lchownSync(next, owner.uid, owner.gid);
}
