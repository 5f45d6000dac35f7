// A restore into a new directory leaves the old one where the member's settings point. A later
// start with those settings would run the old cluster, whose fencing tokens are lower. So the
// restore leaves a note in the old directory.
//
// If the old member was running during the restore, the restore may be a test of the backup, and
// must not stop that member from restarting. Its note therefore only causes a warning.
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LockstepError } from '@lockstep/model';
import type { DataIdentity } from '@lockstep/storage';
import { syncName } from '@lockstep/storage';

const FILE = 'replaced.json';

export interface Replacement {
  /** The absolute path of the restored directory. */
  readonly restoredInto: string;
  readonly wasRunning: boolean;
}

/** A recovery or restore in the directory changes its cluster or uuid, which ends the note. */
type Note = Replacement & Pick<DataIdentity, 'uuid' | 'cluster'>;

export function recordReplacement(
  path: string,
  { uuid, cluster }: DataIdentity,
  replacement: Replacement,
): void {
  const note: Note = { uuid, cluster, ...replacement };
  const file = join(path, FILE);
  // A note that a crash or a full disk has cut short would stop the member.
  writeFileSync(`${file}.new`, `${JSON.stringify(note)}\n`, { flush: true });
  renameSync(`${file}.new`, file);
  syncName(file);
}

/** Throws DATA_DIRECTORY_REPLACED, or warns, if a restore has left a note in this directory. */
export function refuseReplaced(
  path: string,
  { uuid, cluster }: DataIdentity,
  warn: (text: string) => void,
): void {
  const file = join(path, FILE);
  if (!existsSync(file)) return;
  const note = parseNote(readFileSync(file, 'utf8'));
  if (note !== undefined && (note.uuid !== uuid || note.cluster !== cluster)) return;
  if (!note?.wasRunning) {
    const restored = note?.restoredInto ?? 'the restored directory';
    throw new LockstepError('DATA_DIRECTORY_REPLACED', path, restored, file);
  }
  warn(
    `This member was restored into ${note.restoredInto}, but starts on its old data in ${path}. ` +
      `To use the restored data, stop it and change data-dir. After a rehearsal, delete ${file}.`,
  );
}

/** Undefined for a damaged note, which still stops the member. */
function parseNote(text: string): Note | undefined {
  try {
    const note = JSON.parse(text) as Note;
    const texts = [note.uuid, note.cluster, note.restoredInto];
    return texts.every((one) => typeof one === 'string') ? note : undefined;
  } catch {
    return undefined;
  }
}
