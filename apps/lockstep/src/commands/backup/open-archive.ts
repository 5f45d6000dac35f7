import { mkdtempSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, extname, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import {
  Archive,
  isTargetUrl,
  openTarget,
  parseTimeline,
  type Target,
  TargetError,
  type TargetFault,
  type Wanted,
  type WithScratch,
} from '@lockstep/backup';
import { LockstepError } from '@lockstep/model';
import { BootstrapCheckpoint } from '@lockstep/replica';
import { createStateMachine } from '@lockstep/state-machine';
import { LevelCheckpointDirectory } from '@lockstep/storage';
import { EXTENSIONS } from '../../adapters/registry.ts';
import { onInterrupt } from '../../client/interrupt.ts';
import { removeTree } from '../../client/remove-tree.ts';
import { noteProgress, stallLimitMs, unwatched } from '../../client/stall-limit.ts';
import { nodeClock } from '../../member/node-ports.ts';
import { expandHome } from '../../settings/text-file.ts';
import { isDirectory } from '../migration/zookeeper/restore.ts';
import { readKeyFile } from './keys.ts';

export interface ArchiveFlags {
  readonly cluster?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly wanted?: Wanted | undefined;
}

const isTimeline = (name: string): boolean => parseTimeline(name) !== undefined;

/** Tells an archive from a snapshot file and from ZooKeeper's directory. */
export const isArchive = (place: string): boolean =>
  isTargetUrl(place) || /^s3:/i.test(place) || holdsTimeline(place);

function holdsTimeline(place: string): boolean {
  try {
    return isDirectory(place) && [basename(place), ...readdirSync(place)].some(isTimeline);
  } catch (error) {
    // Only a target can read a share that refuses root. If even `stat` fails, the name must tell.
    const { code, syscall } = error as NodeJS.ErrnoException;
    const isFolder = syscall === 'scandir' || extname(place) === '';
    if (code === 'EACCES' && isFolder && process.getuid?.() === 0) return true;
    throw error;
  }
}

/** A refusal may pass too, so it counts as damage only when it repeats. */
const RETRIES: Partial<Record<TargetFault, number>> = { busy: 6, denied: 2, failed: 2 };
const FIRST_PAUSE_MS = 500;

/** Waits before the next attempt, or throws the error. */
async function backOff(error: unknown, retries: number, signal?: AbortSignal): Promise<void> {
  if (!(error instanceof TargetError) || retries >= (RETRIES[error.fault] ?? 0)) throw error;
  await unwatched(setTimeout(FIRST_PAUSE_MS * 2 ** retries, undefined, { signal }));
}

/** Repeats failed reads. A target limits its own calls, so a slow one does not count as a stall. */
const patient = (target: Target): Target => ({
  url: target.url,
  put: (...args) => target.put(...args),
  async *get(name, signal) {
    for (let [retries, delivered] = [0, 0]; ; retries++) {
      try {
        let read = 0;
        for await (const chunk of target.get(name, signal)) {
          noteProgress();
          read += chunk.length;
          if (read <= delivered) continue;
          yield chunk.subarray(delivered - read);
          delivered = read;
        }
        return;
      } catch (error) {
        await backOff(error, retries, signal);
      }
    }
  },
  async list(...args) {
    for (let retries = 0; ; retries++) {
      try {
        return await unwatched(target.list(...args));
      } catch (error) {
        await backOff(error, retries);
      }
    }
  },
  delete: (...args) => target.delete(...args),
  close: () => target.close(),
});

/** `place` may also be the folder of one cluster. The caller closes `archive.target`. */
export async function openArchive(
  place: string,
  flags: ArchiveFlags,
): Promise<{ archive: Archive; cluster: string | undefined }> {
  const decrypt = await readKeyFile(flags.keyFile);
  const folder = [basename(place)].find(isTimeline);
  // Three attempts end in half of the limit, so that the target's own error names the cause.
  const timeoutMs = Math.ceil(stallLimitMs() / 6);
  let target: Target;
  try {
    target = await openTarget(expandHome(folder === undefined ? place : dirname(place)), {
      timeoutMs,
      readsAsOwner: true,
    });
  } catch (error) {
    throw new LockstepError('INVALID_OPTION', 'archive', 'address', (error as Error).message);
  }
  const archive = await Archive.open(patient(target), decrypt);
  return { archive, cluster: flags.cluster ?? folder };
}

export const withScratch: WithScratch = (use) =>
  inScratchDirectory((options) => build(options, use));

/** Also loads the result, as a restore does. */
export const withVerifiedScratch: WithScratch = (use) =>
  inScratchDirectory(async (options) => {
    const result = await build(options, use);
    await BootstrapCheckpoint.verify(options);
    return result;
  });

type ScratchOptions = Parameters<typeof BootstrapCheckpoint.begin>[0];

async function build<T>(
  options: ScratchOptions,
  use: (checkpoint: BootstrapCheckpoint) => Promise<T>,
): Promise<T> {
  const checkpoint = await BootstrapCheckpoint.begin(options);
  const result = await use(checkpoint).catch(async (error: unknown) => {
    await checkpoint.discard();
    throw error;
  });
  await checkpoint.end();
  return result;
}

async function inScratchDirectory<T>(use: (options: ScratchOptions) => Promise<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-restore-'));
  const remove = (): void => removeTree(directory);
  const dismiss = onInterrupt(remove);
  try {
    return await use({
      checkpoints: new LevelCheckpointDirectory(directory, { waitsForSpace: false }),
      checkpoint: 'scratch',
      clock: nodeClock,
      createStateMachine: (sink) =>
        createStateMachine({
          extensions: EXTENSIONS,
          image: sink,
          bootstrap: { clusterId: 0n, members: [], options: {} },
        }),
    });
  } finally {
    remove();
    dismiss();
  }
}
