import type { RaftConfig, RecoveringRaft } from '@lockstep/raft';

type Position = 'role' | 'leader' | 'term' | 'commit' | 'lastIndex' | 'status';
type Inputs = 'tick' | 'step' | 'propose' | 'readIndex';
type Outputs = 'hasReady' | 'ready' | 'appendDone' | 'appliedTo' | 'logAvailable';
type Membership = 'proposeConfiguration' | 'applyConfiguration' | 'transferLeader';
type Recovery = 'reportSnapshot' | 'snapshotInstalled' | 'restore' | 'abstainThrough';
type Hints = 'leaderLinkLost' | 'reportUnreachable' | 'reportAlive' | 'compacted' | 'campaign';
type Deferral = 'deferring' | 'sendDeferred' | 'reportSlowQuorum' | 'awaitedBy';

/**
 * The consensus that a replica drives: calls go in, and all work comes out as a `Ready`. Hints and
 * deferral are optional. The types are Raft's, because the log and the peer frames store them.
 * `engineContract` of @lockstep/replica/testing checks the rules that an engine must keep.
 */
export type Engine = Pick<RecoveringRaft, Position | Inputs | Outputs | Membership | Recovery> &
  Partial<Pick<RecoveringRaft, Hints | Deferral>>;

export type CreateEngine = (config: RaftConfig) => Engine;
