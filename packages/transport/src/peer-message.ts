import type {
  Arrival,
  Incarnation,
  Index,
  MemberId,
  RenewalGroup,
  Run,
  Sequence,
} from '@lockstep/model';
import type { Message, SnapshotMeta } from '@lockstep/raft';

/** The handshake identifies the sender. Raft messages also name their sender and receiver. */
export type PeerMessage =
  | Message
  | Forward
  | ForwardRefused
  | Renew
  | ClockSample
  | LeaderTimes
  | Gossip
  | StateHash
  | SnapshotMessage;

/** Commands that a member forwards to the leader. */
export interface Forward {
  readonly kind: 'forward';
  readonly run: Run;
  /** Covers all commands of the run. From feature level 6. */
  readonly arrival?: Arrival | undefined;
}

/** The run was refused: the receiver is not the leader, or earlier commands are missing. */
export interface ForwardRefused {
  readonly kind: 'forward-refused';
  readonly incarnation: Incarnation;
  /** The sequence number that the leader expects next; 0 if the sender is not the leader. */
  readonly expected: Sequence;
}

/** Lease renewals forwarded to the leader. Their appearance in the log confirms them. */
export interface Renew {
  readonly kind: 'renew';
  readonly group: RenewalGroup;
}

/**
 * Sent with every heartbeat and its response. The receiver echoes `stampMs`, the sender's monotonic
 * clock, so the sender learns how recently it was heard. `wallMs` feeds the median.
 */
export interface ClockSample {
  readonly kind: 'clock';
  readonly wallMs: number;
  readonly stampMs: number;
  /** The newest stamp received on this peer connection; −1 if there is none. */
  readonly echoMs: number;
  /** True if the sender is the leader and has heard from a majority within an election timeout. */
  readonly quorum: boolean;
}

/** The leader's current clocks. Precedes the read index responses in the same frame. */
export interface LeaderTimes {
  readonly kind: 'times';
  readonly clusterMs: number;
  readonly wallMs: number;
}

/** A small best-effort message from an adapter to the same adapter on another member. */
export interface Gossip {
  readonly kind: 'gossip';
  readonly topic: string;
  readonly payload: Uint8Array;
}

/** The sender's state hash after applying entry `index`, for the leader to compare. */
export interface StateHash {
  readonly kind: 'state-hash';
  readonly index: Index;
  readonly hash: string;
}

export type SnapshotMessage =
  | SnapshotBegin
  | SnapshotChunk
  | SnapshotAck
  | SnapshotEnd
  | SnapshotInstalled
  | SnapshotFailed
  | SnapshotRequest;

/** Opens a stream of checkpoint records on the bulk channel. */
export interface SnapshotBegin {
  readonly kind: 'snapshot-begin';
  /** Identifies the stream. It increases with each stream of the sender. */
  readonly stream: number;
  readonly meta: SnapshotMeta;
}

export interface SnapshotChunk {
  readonly kind: 'snapshot-chunk';
  readonly stream: number;
  /** Counts from 1. */
  readonly number: number;
  /** CRC-32 of `bytes`. */
  readonly crc: number;
  readonly bytes: Uint8Array;
}

/** The receiver has written all chunks up to `number`, so the sender may send more. */
export interface SnapshotAck {
  readonly kind: 'snapshot-ack';
  readonly stream: number;
  readonly number: number;
}

export interface SnapshotEnd {
  readonly kind: 'snapshot-end';
  readonly stream: number;
  readonly chunks: number;
  /** CRC-32 over all chunks' bytes, one after another. */
  readonly crc: number;
}

/** The receiver has verified and installed the snapshot. */
export interface SnapshotInstalled {
  readonly kind: 'snapshot-installed';
  readonly stream: number;
  readonly index: number;
}

/** Either side aborts the stream. */
export interface SnapshotFailed {
  readonly kind: 'snapshot-failed';
  readonly stream: number;
  readonly reason: string;
}

/** A member whose checkpoint is damaged asks the leader for a snapshot. */
export interface SnapshotRequest {
  readonly kind: 'snapshot-request';
  readonly from: MemberId;
}
