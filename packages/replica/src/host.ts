// What the parts of a member share. Each part names what it uses, and `Parts` supplies it.
import type { MemberId } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { StateMachine } from '@lockstep/state-machine';
import type { LogStore } from '@lockstep/storage';
import type { PeerMessage } from '@lockstep/transport';
import type { CheckpointWriter } from './checkpoint/checkpoint-writer.ts';
import type { Engine } from './engine.ts';
import type { LogCompaction } from './log/log-compaction.ts';
import type { ReplicaOptions, Settings } from './options.ts';
import type { Applier } from './requests/applier.ts';
import type { Forwarder } from './requests/forwarder.ts';
import type { EntryTimes } from './requests/proposer.ts';
import type { Renewals } from './requests/renewals.ts';
import type { Subscribers } from './requests/subscribers.ts';

export interface LoopControl {
  readonly stopped: boolean;
  /** Schedules an iteration. Repeated calls schedule only one. */
  wake(): void;
  /** Stops the member at once, after an inconsistency or a disk failure. */
  fatal(error: Error): void;
}

export interface Host extends LoopControl {
  readonly options: ReplicaOptions;
  readonly settings: Settings;
  readonly nowMs: number;
}

export interface Peers {
  readonly outbox: Record<'add' | 'addFirst', (to: MemberId, message: PeerMessage) => void>;
  gossip(topic: string, payload: Uint8Array): void;
  nameOf(member: MemberId): string;
  isLinked(member: MemberId): boolean;
  /** Number of the peer connection to that member, or 0 if there is none. */
  linkOf(member: MemberId): number;
}

export interface Consensus {
  readonly engine: Engine;
  readonly configuration: Configuration;
  /**
   * False for a leader whose checkpoint is being replaced: it knows neither the state nor the
   * members. It was elected only for its log, and `LeaderHealth` transfers its leadership.
   */
  readonly leads: boolean;
  /** The leader's current times: exact on the leader, otherwise as last heard. */
  readonly leaderTimes: EntryTimes;
}

/** Restrictions on this member after disk trouble. */
export interface Trust {
  /** The log is intact or has caught up. Otherwise this member's vote is only conditional. */
  mayVote: boolean;
  outOfSpace: boolean;
}

/** Installing a snapshot replaces `machine` and `writer`, so no part may keep them. */
export interface Data {
  readonly log: LogStore;
  readonly compaction: LogCompaction;
  readonly applier: Applier;
  readonly machine: StateMachine;
  readonly writer: CheckpointWriter;
  /** The checkpoint was set aside; nothing applies until a peer's snapshot is installed. */
  readonly checkpointLost: boolean;
  readonly trust: Trust;
}

export interface Requests {
  readonly forwarder: Forwarder;
  readonly renewals: Renewals;
  readonly subscribers: Subscribers;
}
