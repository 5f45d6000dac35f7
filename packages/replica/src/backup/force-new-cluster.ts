import {
  type CheckpointStore,
  decodeEntry,
  type Index,
  LockstepError,
  type MemberId,
  type Revision,
  type Term,
} from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { MemberRecord } from '@lockstep/state-machine';
import { CHECKPOINT_DAMAGED, type LogState, type OpenLog } from '@lockstep/storage';
import type { CheckpointPosition } from '../checkpoint/checkpoint-writer.ts';
import {
  beginLog,
  holdsWholeHistory,
  type OpenedLog,
  openedLog,
  settled,
} from '../log/opened-log.ts';
import {
  BootstrapCheckpoint,
  type BootstrapCheckpointOptions,
  DamagedCheckpointError,
  onlyVoters,
  PAGE_BYTES,
} from './bootstrap-checkpoint.ts';

export interface ForceNewClusterOptions extends BootstrapCheckpointOptions {
  readonly member: MemberId;
  /** Cluster ids as 16 hex digits. */
  readonly formerCluster: string;
  readonly cluster: string;
  /** The former log is only read. The new log must not exist yet. */
  readonly openFormerLog: OpenLog;
  readonly openLog: OpenLog;
  /** Undefined if the member never wrote a checkpoint, so its log holds everything. */
  readonly formerCheckpoint: string | undefined;
  /** The member joined a running cluster, so its log cannot replace a damaged checkpoint. */
  readonly joined?: boolean;
  /** An entry that is known to be committed, although the log may not say so. */
  readonly committed?: Index | undefined;
  /** Used if the log holds no configuration. */
  readonly bootstrap: Configuration;
  /**
   * Encoded command that converts the state to the new cluster. A function gets the last revision
   * that is known to be committed.
   */
  readonly command: Uint8Array | ((committed: Revision) => Uint8Array);
}

export interface ForcedCluster {
  /** Last entry of the former log, whether or not it was committed. */
  readonly lastIndex: Index;
  readonly term: Term;
  readonly revisionBefore: Revision;
  readonly revision: Revision;
  /** Time of the last entry of the former log. */
  readonly wall?: number;
  /** Pass it to every state machine of this member. */
  readonly localUndone?: string | undefined;
  /** The member records of the former cluster. */
  readonly members: readonly MemberRecord[];
}

/**
 * Creates the checkpoint and log of a one-member cluster from a stopped member's data, which stays
 * unchanged. Entries not known to be committed are applied too: they may have been acknowledged.
 * Rejects with a disk error, LOG_DAMAGED, or the reason why the checkpoint is unusable.
 */
export async function forceNewCluster(options: ForceNewClusterOptions): Promise<ForcedCluster> {
  const { member, formerCluster, bootstrap, openFormerLog } = options;
  const identity = { cluster: formerCluster, member };
  const [former, state] = await openedLog(openFormerLog, identity, bootstrap);
  try {
    if (state.health === 'damaged') {
      const { file = '?', offset = 0, reason = '?' } = state.damage ?? {};
      throw new LockstepError('LOG_DAMAGED', file, offset, reason);
    }
    const commit = Math.max(state.hardState.commit, options.committed ?? 0);
    const hardState = { ...state.hardState, commit };
    const forced = await forceFrom(options, former, { ...state, hardState });
    await BootstrapCheckpoint.verify(options);
    return forced;
  } finally {
    await settled((done) => former.log.close(done));
  }
}

async function forceFrom(
  options: ForceNewClusterOptions,
  former: OpenedLog,
  state: LogState,
): Promise<ForcedCluster> {
  const { openLog, cluster, member, command } = options;
  const [checkpoint, position] = await beginWithCheckpoint(options, state);
  const { machine } = checkpoint;
  const committed = await replay(checkpoint, former, state, position).catch(async (error) => {
    await checkpoint.discard();
    throw error;
  });
  const [members, revisionBefore] = [machine.members(), machine.revision];
  const lastIndex = machine.appliedIndex;
  const lastTerm = former.log.term(lastIndex) ?? position?.term ?? 0;
  const term = Math.max(state.hardState.term, lastTerm) + 1;
  const configuration = onlyVoters([member]);
  const encoded = typeof command === 'function' ? command(committed) : command;
  const outcome = checkpoint.command(encoded, term, configuration);
  if (outcome?.kind !== 'done' || outcome.result === 0) {
    throw new LockstepError('NOT_ON_RECORD', member);
  }
  const index = await checkpoint.end();
  await beginLog(openLog, { cluster, member }, configuration, { index, term });
  const { revision, wall, localUndone } = machine;
  return { lastIndex, term, revisionBefore, revision, wall, localUndone, members };
}

/** Copies the former checkpoint, or starts empty if it is damaged and the log can replace it. */
async function beginWithCheckpoint(
  options: ForceNewClusterOptions,
  state: LogState,
): Promise<[BootstrapCheckpoint, CheckpointPosition | undefined]> {
  const checkpoint = await BootstrapCheckpoint.begin(options);
  try {
    return [checkpoint, await copyCheckpoint(options, checkpoint)];
  } catch (error) {
    const isDamage = error instanceof DamagedCheckpointError;
    if (!isDamage || !holdsWholeHistory(state, options.joined === true)) throw error;
    await checkpoint.end();
    return [await BootstrapCheckpoint.begin(options), undefined];
  }
}

async function copyCheckpoint(
  { checkpoints, formerCheckpoint }: ForceNewClusterOptions,
  checkpoint: BootstrapCheckpoint,
): Promise<CheckpointPosition | undefined> {
  if (formerCheckpoint === undefined) return undefined;
  const former = await new Promise<CheckpointStore>((resolve, reject) => {
    checkpoints.open(formerCheckpoint, false, (error, store) => {
      if (error === undefined) return resolve(store);
      const isDamage = error.code === CHECKPOINT_DAMAGED || error.code === 'ENOENT';
      reject(new (isDamage ? DamagedCheckpointError : Error)(`${error.code}: ${error.message}`));
    });
  });
  try {
    return await checkpoint.copy(former.snapshot(), `checkpoint ${formerCheckpoint}`);
  } finally {
    await settled((done) => former.close(done));
  }
}

/** Returns the last revision that is known to be committed. */
async function replay(
  checkpoint: BootstrapCheckpoint,
  former: OpenedLog,
  state: LogState,
  position: CheckpointPosition | undefined,
): Promise<Revision> {
  const { firstIndex, lastIndex } = state;
  const from = checkpoint.machine.appliedIndex + 1;
  if (from <= lastIndex && from < firstIndex) {
    throw new Error(`the checkpoint is at index ${from - 1}, but the log begins at ${firstIndex}`);
  }
  const { configuration } = position ?? state;
  let committed = checkpoint.machine.revision;
  for (let next = from; next <= lastIndex;) {
    const entries = former.log.entries(next, lastIndex + 1, PAGE_BYTES);
    if (entries === 'compacted') throw new Error(`entry ${next} is not in the log`);
    if (entries === 'pending') {
      await new Promise<void>((resolve, reject) => {
        former.available = resolve;
        former.failure.catch(reject);
      });
      continue;
    }
    for (const { index, term, data } of entries) {
      checkpoint.apply({ index, term, configuration }, decodeEntry(data));
      if (index <= state.hardState.commit) committed = checkpoint.machine.revision;
    }
    next += entries.length;
    await checkpoint.room();
  }
  return committed;
}
