import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import {
  Archive,
  isTargetUrl,
  openTarget,
  parseTimeline,
  type Target,
  type Wanted,
  type WithScratch,
} from '@lockstep/backup';
import { LockstepError } from '@lockstep/model';
import { BootstrapCheckpoint } from '@lockstep/replica';
import { createStateMachine } from '@lockstep/state-machine';
import { LevelCheckpointDirectory } from '@lockstep/storage';
import { EXTENSIONS } from '../../adapters/registry.ts';
import { onInterrupt } from '../../client/interrupt.ts';
import { nodeClock } from '../../member/node-ports.ts';
import { expandHome } from '../../settings/text-file.ts';
import { isDirectory } from '../restore-zookeeper.ts';
import { readKeyFile } from './keys.ts';

export interface ArchiveFlags {
  readonly cluster?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly wanted?: Wanted | undefined;
}

const isTimeline = (name: string): boolean => parseTimeline(name) !== undefined;

/** Tells an archive from a snapshot file and from ZooKeeper's directory. */
export const isArchive = (place: string): boolean =>
  isTargetUrl(place) ||
  /^s3:/i.test(place) ||
  (isDirectory(place) && [basename(place), ...readdirSync(place)].some(isTimeline));

/** `place` may also be the folder of one cluster. The caller closes `archive.target`. */
export async function openArchive(
  place: string,
  flags: ArchiveFlags,
): Promise<{ archive: Archive; cluster: string | undefined }> {
  const decrypt = await readKeyFile(flags.keyFile);
  const folder = [basename(place)].find(isTimeline);
  let target: Target;
  try {
    target = await openTarget(expandHome(folder === undefined ? place : dirname(place)));
  } catch (error) {
    throw new LockstepError('INVALID_OPTION', 'archive', 'address', (error as Error).message);
  }
  return { archive: await Archive.open(target, decrypt), cluster: flags.cluster ?? folder };
}

export const withScratch: WithScratch = async (use) => {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-restore-'));
  const remove = (): void => rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  const dismiss = onInterrupt(remove);
  try {
    const checkpoint = await BootstrapCheckpoint.begin({
      images: new LevelCheckpointDirectory(directory),
      image: 'scratch',
      clock: nodeClock,
      createStateMachine: (sink) =>
        createStateMachine({
          extensions: EXTENSIONS,
          image: sink,
          bootstrap: { clusterId: 0n, members: [], options: {} },
        }),
    });
    const result = await use(checkpoint).catch(async (error: unknown) => {
      await checkpoint.end().catch(() => {});
      throw error;
    });
    await checkpoint.end();
    return result;
  } finally {
    remove();
    dismiss();
  }
};
