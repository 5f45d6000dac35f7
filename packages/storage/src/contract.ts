import type { Done, FileError, Index, MemberId } from '@lockstep/model';
import type { AppendTask, Configuration, Entry, HardState, LogReader } from '@lockstep/raft';

/** The log's owner. Every segment stores it, and a log of another member or cluster is refused. */
export interface LogIdentity {
  /** 64-bit cluster id as 1 to 16 hex digits, in either case. */
  readonly cluster: string;
  readonly member: MemberId;
}

/** What recovery found, before anything is written. */
export interface LogState {
  readonly hardState: HardState;
  /** The position after which entries begin, and the configuration at that position. */
  readonly snapshotIndex: Index;
  readonly snapshotTerm: number;
  readonly configuration: Configuration;
  readonly firstIndex: Index;
  readonly lastIndex: Index;
  /**
   * - `clean`: every record verified.
   * - `torn`: the last record was never acknowledged, and was cut off.
   * - `damaged`: a record that may have been acknowledged is bad. The member's votes are
   *   conditional until it has caught up, and a one-member cluster refuses to start.
   */
  readonly health: 'clean' | 'torn' | 'damaged';
  /** File and offset of the damage, for the message. */
  readonly damage?: { readonly file: string; readonly offset: number; readonly reason: string };
  /** Intact entries after the damage, if any. The first append discards them. */
  readonly salvage?: Salvage;
  /**
   * The damage may hide a later term or a vote, and no current copy of them exists. The member must
   * learn a safe term before it answers a leader or appends anything.
   */
  readonly isTermLost?: boolean;
}

/**
 * What the intact records after damage still hold. Entries below `from` are in the log. Of `from`
 * to `last`, those missing from `entries` are lost on this member.
 */
export interface Salvage {
  readonly from: Index;
  readonly last: Index;
  /** Each was in the log when it ended at `last`. */
  readonly entries: ReadonlyMap<Index, Entry>;
  /** Nothing else was lost, now or earlier: the missing entries would make the log whole. */
  readonly isComplete: boolean;
}

/**
 * The durable Raft log. Tasks are written in order, and waiting tasks share one record and one sync
 * (group commit). After the first failed write or sync, `failed` is called once and nothing more is
 * acknowledged.
 */
export interface LogStore extends LogReader {
  /**
   * Queues a task. `done` runs, in order, when it and all earlier tasks are durable. A task that
   * need not sync waits only for the earlier ones; its commit index is written with a later task or
   * on close. Entry bytes must not change, since the tail cache may keep them.
   */
  append(task: AppendTask, done: (sequence: number) => void): void;
  /** Records the applied index and configuration that `initialState` reports. */
  setApplied(index: Index, configuration: Configuration): void;
  /** Drops entries ≤ `index`, which the checkpoint must hold durably. Deletes whole segments. */
  compact(index: Index, term: number, configuration: Configuration): void;
  /**
   * Declares that the member has caught up after damage. The next record clears the flag that makes
   * each start report `damaged`.
   */
  repaired(): void;
  /**
   * Verifies about `bytes` more of the sealed segments, and reports damage to the handlers. Only
   * one call at a time. `done` gets the bytes read, or 0 at the end of a round.
   */
  scrub(bytes: number, done: (bytesRead: number) => void): void;
  /** Bytes of log on disk, for the compaction policy. */
  readonly sizeBytes: number;
  /** True while the spare segment cannot be made for lack of space. */
  readonly outOfSpace: boolean;
  close(done: Done): void;
}

export interface LogStoreHandlers {
  /** Latched: the member must stop. */
  failed(error: FileError): void;
  /** Entries asked for as `pending` are in memory now. */
  available(): void;
  /**
   * Scrubbing found damage in the part of the log that ends at entry `last`. Compacting to there
   * removes it. A member that restarts before that has to repair it.
   */
  damaged?(damage: { file: string; offset: number; reason: string; last: Index }): void;
  /** Lack of space for the spare segment began or ended. */
  space(outOfSpace: boolean): void;
}

export type OpenLog = (
  identity: LogIdentity,
  bootstrap: Configuration,
  handlers: LogStoreHandlers,
  done: (error: FileError | undefined, log: LogStore, state: LogState) => void,
) => void;
