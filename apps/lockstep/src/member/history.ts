import { join } from 'node:path';
import { directoryFiles, Journal } from '@lockstep/journal';
import type { Logger } from 'pino';
import { parseDuration } from '../settings/option-value.ts';
import type { Settings } from '../settings/settings.ts';
import type { MemberData } from './data.ts';

/** Opens the lock history of a data directory. Call it before the replica opens. */
export async function openJournal(
  settings: Settings,
  data: MemberData,
  log: Logger,
): Promise<Journal> {
  const bytesMax = Number(settings['history-max-bytes']);
  if (bytesMax === 0) return new Journal();
  const { cluster, uuid, restoredIndex = 0 } = data.directory.identity;
  const journal = await Journal.open({
    files: directoryFiles(join(data.path, 'history')),
    bytesMax,
    retentionMs: parseDuration(settings['history-retention'])!,
    origin: `${cluster} ${uuid}`,
    inherits: restoredIndex > 0,
    warn: (text) => log.warn(text),
  });
  // A start replays the log from the checkpoint. So a kill loses nothing if the journal is ahead.
  data.checkpoints.beforeWrite = () => journal.flush();
  return journal;
}
