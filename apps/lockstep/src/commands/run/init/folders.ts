// Writes folders that only their owner can read: they hold private keys.
import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeDurableDirectory, syncName } from '@lockstep/storage';
import { draftOf, isDraft, privateMode } from '../../replace-file.ts';

/** The text of each file, by name. */
export type Folder = Readonly<Record<string, string>>;

/**
 * Writes all folders or none, and throws if one exists. A crash leaves each folder whole or as a
 * draft. `prepare` runs before the first folder gets its name.
 */
export function createFolders(folders: ReadonlyMap<string, Folder>, prepare?: () => void): void {
  const paths = [...folders.keys()];
  const existing = paths.find((path) => existsSync(path));
  if (existing !== undefined) throw new Error(`${existing} exists; move it away first`);
  const created = paths.map(draftOf);
  try {
    for (const [path, files] of folders) writeFolder(draftOf(path), files);
    prepare?.();
    for (const path of paths) {
      renameSync(draftOf(path), path);
      created.push(path);
      syncName(path);
    }
  } catch (error) {
    for (const path of created) rmSync(path, { recursive: true, force: true });
    throw error;
  }
}

/** The folders in a directory that have this file, in order of name. */
export function foldersWith(directory: string, file: string): string[] {
  const names = existsSync(directory) ? readdirSync(directory).sort() : [];
  return names
    .filter((name) => !isDraft(name))
    .map((name) => join(directory, name))
    .filter((path) => existsSync(join(path, file)));
}

function writeFolder(folder: string, files: Folder): void {
  rmSync(folder, { recursive: true, force: true });
  for (const [name, text] of Object.entries(files)) {
    makeDurableDirectory(dirname(join(folder, name)), 0o700);
    writeFileSync(join(folder, name), text, { flag: 'wx', mode: privateMode(text), flush: true });
    syncName(join(folder, name));
  }
}
