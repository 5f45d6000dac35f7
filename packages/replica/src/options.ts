import type {
  CheckpointDirectory,
  Clock,
  Done,
  FileError,
  Incarnation,
  Index,
  MemberId,
  Network,
  PeerAddress,
  Random,
  Scheduler,
} from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import {
  type CheckpointSink,
  HASH_CHECK_ENTRIES,
  type StateMachine,
} from '@lockstep/state-machine';
import type { LogIdentity, OpenLog } from '@lockstep/storage';
import type { ReplicaObserver } from './contract.ts';
import type { CreateEngine } from './engine.ts';

/** What the data directory stores besides the log and checkpoints. */
export interface MemberDirectory {
  /** Name of the active checkpoint. Undefined before the first. */
  readonly checkpoint: string | undefined;
  /** Takes the next incarnation; durable before `done`. */
  nextIncarnation(done: (error: FileError | undefined, incarnation: Incarnation) => void): void;
  /** Activates another checkpoint, atomically and durably before `done`. */
  switchCheckpoint(name: string, done: Done): void;
}

/** The first log entry of a restored cluster. The member serves once that entry is applied. */
export interface RestoredStart {
  /** Index of the restored state; the log begins after it. */
  readonly index: Index;
  /** Running clients wait for this cluster, so its first election does not wait for a timeout. */
  readonly isUrgent?: boolean;
  /** Commands of the entry. Called at a leader whose log is still empty. */
  commands(state: StateMachine, wallMs: number): readonly Uint8Array[];
}

export interface ReplicaOptions {
  readonly identity: LogIdentity;
  /** Taken from the directory and durable before the network was opened. */
  readonly incarnation: Incarnation;
  /** Configuration of a new cluster. One in the log or the checkpoint takes precedence. */
  readonly bootstrap: Configuration;
  /**
   * This member joins a running cluster: a fresh directory starts by fetching the state from the
   * leader, whatever `createStateMachine` bootstraps. `bootstrap` then is the cluster's present
   * configuration, with this member as learner or not in it at all.
   */
  readonly joins?: boolean;
  /** Where the members of `bootstrap` listen; later ones come from the replicated records. */
  readonly peers: readonly PeerAddress[];

  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
  readonly network: Network;
  /** Default: `createRaft`. All members of a cluster must use the same engine. */
  readonly createEngine?: CreateEngine | undefined;
  readonly openLog: OpenLog;
  readonly checkpoints: CheckpointDirectory;
  readonly directory: MemberDirectory;
  readonly createStateMachine: (checkpoint: CheckpointSink) => StateMachine;
  /** Encoded `hello` command that opens an incarnation. */
  readonly hello: (incarnation: Incarnation) => Uint8Array;
  /**
   * Commands of a cluster's very first entry, which seed the cluster options. The first leader's
   * values apply to all members.
   */
  readonly formation?: readonly Uint8Array[];
  /**
   * The level in `hello`. With it, a new cluster starts at the level that its started members
   * support. Left out: it stays at level 1 until all members have said hello.
   */
  readonly featureLevel?: number;
  /** The level at which this member holds the cluster. Its `hello` and handshake must agree. */
  readonly heldLevel?: number | undefined;
  /** Set for a member whose directory was made by `restore` or `forceNewCluster`. */
  readonly restored?: RestoredStart;
  /** Command that carries the majority's state hash at an index; left out: no checks are made. */
  readonly hashCheck?: (index: number, hash: string) => Uint8Array;

  readonly heartbeatMs?: number;
  readonly electionMs?: number;
  /** How long a client waits for its command, read index or renewal. */
  readonly requestTimeoutMs?: number;
  readonly tuning?: Partial<Tuning>;

  /** The member has stopped itself: a broken invariant, or a device that failed. */
  readonly onFatal: (error: Error) => void;
  /** Lines about the cluster as a whole have a topic. */
  readonly log?: (text: string, topic?: 'leader' | 'membership' | 'snapshot') => void;
  /** A request was refused because too many are waiting. */
  readonly onOverload?: () => void;
  readonly observer?: ReplicaObserver | undefined;
}

export interface Tuning {
  readonly tickMs: number;
  readonly checkpointFlushMs: number;
  /** A growing checkpoint batch waits up to this many flush intervals. Default: 5. */
  readonly checkpointFlushIntervalsMax?: number;
  /** Growth in one flush interval that makes a checkpoint batch wait. Default: any. */
  readonly flushGrowthBytes?: number;
  /** Entries that only renew leases wait this long for a checkpoint batch. 0: like the others. */
  readonly renewalsFlushMs?: number;
  readonly checkpointFlushBytes: number;
  readonly checkpointSyncMs: number;
  readonly checkpointSyncBytes: number;
  readonly checkpointBacklogBytesMax: number;
  /** The log is compacted when it exceeds either limit. */
  readonly logBytesMax: number;
  readonly logEntriesMax: number;
  /** Entries kept after compaction, for lagging followers. */
  readonly logEntriesTrailing: number;
  readonly snapshotChunkBytes: number;
  readonly snapshotChunksInFlight: number;
  readonly renewalIntervalMs: number;
  /** Limit on this member's commands that are sent to the leader and not yet applied. */
  readonly forwardBytesMax: number;
  /** Rate at which the log and checkpoint are reread and verified. 0 disables scrubbing. */
  readonly scrubBytesPerSecond: number;
  /** Minimum time between the starts of two scrubbing rounds. */
  readonly scrubIntervalMs: number;
  /** State hashes are compared at the multiples of this index. */
  readonly hashCheckEntries: number;
  /** An append request carries at least one entry, and more up to both limits. */
  readonly appendBytesMax: number;
  readonly appendEntriesMax: number;
  readonly inflightAppendsMax: number;
  readonly inflightBytesMax: number;
  readonly uncommittedBytesMax: number;
  /** Page of committed entries handed to the state machine in one piece. */
  readonly committedBytesMax: number;
  /** Longest time for which a leader holds back messages from an idle follower. A deferred
   * command waits twice as long. 0: nothing waits. */
  readonly deferralMs?: number;
  /** False starts all clients' work at once, without the scheduler. Default: true. */
  readonly isFair?: boolean;
}

const MIB = 1024 * 1024;

export const DEFAULT_TUNING: Tuning = {
  tickMs: 50,
  checkpointFlushMs: 100,
  renewalsFlushMs: 60_000,
  checkpointFlushBytes: 4 * 1024 * 1024,
  checkpointSyncMs: 3000,
  checkpointSyncBytes: 32 * 1024 * 1024,
  checkpointBacklogBytesMax: 64 * 1024 * 1024,
  logBytesMax: 64 * 1024 * 1024,
  logEntriesMax: 100_000,
  logEntriesTrailing: 10_000,
  snapshotChunkBytes: 1024 * 1024,
  snapshotChunksInFlight: 4,
  renewalIntervalMs: 50,
  forwardBytesMax: 16 * 1024 * 1024,
  scrubBytesPerSecond: 1024 * 1024,
  scrubIntervalMs: 10 * 60 * 1000,
  hashCheckEntries: HASH_CHECK_ENTRIES,
  appendBytesMax: 1 * MIB,
  appendEntriesMax: 1024,
  inflightAppendsMax: 256,
  inflightBytesMax: 16 * MIB,
  uncommittedBytesMax: 64 * MIB,
  committedBytesMax: 4 * MIB,
  deferralMs: 5,
};

export interface Settings extends Tuning {
  readonly member: MemberId;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly requestTimeoutMs: number;
}

export function settingsOf(options: ReplicaOptions): Settings {
  const { heartbeatMs = 100, electionMs = 1000 } = options;
  const tickMs = Math.min(DEFAULT_TUNING.tickMs, Math.max(1, Math.floor(heartbeatMs / 2)));
  return {
    ...DEFAULT_TUNING,
    tickMs,
    ...options.tuning,
    member: options.identity.member,
    heartbeatMs,
    electionMs,
    requestTimeoutMs: options.requestTimeoutMs ?? 5000 + 2 * electionMs,
  };
}
