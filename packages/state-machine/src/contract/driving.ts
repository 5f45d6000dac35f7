import type {
  ByteString,
  ClusterTimeMs,
  Incarnation,
  Index,
  LogEntry,
  MemberId,
  RenewalGroup,
  Revision,
  Sequence,
  Sliced,
  Term,
} from '@lockstep/model';
import type { AppliedTransaction } from './event.ts';
import type { Extension } from './extension.ts';
import type { HistoryReference, StateView } from './reading.ts';
import type { LiveRecord } from './record.ts';
import type { ApplyStep } from './step.ts';

export type CommandOutcome =
  | { readonly kind: 'done'; readonly result: unknown; readonly revision: Revision }
  /** Not applied. A refusal by a bridge, a tenant's quota or a condition also has a `cause`. */
  | {
      readonly kind: 'void';
      readonly reason: VoidReason;
      readonly cause?: string;
      /** It was overtaken, but the state is as if it had been applied in time. */
      readonly isReplaced?: true;
    };

export type VoidReason =
  | 'duplicate'
  | 'gap'
  | 'old-incarnation'
  | 'empty'
  | 'session-expired'
  | 'session-moved'
  /** The command could not be decoded: it was damaged, or a faulty peer made it. */
  | 'malformed'
  /** Undone, because it would have added to a full store. */
  | 'no-space'
  /** Undone, because it breaks a rule of a bridged lock. */
  | 'bridged'
  /** Undone, because it is a tenant's and changes what it does not own, or its condition failed. */
  | 'denied'
  /** Undone, because it is late and changes what a newer command has changed. */
  | 'overtaken'
  | 'budget';

/** Receives the results of apply, synchronously and in log order. */
export interface ApplySink {
  /** Whether this member's client waits for that command's result. */
  wanted(origin: MemberId, incarnation: Incarnation, sequence: Sequence): boolean;
  /** Events of one transaction, before the result of its command. */
  transaction(transaction: AppliedTransaction): void;
  /** Once per command of the entry, in order. */
  result(
    origin: MemberId,
    incarnation: Incarnation,
    sequence: Sequence,
    outcome: CommandOutcome,
  ): void;
  /** A group of renewals was applied. `alive[i]` says whether `group.leases[i]` still exists. */
  renewed(group: RenewalGroup, alive: readonly boolean[]): void;
}

/** Receives the checkpoint's changed rows in order, and owns their bytes. */
export interface CheckpointSink {
  /** The row's key is `prefix + key`. Joining the two would cost more than the rest of the call. */
  set(prefix: ByteString, key: ByteString, value: Uint8Array | undefined): void;
  /**
   * Called at the end of an entry, instead of `set` for most of its rows. The sink asks for them
   * when it needs them. Without this method, it gets all rows at the end of each entry.
   */
  postpone?(rows: PostponedRows): void;
}

/** Rows that are not encoded yet. History versions are never among them. */
export interface PostponedRows {
  /** Their estimated size, including the changes that later ones have replaced. */
  readonly bytes: number;
  /** Passes them to `set`. Between entries, the sink then has the whole state. */
  write(): void;
}

export interface StateMachineOptions {
  readonly extensions: readonly Extension[];
  readonly image: CheckpointSink;
  readonly bootstrap: Bootstrap;
  /** For tests: the highest supported feature level. Default: `FEATURE_LEVEL`. */
  readonly featureLevelMax?: number;
  /** `localUndone` of the state that a restore or recovery left in this member's directory. */
  readonly localUndone?: string | undefined;
  /**
   * Only for the state of a stopped member, because a running one would differ from its peers.
   * A skipped request is void. A skipped expiry removes the deadline instead.
   */
  readonly skips?: ((step: ApplyStep) => boolean) | undefined;
}

/** What a fresh store starts from; the same on every member of a new cluster. */
export interface Bootstrap {
  readonly clusterId: bigint;
  readonly members: readonly {
    id: MemberId;
    name: string;
    etcdId: bigint;
    peerAddress: string;
    observer?: boolean;
  }[];
  readonly options: Readonly<Record<string, number | string | boolean>>;
  /** If omitted, the option's default applies until the first entry sets it. */
  readonly electionTimeoutMs?: number;
}

export interface StateMachine extends StateView {
  /**
   * Begins an entry. Renewals are applied first, then due expiries, then commands. Each `next()`
   * runs one transaction, so that the caller can send heartbeats in between.
   */
  begin(index: Index, term: Term, entry: LogEntry, sink: ApplySink): void;
  /** Runs the entry's next transaction. Returns false when the entry is finished. By then, the
   * checkpoint sink has got its rows, or may ask for them. */
  next(): boolean;
  /** The size of the command that the last `next()` ran, with all its parts. 0 if it ran none. */
  readonly commandBytes?: number;
  /** Earliest deadline of a lease, record or waiter; 0 when none. The leader ticks when it passes,
   * and again while `expiryPending`. */
  readonly nextDeadline: ClusterTimeMs;
  /** Whether the last entry reached its limit on expiries and left some that are due. */
  readonly expiryPending: boolean;
  /** Whether compaction, or the freeing of a cleared keyspace, has work left. Every entry does some
   * of that work, so an idle leader may tick for it. */
  readonly backgroundPending: boolean;
  /** The last applied sequence of a member's incarnation, or 0. Resending starts after it. */
  lastSequence(member: MemberId, incarnation: Incarnation): Sequence;
  /** Whether a client of that member waits in any queue. It may read all waiters. */
  hasWaitersOf?(member: MemberId): boolean;

  /** Whether a command's header is known. The leader keeps unknown commands out of the log, where
   * they would stop every member. */
  knows(command: Uint8Array): boolean;
  /** The feature level that a known command needs, if the cluster is still below it; else 0. */
  levelWanted(command: Uint8Array): number;

  /** Rebuilds the state from checkpoint rows in key order. Call `loaded` after the last row. */
  load(key: Uint8Array, value: Uint8Array): void;
  /** Throws InvariantError with both hashes if the loaded state does not match its state hash. */
  loaded(): void;
  /** Does most of the work of `loaded` beforehand, in short steps. Run it to its end. */
  buildIndexes?(): Sliced<void>;
  /** Verifies a checkpoint row's checksum without loading the row. Throws InvariantError or
   * BinaryFormatError if it is damaged. */
  checkRow(key: Uint8Array, value: Uint8Array): void;
  /** The checkpoint key and the decoder of a history version, which the replica reads from disk. */
  historyKey(reference: HistoryReference): ByteString;
  decodeHistory(reference: HistoryReference, value: Uint8Array): LiveRecord;
}
