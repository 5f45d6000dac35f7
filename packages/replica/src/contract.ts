import type {
  CheckpointSnapshot,
  Incarnation,
  Index,
  LeaseHandle,
  LockstepError,
  MemberId,
  Revision,
  Sequence,
  Term,
} from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type {
  AppliedTransaction,
  HistoryReference,
  LiveRecord,
  StateView,
} from '@lockstep/state-machine';
import type { Clients } from './clients/clients.ts';
import type { Applying, Caller, CommandWaiter } from './scheduler/submitter.ts';

export type { Applying, Caller, CommandWaiter };

/**
 * One member as its adapters see it. Callbacks are synchronous and in log order:
 * `EventSink.transaction`, then the command's waiter, then the next transaction. An adapter builds
 * its reply inside the callback.
 */
export interface Replica {
  readonly member: MemberId;
  readonly incarnation: Incarnation;
  /** This member's applied state. Reading it never blocks. */
  readonly state: StateView;
  /** The connections of all protocols, and their scheduler. */
  readonly clients: Clients;
  readonly applying: Applying;

  /**
   * Proposes a command, directly or through the leader, and takes ownership of the bytes. A
   * member's commands apply in submission order, each at most once. The waiter is called exactly
   * once. Returns the command's sequence, which identifies queued waiters (`Waiter.request`). A
   * `deferred` command waits up to 10 ms to share the entry of this member's next command.
   */
  submit(command: Uint8Array, waiter?: CommandWaiter, deferred?: boolean): Sequence;

  /** Ends the wait of deferred commands. */
  hurry(): void;

  /**
   * Begins a linearizable read. Calls back once the member has applied everything that was
   * committed at the time of the call, in the order of the calls. Reads of one iteration share one
   * read index.
   */
  readIndex(waiter: ReadIndexWaiter): void;

  /** Renews a lease through the log. Renewals are batched, and answered after commit. */
  renew(lease: LeaseHandle, waiter: RenewalWaiter): void;

  /** Sends the waiting renewals as soon as possible, instead of waiting for a full batch. */
  hurryRenewals(): void;

  /** Values of history versions, in the order asked, from unflushed batches or the checkpoint. */
  readHistory(
    references: readonly HistoryReference[],
    done: (error: LockstepError | undefined, records: readonly LiveRecord[]) => void,
  ): void;

  /**
   * Opens an immutable, key-ordered view of the checkpoint. It covers at least everything applied
   * so far, and ends at an entry boundary. The caller must close it.
   */
  viewCheckpoint(done: (error: LockstepError | undefined, view: CheckpointSnapshot) => void): void;

  /** Adds a subscriber to the ordered event stream; the returned function removes it. */
  subscribe(sink: EventSink): () => void;

  /**
   * Call when a client reads without a read index, or starts a watch. For the next second the
   * leader sends this member every commit at once; otherwise it may lag by some milliseconds.
   */
  attend(): void;

  /**
   * Sends a small message to every other member, best effort and unordered with the log. It
   * replaces an unsent message of the same topic.
   */
  gossip(topic: string, payload: Uint8Array): void;

  status(): ReplicaStatus;

  /**
   * True if a majority was heard through the leader within an election timeout: the leader
   * acknowledged a frame of this member, or this member leads with a live quorum.
   */
  readonly inContact: boolean;
  readonly quorumLoss: QuorumLoss;
  /** False until local replay is done; then local (serializable) reads may be answered. */
  readonly serving: boolean;
  /**
   * False on a member that started without data, until it has caught up once. Its state has no keys
   * and no users before that, so a request must first wait for `readIndex`.
   */
  readonly joined: boolean;
  /** As in `status`, for checks that run several times a second. */
  readonly stalledMs: number;
  readonly diskFull: boolean;
  /** At the leader, the time that an entry would get now. Elsewhere, that of the applied state. */
  readonly clusterTime: number;

  /** Transfers leadership to `target`, or to the most caught-up voter. */
  transferLeadership(
    target: MemberId | undefined,
    done: (error: LockstepError | undefined) => void,
  ): void;

  /**
   * Raises the feature level to the highest that the members support, even if some hold it. Every
   * member must be running and support that level.
   */
  finalizeLevel(done: (result: FinalizeResult) => void): void;
}

/** A loss counts from when the member notices it, so its own stall uses up no grace period. */
export interface QuorumLoss {
  /** How long the member has been without a quorum; 0 while it is in contact. */
  readonly ms: number;
  /** The duration of the latest loss, also after its end. */
  readonly lastMs: number;
}

export type FinalizeResult =
  | { readonly kind: 'raised' | 'unchanged'; readonly level: number }
  | {
      readonly kind: 'refused';
      readonly level: number;
      readonly obstacles: readonly LevelObstacle[];
    }
  | { readonly kind: 'failed'; readonly error: LockstepError };

export interface LevelObstacle {
  /** The member's name. */
  readonly member: string;
  readonly reason: 'older' | 'not-started' | 'not-connected' | 'no-answer';
}

/**
 * With this many clients ahead in a lock's queue, a deferred command costs nothing: their
 * acquisitions take longer than its delay.
 */
export const LONG_QUEUE_CONTENDERS = 8;

export interface ReadIndexWaiter {
  /**
   * Local state is at least as new as the moment of the call. `times` are the leader's current
   * cluster and wall time, for TTL, PTTL, TimeToLive and TIME only.
   */
  reached(times: { readonly clusterMs: number; readonly wallMs: number }): void;
  failed(error: LockstepError): void;
}

export interface RenewalWaiter {
  /** Called at apply, with whether the lease was alive at that point in the log. */
  renewed(alive: boolean): void;
  failed(error: LockstepError): void;
}

export interface EventSink {
  /** In log order, before the result of the transaction's command. */
  transaction(transaction: AppliedTransaction): void;
  /** A snapshot was installed, so the events between these revisions were skipped. */
  skipped(from: Revision, to: Revision): void;
  /** Delivers another member's gossip. */
  gossip?(from: MemberId, topic: string, payload: Uint8Array): void;
  /** The leader, contact, serving state or configuration changed, or the member has joined. */
  changed?(): void;
  /**
   * True while no client waits for this sink's events, which may then be some milliseconds late.
   * Read every few milliseconds. Defaults to false.
   */
  readonly idle?: boolean;
}

export interface ReplicaStatus {
  readonly member: MemberId;
  readonly incarnation: Incarnation;
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader';
  readonly leader: MemberId;
  readonly term: Term;
  readonly lastIndex: Index;
  /** Term of the entry at `lastIndex`. Of two logs, the one with the higher pair is newer. */
  readonly lastTerm?: Term;
  readonly commitIndex: Index;
  readonly appliedIndex: Index;
  readonly revision: Revision;
  readonly logBytes: number;
  readonly checkpointBytes: number;
  readonly pendingCommands: number;
  /** `ok`, or the problem, such as `damaged log` or `out of space`. */
  readonly health: 'ok' | string;
  /** The log or the checkpoint cannot grow. */
  readonly diskFull?: boolean;
  /** A write to the log has been under way for over an election timeout. */
  readonly diskStuck?: boolean;
  /** Above 0 when this member has applied nothing for far longer than an idle cluster pauses:
   * writes do not complete here, even if reads do. */
  readonly stalledMs?: number;
  /** Scrubbing totals since this process started. */
  readonly scrub?: { readonly rounds: number; readonly bytes: number; readonly damages: number };
  /** As applied on this member. */
  readonly configuration: Configuration;
  readonly peers: readonly {
    readonly id: MemberId;
    readonly connected: boolean;
    /** The IP address that it has reported, while it is connected and has a DNS name. */
    readonly ip?: string | undefined;
    /** Time since its last frame. Infinity if this process has received none. */
    readonly silentMs?: number;
    /** True for a learner that the leader considers ready for promotion. */
    readonly caughtUp: boolean;
    readonly match: Index;
    readonly state: 'probe' | 'replicate' | 'snapshot' | 'unknown';
    /** While this member sends it a snapshot: the bytes sent so far. */
    readonly snapshotBytes?: number | undefined;
  }[];
}

/**
 * Receives replication measurements, once per batch of entries. An age is this member's wall clock
 * minus the timestamp of the batch's oldest entry.
 */
export interface ReplicaObserver {
  /** The leader created entries, `ms` after its iteration began. */
  proposed(entries: number, ms: number): void;
  /** A majority has the entries, `ms` after their creation. Undefined if leadership ended first. */
  settled(entries: number, ms: number | undefined): void;
  /** Entries came from the leader. */
  received(entries: number, ageMs: number): void;
  /** Entries are durable in the local log, `ms` after they were created or received. */
  logged(entries: number, ms: number): void;
  committed(entries: number, leads: boolean): void;
  /** A batch was applied, `ms` after this member saw it committed. */
  applied(ms: number, ageMs: number): void;
  /** A follower is being brought up to date, by a snapshot (`state`) or from the log. */
  fed(by: 'state' | 'log'): void;
  /** `ms` runs from finding a leader until everything it had committed was applied here. */
  caughtUp(ms: number, votes: boolean): void;
  /** The event loop stalled. */
  paused(ms: number): void;
  /** A checkpoint sync begins with the current state. `checkpointDurable` follows when it ends. */
  checkpointCut(state: StateView): void;
  checkpointDurable(wallMs: number): void;
}
