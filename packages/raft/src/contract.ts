import type { Incarnation, Index, MemberId, Term } from '@lockstep/model';

/**
 * The contract of the consensus core (Ongaro's thesis; reference: Ready/step/tick of etcd-io/raft,
 * with sequence-numbered appends instead of `advance`). Pure: inputs are method calls, outputs are
 * one `Ready`. The driver must hand `append` tasks to one log in order, send `after` messages only
 * when their task is durable, and apply entries in order.
 */

export const EntryType = {
  /** Data for the state machine. */
  Normal: 0,
  /** First entry of a term; also goes to the state machine (its data carries the time base). */
  TermStart: 1,
  /** A membership change. The driver calls `applyConfiguration` when it applies it. */
  Configuration: 2,
} as const;
export type EntryType = (typeof EntryType)[keyof typeof EntryType];

export interface Entry {
  readonly index: Index;
  readonly term: Term;
  readonly type: EntryType;
  /** Opaque to raft; never copied or changed. */
  readonly data: Uint8Array;
}

export interface HardState {
  readonly term: Term;
  /** Whom this member voted for in `term`; 0 none. */
  readonly vote: MemberId;
  /** A hint that speeds restart; never above the last durable index, never a reason to sync. */
  readonly commit: Index;
}

/** The current configuration is a pure function of the applied index. */
export interface Configuration {
  readonly voters: readonly MemberId[];
  /** Non-empty while a joint change is under way. */
  readonly votersOutgoing: readonly MemberId[];
  readonly learners: readonly MemberId[];
  readonly learnersNext: readonly MemberId[];
  /** A `RaftDriver` leaves this joint configuration by itself. */
  readonly autoLeave: boolean;
}

/** Names a snapshot; the state itself travels outside of raft (bulk channel). */
export interface SnapshotMeta {
  readonly index: Index;
  readonly term: Term;
  readonly configuration: Configuration;
}

/** Synchronous view of the stable log: what is durable, and of that what is in memory. */
export interface LogReader {
  initialState(): { hardState: HardState; configuration: Configuration; applied: Index };
  /** First index that can be read; `lastIndex() + 1` when the log is empty. */
  firstIndex(): Index;
  lastIndex(): Index;
  /** `undefined` when compacted or beyond the end, never 0. Known for `firstIndex() - 1`. */
  term(index: Index): Term | undefined;
  /**
   * Entries lo ≤ index < hi, at least one, then up to `bytesMax`. `pending` when they must first
   * come from disk: the reader fetches them and the driver calls `raft.logAvailable()`.
   */
  entries(lo: Index, hi: Index, bytesMax: number): readonly Entry[] | 'compacted' | 'pending';
}

interface Addressed {
  readonly from: MemberId;
  readonly to: MemberId;
  readonly term: Term;
}

export type Message =
  | AppendRequest
  | AppendResponse
  | DurableNotice
  | HeartbeatRequest
  | HeartbeatResponse
  | VoteRequest
  | VoteResponse
  | ReadIndexRequest
  | ReadIndexResponse
  | TransferRequest
  | TimeoutNow;

export interface AppendRequest extends Addressed {
  readonly kind: 'append';
  readonly prevIndex: Index;
  readonly prevTerm: Term;
  readonly entries: readonly Entry[];
  readonly commit: Index;
  /** Newest read round of the sender; echoed, so that appends confirm reads as heartbeats do. */
  readonly readRound: number;
}

export interface AppendResponse extends Addressed {
  readonly kind: 'append-response';
  /** Accepted: the last index known to match. Rejected: `prevIndex` of the refused request. */
  readonly index: Index;
  readonly reject: boolean;
  /** Rejected: where the follower's log could match (term hint both ways, etcd's fast back-up). */
  readonly hintIndex: Index;
  readonly hintTerm: Term;
}

/**
 * The leader has its log on disk up to `index`, and forms a quorum with the receiver. So the
 * receiver may commit those entries once its own disk has them. See `RaftConfig.takesNotices`.
 */
export interface DurableNotice extends Addressed {
  readonly kind: 'durable';
  readonly index: Index;
}

export interface HeartbeatRequest extends Addressed {
  readonly kind: 'heartbeat';
  /** min(match, commit) of that follower. */
  readonly commit: Index;
  readonly readRound: number;
}

/** Sent at once for a heartbeat or an append's read round. It promises nothing about the log. */
export interface HeartbeatResponse extends Addressed {
  readonly kind: 'heartbeat-response';
  readonly readRound: number;
}

export interface VoteRequest extends Addressed {
  readonly kind: 'vote';
  readonly preVote: boolean;
  /** Skips stickiness: the present leader asked for this election. */
  readonly transfer: boolean;
  readonly lastIndex: Index;
  readonly lastTerm: Term;
  /** Identify the sender's process and attempt. Responses to another attempt are dropped. */
  readonly incarnation: Incarnation;
  readonly campaign: number;
}

export interface VoteResponse extends Addressed {
  readonly kind: 'vote-response';
  readonly preVote: boolean;
  readonly reject: boolean;
  /**
   * Granted by a member whose log may lack what it acknowledged (`mayVote` is false). It counts
   * only if every voter of both halves grants, so that every log has been compared.
   */
  readonly conditional: boolean;
  readonly incarnation: Incarnation;
  readonly campaign: number;
}

/** A follower asks the leader for a read index. Contexts are never reused, not even on retry. */
export interface ReadIndexRequest extends Addressed {
  readonly kind: 'read-index';
  readonly context: ReadContext;
}

export interface ReadIndexResponse extends Addressed {
  readonly kind: 'read-index-response';
  readonly context: ReadContext;
  /** 0 when refused (not leader): the asker tries again with a new context. */
  readonly index: Index;
}

/** A follower asks the leader to transfer leadership to `target`. */
export interface TransferRequest extends Addressed {
  readonly kind: 'transfer';
  readonly target: MemberId;
}

export interface TimeoutNow extends Addressed {
  readonly kind: 'timeout-now';
}

export interface ReadContext {
  readonly member: MemberId;
  readonly incarnation: Incarnation;
  readonly counter: number;
}

/** Work for the one log, executed strictly in order of `sequence`. */
export interface AppendTask {
  readonly sequence: number;
  /** Writing index i discards all stored entries ≥ i. */
  readonly entries: readonly Entry[];
  readonly hardState: HardState | undefined;
  /** The log restarts after this snapshot, whose state the driver has already installed. */
  readonly snapshot: SnapshotMeta | undefined;
  /** False when only the commit hint changed: may wait for the next record. */
  readonly mustSync: boolean;
  /** Promises: sent only after this task and all before it are durable. Messages addressed to the
   * member itself are given back with `step`. */
  readonly after: readonly Message[];
}

export interface ReadState {
  readonly context: ReadContext;
  /** The read may run once the state machine has applied this index. */
  readonly index: Index;
}

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

export interface Ready {
  /** Present when leader, role or term changed. */
  readonly soft: { leader: MemberId; role: Role; term: Term } | undefined;
  /** May be sent now, in parallel with `append`. */
  readonly messages: readonly Message[];
  readonly append: AppendTask | undefined;
  /** Committed and locally durable entries, in order, each exactly once per process. */
  readonly committed: readonly Entry[];
  readonly readStates: readonly ReadState[];
  /** Reads that certainly will not be answered (leader lost); ask again with a new context. */
  readonly readsDropped: readonly ReadContext[];
  /** Followers that need a snapshot streamed to them (leader only). */
  readonly snapshotsNeeded: readonly MemberId[];
}

/** All settings of a member. `createRaft` takes `RaftOptions`, in which most have a default. */
export interface RaftConfig {
  readonly id: MemberId;
  /** Counts this member's starts, from 1, so that answers to an earlier process are ignored. */
  readonly incarnation: Incarnation;
  /** A timeout is drawn from electionTicks … 2 × electionTicks − 1. */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Entries of one append request; always at least one entry. */
  readonly appendBytesMax: number;
  readonly appendEntriesMax: number;
  readonly inflightAppendsMax: number;
  readonly inflightBytesMax: number;
  /** Proposals are refused beyond this much that is not committed. */
  readonly uncommittedBytesMax: number;
  /** Limit on one page of `Ready.committed`. */
  readonly committedBytesMax: number;
  /** The only randomness: uniform in 0 … 2^32 − 1. */
  readonly random: () => number;
  readonly log: LogReader;
  /**
   * Returns the data of this member's first entry as leader. `last` is its log's last entry. If
   * that is undefined, the checkpoint's timestamps apply.
   */
  readonly termStart: (last: Entry | undefined, transferred: boolean) => Uint8Array;
  /** False while this member must not lead (checkpoint being replaced, no room for the log). */
  readonly mayCampaign: () => boolean;
  /**
   * False while a damaged log may lack entries that this member acknowledged or a vote that it
   * gave. It can then win, and its votes count, only in a unanimous election, so that any voter
   * with a better log can refuse.
   */
  readonly mayVote: () => boolean;
  /**
   * A member's preference as leader, higher first. Default: all equal. It may follow replicated
   * state, but all members should agree. A member delays its campaign by one election timeout per
   * preferred voter, up to three. It never refuses a vote because of priority.
   */
  readonly priorityOf?: (id: MemberId) => number;
  /**
   * A member with more unapplied committed entries than this could not serve for a while. It
   * campaigns last, and declines a leadership transfer. Default: no limit.
   */
  readonly applyLagMax?: number;
  /**
   * Whether no client of that member waits for updates. If set, a leader sends entries and read
   * rounds at once only to a quorum and to members that are not idle, and the driver must serve
   * `DeferringRaft`. By default every member gets everything at once.
   */
  readonly isIdle?: ((id: MemberId) => boolean) | undefined;
  /**
   * Whether a leader may send that member a `DurableNotice`. By default none is sent. With notices,
   * a read index can name an entry that is never committed. The driver must then ask again for the
   * reads above its commit index whenever a new leader appears.
   */
  readonly takesNotices?: ((id: MemberId) => boolean) | undefined;
  /**
   * Called before handling a leader's message that is impossible unless a disk lost synced data.
   * The driver stops the member by throwing. Otherwise Raft continues.
   */
  readonly contradicted?: (contradiction: Contradiction) => void;
  /** Receives every step of the algorithm, for checking runs against a specification. */
  readonly trace?: (event: TraceEvent) => void;
}

export interface Contradiction {
  /**
   * `forgotten`: the leader counts an acknowledgement up to `index` that this log does not back.
   * `diverged`: the leader's entry at `index` differs from the one that is committed here.
   */
  readonly kind: 'forgotten' | 'diverged';
  readonly leader: MemberId;
  readonly index: Index;
}

export type TraceName =
  | 'InitState'
  | 'BecomeFollower'
  | 'BecomePreCandidate'
  | 'BecomeCandidate'
  | 'BecomeLeader'
  /** The leader appended entries of its term. */
  | 'Replicate'
  /** The leader appended a configuration. */
  | 'ChangeConf'
  | 'ApplyConfChange'
  | 'InstallSnapshot'
  | 'Commit'
  | 'Ready'
  | 'Send'
  | 'Receive';

/**
 * What happened and the state right after it (before it for `Receive`); in the event set of the
 * trace specification that etcd-io/raft checks with TLA+. Plain data: one JSON line each.
 */
export interface TraceEvent {
  readonly name: TraceName;
  readonly member: MemberId;
  readonly role: Role;
  readonly term: Term;
  readonly vote: MemberId;
  readonly commit: Index;
  readonly lastIndex: Index;
  readonly configuration: Configuration;
  /** Set for `Send` and `Receive`. An append has only the number of its entries. */
  readonly message: Exclude<Message, AppendRequest> | TracedAppend | undefined;
}

export type TracedAppend = Omit<AppendRequest, 'entries'> & { readonly entries: number };

export type ProposeResult = 'ok' | 'not-leader' | 'overloaded' | 'transferring';

export interface ConfChange {
  readonly configuration: Configuration;
}

export interface PeerStatus {
  readonly id: MemberId;
  readonly match: Index;
  readonly next: Index;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  /** Heard within the last one or two election timeouts. */
  readonly recentlyActive: boolean;
  /** The result of `RaftConfig.priorityOf`, or 0. */
  readonly priority: number;
}

export interface RaftStatus {
  readonly id: MemberId;
  readonly term: Term;
  readonly vote: MemberId;
  readonly role: Role;
  readonly leader: MemberId;
  readonly commit: Index;
  readonly lastIndex: Index;
  readonly lastTerm?: Term;
  readonly stableIndex: Index;
  readonly applied: Index;
  readonly transferTarget: MemberId;
  readonly configuration: Configuration;
  /**
   * Leader only: the entry that must be applied before the next change of members, or 0. It is the
   * open change or the term's first entry. Until then, `proposeConfiguration` returns `overloaded`.
   */
  readonly pendingConfigurationIndex?: Index;
  /** Leader only. */
  readonly peers: readonly PeerStatus[];
}

/** The core. No method throws on bad input from peers; broken invariants throw InvariantError. */
export interface Raft {
  tick(): void;
  step(message: Message): void;
  /** Appends one entry per element, in order; all or none. */
  propose(data: readonly Uint8Array[]): ProposeResult;
  proposeConfiguration(data: Uint8Array): ProposeResult;
  /**
   * Must follow each applied Configuration entry, before the next page is applied. Pass undefined
   * to veto the change. It must change one voter, or enter or leave a joint configuration
   * (`kindOfChange`). Anything else breaks an invariant, because quorums might not overlap.
   */
  applyConfiguration(change: ConfChange | undefined): Configuration;
  /** Answered by a ReadState (perhaps through the leader) or by `readsDropped`. */
  readIndex(context: ReadContext): void;
  campaign(): void;
  /** Aborted after one election timeout; proposals are refused meanwhile. */
  transferLeader(to: MemberId): void;
  /**
   * Reports a lost connection to the leader. Ends this member's stickiness, and shortens its
   * election timer to a random time within `ticks`. An undecided round is repeated after `ticks`,
   * doubling up to the election timeout.
   */
  leaderLinkLost(ticks: number): void;
  reportUnreachable(id: MemberId): void;
  /** The snapshot stream to `id` has ended. Whatever `ok` says, the leader probes that log anew. */
  reportSnapshot(id: MemberId, ok: boolean): void;
  /**
   * The driver has installed the state of `meta`, whose index must be above the applied index. A
   * log that holds (index, term) keeps its suffix. Otherwise an AppendTask with `snapshot` restarts
   * the log, and the leader is acknowledged once that is durable. A leader that was elected while
   * its state was being replaced may call this too, but its log must hold (index, term).
   */
  snapshotInstalled(meta: SnapshotMeta): void;
  /**
   * Puts back exactly the entries that this log lost to damage. Call it before the first message or
   * tick. The entries must continue the log or the installed snapshot, and are written by the next
   * append task.
   */
  restore(entries: readonly Entry[]): void;
  /** All append tasks up to this sequence are durable. */
  appendDone(sequence: number): void;
  /** The state machine has applied up to this index. */
  appliedTo(index: Index): void;
  /** The log now begins at this index. */
  compacted(firstIndex: Index): void;
  /** Entries that were `pending` can now be read. */
  logAvailable(): void;
  hasReady(): boolean;
  /** Hands over all work; there is no `advance`. */
  ready(): Ready;
  readonly role: Role;
  readonly leader: MemberId;
  readonly term: Term;
  readonly lastIndex: Index;
  readonly commit: Index;
  status(): RaftStatus;
}

/** The additional methods for a driver that sets `RaftConfig.isIdle`. */
export interface DeferringRaft extends Raft {
  /** Messages are held back: the driver calls `sendDeferred` within a few milliseconds. */
  readonly deferring: boolean;
  /** Makes the next `Ready` include everything that was held back. */
  sendDeferred(): void;
  /** Makes the leader try other followers, until the current ones prove fastest again. */
  reportSlowQuorum(): void;
  /** A client of that member waits for the entries proposed so far. */
  awaitedBy(id: MemberId): void;
}

/** The additional methods for a driver whose log can lose its term, or whose links are slow. */
export interface RecoveringRaft extends DeferringRaft {
  /**
   * Enters `term`, which is at least the current one, as a member that may already have voted in
   * it. Call it before the first message or tick.
   */
  abstainThrough(term: Term): void;
  /**
   * A long message to or from that member is advancing, and heartbeats or their responses wait
   * behind it. This only postpones elections: it confirms no read and no entry.
   */
  reportAlive?(id: MemberId): void;
}
