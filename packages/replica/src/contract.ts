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
  CommandOutcome,
  HistoryReference,
  LiveRecord,
  StateView,
} from '@lockstep/state-machine';

/**
 * One member as its doors see it. Everything is call-back style and synchronous in
 * log order: for one transaction first `EventSink.transaction`, then the waiter of its command,
 * before the next transaction applies. A door builds its reply inside the call-back.
 */
export interface Replica {
  readonly member: MemberId;
  readonly incarnation: Incarnation;
  /** This member's applied state. Read it freely between call-backs; it never blocks. */
  readonly state: StateView;

  /**
   * Numbers a command and hands it to the log, here or through the leader. The bytes are owned by
   * the replica from here. Commands of one member apply in the order submitted, each at most once.
   * The waiter is called exactly once; without a waiter nobody waits for the result.
   * Returns the command's number, which names queued waiters (`Waiter.request`).
   * An `unhurried` command waits up to 10 ms to share the entry of this member's next command.
   */
  submit(command: Uint8Array, waiter?: CommandWaiter, unhurried?: boolean): Sequence;

  /** Ends the wait of unhurried commands. */
  hurry?(): void;

  /** @deprecated Call `readIndex(replica, waiter)`. An implementation still provides this. */
  barrier(waiter: ReadIndexWaiter): void;

  /** Renews a lease through the log; gathered per turn, answered after commit. */
  renew(lease: LeaseHandle, waiter: RenewalWaiter): void;

  /** Values of history versions, in the order asked, from unflushed batches or the image. */
  readHistory(
    references: readonly HistoryReference[],
    done: (error: LockstepError | undefined, records: readonly LiveRecord[]) => void,
  ): void;

  /**
   * A view of the image that holds all that is applied now, and perhaps more, cut at the end of an
   * entry: records in key order, as a state machine loads them. Later writes do not change it.
   * Whoever asked closes it.
   */
  viewImage(done: (error: LockstepError | undefined, view: CheckpointSnapshot) => void): void;

  /** Adds a subscriber to the ordered event stream; the returned function removes it. */
  subscribe(sink: EventSink): () => void;

  /**
   * A client reads local state without a barrier, or has begun to watch. For the next second the
   * leader sends this member every commit at once; otherwise it may lag by some milliseconds.
   */
  attend?(): void;

  /** Sends a small message to the same door on every other member; best effort, not ordered with
   * the log. The newest per door replaces one not yet sent. */
  gossip(topic: string, payload: Uint8Array): void;

  status(): ReplicaStatus;

  /** True while a majority was heard through the leader less than an election timeout ago: the
   * leader acknowledged a frame this member sent, or it leads with a live quorum. */
  readonly inContact: boolean;
  /** False until local replay is done; then local (serializable) reads may be answered. */
  readonly serving: boolean;
  /** See `hasJoined`. Left out: the same as `serving`. */
  readonly joined?: boolean;

  /** Hands leadership to `target` or the most caught-up voter; done when it moved or failed. */
  transferLeadership(
    target: MemberId | undefined,
    done: (error: LockstepError | undefined) => void,
  ): void;
}

/**
 * Begins a linearizable read. Calls back once the member has applied everything that was committed
 * at the time of the call, in the order of the calls. Reads of one iteration share one read index.
 */
export const readIndex = (replica: Replica, waiter: ReadIndexWaiter): void =>
  replica.barrier(waiter);

/**
 * A lock's contender that finds so many others ahead of it loses nothing by an unhurried command:
 * their hand-overs take longer than its wait.
 */
export const LONG_QUEUE_CONTENDERS = 8;

export interface CommandWaiter {
  /** Applied here at its place in the log. */
  applied(outcome: CommandOutcome): void;
  /**
   * Will not be answered: `error.outcome` is `failed` (certainly not applied, now or later) or
   * `unknown`. Called from a turn of its own, never from inside `submit`.
   */
  failed(error: LockstepError): void;
}

export interface ReadIndexWaiter {
  /** Local state is at least as new as the moment of the call. `times` are the leader's present
   * cluster and wall time: for TTL, PTTL, TimeToLive and TIME only. */
  reached(times: { readonly clusterMs: number; readonly wallMs: number }): void;
  failed(error: LockstepError): void;
}

export interface RenewalWaiter {
  /** Committed and applied: whether the lease was alive at that place in the log. */
  renewed(alive: boolean): void;
  failed(error: LockstepError): void;
}

export interface EventSink {
  /** In log order, before the result of the transaction's command. */
  transaction(transaction: AppliedTransaction): void;
  /** A snapshot was installed: events between were skipped. */
  skipped(from: Revision, to: Revision): void;
  /** Something the same door on another member gossiped. */
  gossip?(from: MemberId, topic: string, payload: Uint8Array): void;
  /** Leader, contact, serving state or configuration changed; look at the replica. */
  changed?(): void;
  /** True while no client waits for this sink's events, which may then come some milliseconds
   * late. Read in every turn. Left out: a client always waits. */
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
  readonly imageBytes: number;
  readonly pendingCommands: number;
  /** Healthy unless it says why not (`damaged log`, `out of space` …). */
  readonly health: 'ok' | string;
  /** The log or the checkpoint cannot grow. */
  readonly diskFull?: boolean;
  /** Above 0 when this member has applied nothing for far longer than an idle cluster pauses:
   * writes do not complete here, even if reads do. */
  readonly stalledMs?: number;
  /** Rounds over log and image, bytes verified, damages found, in this life. */
  readonly scrub?: { readonly rounds: number; readonly bytes: number; readonly damages: number };
  /** Who votes and who learns, as applied here. */
  readonly configuration: Configuration;
  readonly peers: readonly {
    readonly id: MemberId;
    readonly connected: boolean;
    /** A learner that the leader, or this member leading, finds fit to be promoted. */
    readonly caughtUp: boolean;
    readonly match: Index;
    readonly state: 'probe' | 'replicate' | 'snapshot' | 'unknown';
    /** While this member sends it a snapshot: the bytes sent so far. */
    readonly snapshotBytes?: number | undefined;
  }[];
}

/**
 * Is told how replication goes, for monitoring: once per batch of entries, never per command. Times
 * are in ms; an age is this member's wall clock less the stamp of the batch's oldest entry.
 */
export interface ReplicaObserver {
  /** Leading, this member made entries, so long after its turn began. */
  proposed(entries: number, ms: number): void;
  /** A majority has them, so long after they were made; undefined: leadership ended before. */
  settled(entries: number, ms: number | undefined): void;
  /** Entries came from the leader. */
  received(entries: number, ageMs: number): void;
  /** Entries are durable in the log here, so long after they were made or came. */
  logged(entries: number, ms: number): void;
  committed(entries: number, leads: boolean): void;
  /** A batch is applied, so long after it was committed here. */
  applied(ms: number, ageMs: number): void;
  /** This member sends another its state, or found its log enough for one that began to follow. */
  fed(by: 'state' | 'log'): void;
  /** From finding a leader until all that it had committed was applied here. */
  caughtUp(ms: number, votes: boolean): void;
  /** The process stood still. */
  paused(ms: number): void;
  /** The image is being synced with the state as it is now; then that is done. */
  imageCut(state: StateView): void;
  imageDurable(wallMs: number): void;
}

/**
 * False at a member that starts without data, until it has caught up with its cluster once. Its
 * state has no keys and no users before that, so a request must first wait for `barrier`.
 */
export const hasJoined = (replica: Pick<Replica, 'serving' | 'joined'>): boolean =>
  replica.joined ?? replica.serving;
