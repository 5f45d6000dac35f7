// A member that takes etcd's place starts with etcd's settings, so its --data-dir is etcd's. Its
// own data is in a subdirectory there, beside etcd's `member`.
import { existsSync } from 'node:fs';
import { join } from 'node:path';

export const MOVED_SUBDIRECTORY = 'lockstep-member';

export const etcdDatabaseIn = (directory: string): string =>
  join(directory, 'member', 'snap', 'db');

/** The subdirectory that a restore has made in etcd's data directory, if there is one. */
export function movedDirectoryIn(directory: string): string | undefined {
  const moved = join(directory, MOVED_SUBDIRECTORY);
  return existsSync(moved) && !existsSync(join(directory, 'identity.json')) ? moved : undefined;
}
