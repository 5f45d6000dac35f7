import type { Bytes, ClientIdentity, HistoryGap, MissingMember } from '../api.ts';

/** `GET /api/tracked`, and the reply to a `POST` of `{ protocol, prefix, remove, reason }`. */
export interface TrackedList {
  readonly tracked: readonly {
    readonly protocol: string;
    readonly prefix: string;
    /** Changes after this revision and time are recorded. */
    readonly revision: number;
    readonly at: number;
  }[];
}

export interface SettingValue {
  /** Absent if it was not kept: it is too large, has a lease, or is of another type. */
  readonly value?: Bytes;
  /** Such as `flags 7` or `hash`. */
  readonly form?: string;
  readonly leased?: true;
}

/** A side is absent if the key does not exist there. */
export interface SettingDifference {
  readonly key: string;
  readonly before?: SettingValue;
  readonly after?: SettingValue;
}

export interface SettingChange extends SettingDifference {
  readonly revision: number;
  readonly at: number;
  /** A flush, or a transaction that was too large to keep. The key is empty. */
  readonly bulk?: true;
  /** The member that served the client. Only its journal has `client` and `reason`. */
  readonly member?: string;
  readonly client?: ClientIdentity;
  readonly reason?: string;
}

/** `GET /api/changes?protocol=&key=&prefix=&since=&before=&limit=`, with a key or a prefix. */
export interface ChangeList {
  /** Whether a tracked prefix covers all the keys that were asked for. */
  readonly tracked: boolean;
  /** Newest first. */
  readonly changes: readonly SettingChange[];
  readonly gaps: readonly HistoryGap[];
  /** Pass it as `before` for older changes. */
  readonly next?: string;
  readonly missing: readonly MissingMember[];
}

/**
 * `GET /api/rollback?protocol=&key=&prefix=&toRevision=&toTime=` changes nothing. A `POST` of the
 * same fields, with the plan's `id` as `ifPlan`, applies it and returns the new revision.
 */
export interface RollbackPlan {
  /** It differs if the plan does, or if one of its keys is written. */
  readonly id: string;
  readonly revision: number;
  readonly steps: readonly SettingDifference[];
  /** Locks, keys that have or had a lease, and the parents of keys that stay. */
  readonly leftAlone: readonly string[];
}
