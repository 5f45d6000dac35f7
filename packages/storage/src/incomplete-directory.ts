// A new member writes its identity file before any data, and a restore writes it last. So data
// without that file is incomplete, and a member that started empty there would repeat tokens.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { LockstepError } from '@lockstep/model';

/** Written before a restore reads its source. It has no meaning beside an identity file. */
export const RESTORE_MARKER = 'restore-unfinished';

const namesIn = (path: string): string[] => (existsSync(path) ? readdirSync(path) : []);

/** Throws unless the directory holds a whole member, or nothing of one. */
export function refuseIncomplete(path: string): void {
  const names = namesIn(path);
  if (names.includes('identity.json')) return;
  if (names.includes(RESTORE_MARKER)) throw new LockstepError('RESTORE_UNFINISHED', path);
  const data = names
    .filter((name) => /^(images|wal(-[0-9a-f]{16})?)$/.test(name))
    .flatMap((folder) => namesIn(join(path, folder)).map((name) => `${folder}/${name}`))
    .find((name) => /\/(image-\d+|\d+\.wal)$/.test(name));
  if (data !== undefined) throw new LockstepError('IDENTITY_MISSING', path, data);
}
