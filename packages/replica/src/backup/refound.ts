import {
  decodeEntry,
  type ImageStore,
  type Index,
  LockstepError,
  type MemberId,
  type Revision,
  type Term,
} from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { MemberRecord } from '@lockstep/state-machine';
import { IMAGE_DAMAGED, type LogState, type OpenLog } from '@lockstep/storage';
import type { ImagePosition } from '../image/image-writer.ts';
import {
  beginLog,
  holdsWholeHistory,
  type OpenedLog,
  openedLog,
  settled,
} from '../log/opened-log.ts';
import {
  DamagedImageError,
  Founding,
  type FoundingOptions,
  onlyVoters,
  PAGE_BYTES,
} from './founding.ts';

export interface RefoundOptions extends FoundingOptions {
  readonly member: MemberId;
  /** Cluster ids as 16 hex digits. */
  readonly formerCluster: string;
  readonly cluster: string;
  /** The former log is read, the other one made: it must not exist yet. */
  readonly openFormerLog: OpenLog;
  readonly openLog: OpenLog;
  /** Undefined: the member never wrote one, and its log holds everything. */
  readonly formerImage: string | undefined;
  /** The member joined a running cluster, so its log cannot replace a damaged image. */
  readonly joined?: boolean;
  /** Configuration of a log that holds none. */
  readonly bootstrap: Configuration;
  /** Encoded command that makes the state that of the new cluster. */
  readonly command: Uint8Array;
}

export interface Refounded {
  /** Last entry of the former log, whether or not it was committed. */
  readonly lastIndex: Index;
  readonly term: Term;
  readonly revisionBefore: Revision;
  readonly revision: Revision;
  /** Time of the last entry of the former log. */
  readonly wall?: number;
  /** As on record before. */
  readonly members: readonly MemberRecord[];
}

/**
 * Makes image and log of a new cluster of one member out of those of a stopped member, beside them:
 * nothing of the former ones changes. Every entry of the log counts, also those that were not known
 * to be committed, since each of them may have been acknowledged. Rejects with the device's error,
 * LOG_DAMAGED, or what makes the image unusable.
 */
export async function refound(options: RefoundOptions): Promise<Refounded> {
  const { member, formerCluster, bootstrap, openFormerLog } = options;
  const identity = { cluster: formerCluster, member };
  const [former, state] = await openedLog(openFormerLog, identity, bootstrap);
  try {
    if (state.health === 'damaged') {
      const { file = '?', offset = 0, reason = '?' } = state.damage ?? {};
      throw new LockstepError('LOG_DAMAGED', file, offset, reason);
    }
    return await refoundFrom(options, former, state);
  } finally {
    await settled((done) => former.log.close(done));
  }
}

async function refoundFrom(
  options: RefoundOptions,
  former: OpenedLog,
  state: LogState,
): Promise<Refounded> {
  const { openLog, cluster, member, command } = options;
  const [founding, position] = await beginWithImage(options, state);
  const { machine } = founding;
  await replay(founding, former, state, position);
  const [members, revisionBefore] = [machine.members(), machine.revision];
  const lastIndex = machine.appliedIndex;
  const lastTerm = former.log.term(lastIndex) ?? position?.term ?? 0;
  const term = Math.max(state.hardState.term, lastTerm) + 1;
  const configuration = onlyVoters([member]);
  const outcome = founding.command(command, term, configuration);
  if (outcome?.kind !== 'done' || outcome.result === 0) {
    throw new LockstepError('NOT_ON_RECORD', member);
  }
  const index = await founding.end();
  await beginLog(openLog, { cluster, member }, configuration, { index, term });
  const { revision, wall } = machine;
  return { lastIndex, term, revisionBefore, revision, wall, members };
}

/** Begins with the former image; without it when it is damaged and the log can replace it. */
async function beginWithImage(
  options: RefoundOptions,
  state: LogState,
): Promise<[Founding, ImagePosition | undefined]> {
  const founding = await Founding.begin(options);
  try {
    return [founding, await copyImage(options, founding)];
  } catch (error) {
    const isDamage = error instanceof DamagedImageError;
    if (!isDamage || !holdsWholeHistory(state, options.joined === true)) throw error;
    await founding.end();
    return [await Founding.begin(options), undefined];
  }
}

async function copyImage(
  { images, formerImage }: RefoundOptions,
  founding: Founding,
): Promise<ImagePosition | undefined> {
  if (formerImage === undefined) return undefined;
  const former = await new Promise<ImageStore>((resolve, reject) => {
    images.open(formerImage, false, (error, store) => {
      if (error === undefined) return resolve(store);
      const isDamage = error.code === IMAGE_DAMAGED || error.code === 'ENOENT';
      reject(new (isDamage ? DamagedImageError : Error)(`${error.code}: ${error.message}`));
    });
  });
  try {
    return await founding.copy(former.snapshot(), `image ${formerImage}`);
  } finally {
    await settled((done) => former.close(done));
  }
}

async function replay(
  founding: Founding,
  former: OpenedLog,
  state: LogState,
  position: ImagePosition | undefined,
): Promise<void> {
  const { firstIndex, lastIndex } = state;
  const from = founding.machine.appliedIndex + 1;
  if (from <= lastIndex && from < firstIndex) {
    throw new Error(`the checkpoint is at index ${from - 1}, but the log begins at ${firstIndex}`);
  }
  const { configuration } = position ?? state;
  for (let next = from; next <= lastIndex; ) {
    const entries = former.log.entries(next, lastIndex + 1, PAGE_BYTES);
    if (entries === 'compacted') throw new Error(`entry ${next} is not in the log`);
    if (entries === 'pending') {
      await new Promise<void>((resolve) => {
        former.available = resolve;
      });
      continue;
    }
    for (const { index, term, data } of entries) {
      founding.apply({ index, term, configuration }, decodeEntry(data));
    }
    next += entries.length;
    await founding.room();
  }
}
