import type { Index, MemberId, Revision } from '@lockstep/model';
import type { StateMachine } from '@lockstep/state-machine';
import type { OpenLog } from '@lockstep/storage';
import { beginLog } from '../log/opened-log.ts';
import {
  BootstrapCheckpoint,
  type BootstrapCheckpointOptions,
  onlyVoters,
} from './bootstrap-checkpoint.ts';

/** The members that bootstrap the restored cluster. */
export interface InitialMembers {
  readonly member: MemberId;
  readonly voters: readonly MemberId[];
  readonly learners?: readonly MemberId[];
  /** Encoded command that converts the state to the new cluster. */
  readonly command: Uint8Array;
}

export interface RestoreOptions extends BootstrapCheckpointOptions {
  /** Cluster id as 16 hex digits. */
  readonly cluster: string;
  readonly openLog: OpenLog;
  /** Loads the backup, by copying a checkpoint or by applying commands. */
  fill(checkpoint: BootstrapCheckpoint): Promise<void>;
  founders(state: StateMachine): InitialMembers;
}

export interface Restored {
  readonly member: MemberId;
  readonly index: Index;
  readonly revisionBefore: Revision;
  readonly revision: Revision;
  /** Time of the last entry that the backup holds; 0 when it has none. */
  readonly wall?: number;
  /** Pass it to every state machine of this member. */
  readonly localUndone?: string | undefined;
}

/** The new term must exceed every term in the backup. */
const TERMS_AHEAD = 1;

/**
 * Creates a new cluster's checkpoint and log from a backup. Every initial member runs this on the
 * same backup and gets the same state.
 */
export async function restore(options: RestoreOptions): Promise<Restored> {
  const restored = await build(options);
  await BootstrapCheckpoint.verify(options);
  return restored;
}

async function build(options: RestoreOptions): Promise<Restored> {
  const { openLog, cluster } = options;
  const checkpoint = await BootstrapCheckpoint.begin(options);
  const { machine } = checkpoint;
  await options.fill(checkpoint);
  const revisionBefore = machine.revision;
  const { member, voters, learners = [], command } = options.founders(machine);
  const configuration = { ...onlyVoters(voters), learners };
  const term = machine.appliedTerm + TERMS_AHEAD;
  checkpoint.command(command, term, configuration);
  const index = await checkpoint.end();
  await beginLog(openLog, { cluster, member }, configuration, { index, term });
  const { revision, wall, localUndone } = machine;
  return { member, index, revisionBefore, revision, wall, localUndone };
}
