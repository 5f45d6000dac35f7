// A data directory may be a mount point, so a restore cannot build it elsewhere and rename it.
// Instead, a marker keeps members out until the identity file is written.
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { LockstepError } from '@lockstep/model';
import {
  makeDurableDirectory,
  RESTORE_MARKER,
  refuseIncomplete,
  syncName,
} from '@lockstep/storage';
import { onInterrupt } from '../../client/interrupt.ts';
import { removeTree } from '../../client/remove-tree.ts';
import { whileLocked } from '../../member/locked-directory.ts';
import { inheritOwner } from '../../member/ownership.ts';

export const CHECKPOINT = 'image-1';
export const LOG = 'wal';

const remove = (...path: string[]): void => removeTree(join(...path));

/** A restore overwrites only what an unfinished restore has left. */
export function refuseOccupied(directory: string): void {
  if (existsSync(join(directory, 'identity.json'))) {
    const why = 'it holds a member already; restore into an empty directory';
    throw new LockstepError('INVALID_OPTION', '--data-dir', directory, why);
  }
  if (existsSync(join(directory, RESTORE_MARKER))) return;
  refuseIncomplete(directory);
  const log = join(directory, LOG);
  if (existsSync(log) && readdirSync(log).length > 0) {
    const why = `${log} holds other files; restore into an empty directory`;
    throw new LockstepError('INVALID_OPTION', '--data-dir', directory, why);
  }
}

/**
 * `write` must write the identity file last. If it fails or is interrupted, its files are removed.
 * The marker stays, because a service may start there next.
 */
export async function restoreInto(directory: string, write: () => Promise<void>): Promise<void> {
  const [checkpoints, marker] = [resolve(directory, 'images'), join(directory, RESTORE_MARKER)];
  const created = makeDurableDirectory(checkpoints, 0o700);
  if (created !== undefined) inheritOwner(created, checkpoints);
  await whileLocked(directory, async () => {
    refuseOccupied(directory);
    const undo = (): void => {
      // Another thread may be about to rename this file.
      remove(directory, 'identity.json.new');
      if (existsSync(join(directory, 'identity.json'))) return;
      remove(directory, LOG);
      remove(checkpoints, CHECKPOINT);
    };
    const dismiss = onInterrupt(undo);
    try {
      if (!existsSync(marker)) writeFileSync(marker, '', { flag: 'wx' });
      syncName(marker);
      remove(directory, LOG);
      await write();
      remove(marker);
    } catch (error) {
      undo();
      throw error;
    } finally {
      dismiss();
    }
  });
}
