import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LockstepError } from '@lockstep/model';
import type { DataIdentity } from '@lockstep/storage';

const FILE = 'rejected.txt';

/** `recover` and `snapshot restore` create a new cluster, to which the file does not apply. */
const headOf = ({ uuid, cluster }: DataIdentity): string =>
  `directory ${uuid} of cluster ${cluster}\n`;

/**
 * Records that the member stopped because its directory is outdated or its history diverged. The
 * evidence is only in the peers' memory, so repeated restarts would eventually be admitted.
 */
export function recordRejection(path: string, identity: DataIdentity, error: Error): void {
  if (!(error instanceof LockstepError)) return;
  if (error.code !== 'DATA_DIRECTORY_OUTDATED' && error.code !== 'HISTORY_DIVERGED') return;
  const text = `${headOf(identity)}${error.message}; ${error.hint}\n`;
  try {
    writeFileSync(join(path, FILE), text, { flush: true });
  } catch {
    // The member stops in any case, and logs the cause that matters.
  }
}

/** Throws DATA_DIRECTORY_REJECTED when `recordRejection` has marked this directory. */
export function refuseRejected(path: string, identity: DataIdentity): void {
  const file = join(path, FILE);
  if (!existsSync(file)) return;
  const [text, head] = [readFileSync(file, 'utf8'), headOf(identity)];
  if (!text.startsWith(head)) return;
  throw new LockstepError('DATA_DIRECTORY_REJECTED', text.slice(head.length).trim(), file);
}
