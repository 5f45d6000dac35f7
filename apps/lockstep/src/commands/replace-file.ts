import { lchownSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { syncName } from '@lockstep/storage';

/** Where a file or folder is written before it gets its name. A shell's `*` does not match it. */
export const draftOf = (path: string): string => join(dirname(path), `.${basename(path)}.new`);

export const isDraft = (name: string): boolean => /^\..+\.new$/.test(name);

export const privateMode = (text: string): number => (text.startsWith('#!') ? 0o700 : 0o600);

/** Replaces atomically and durably, so that nothing reads a partial file, even after a crash. */
export function replaceFile(path: string, text: string, mode = privateMode(text)): void {
  const draft = draftOf(path);
  rmSync(draft, { force: true });
  writeFileSync(draft, text, { flag: 'wx', mode, flush: true });
  // Root may renew the files of a member that runs as another user.
  const owner = statSync(path, { throwIfNoEntry: false });
  if (owner !== undefined && process.getuid?.() === 0) lchownSync(draft, owner.uid, owner.gid);
  renameSync(draft, path);
  syncName(path);
}
