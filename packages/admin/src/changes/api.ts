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
  /** Why the protocol's usual clients write no key with the given prefix. */
  readonly warning?: string;
}

export interface SettingValue {
  /** Absent if it was not kept: it is too large, has a lease, is of another type, or was erased. */
  readonly value?: Bytes;
  /** Such as `flags 7` or `hash`. */
  readonly form?: string;
  readonly leased?: true;
  /** A znode's ACL, if it differs from that of the other side. */
  readonly acl?: string;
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
  /** No change: the old values of this key, or of all keys with this prefix, were erased. */
  readonly erased?: 'key' | 'prefix';
  /** The member that served the client. */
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
  /** Only changes from below feature level 8 need the other members. */
  readonly missing: readonly MissingMember[];
  /** As in `TrackedList`. */
  readonly warning?: string;
}

/**
 * `GET /api/rollback?protocol=&key=&prefix=&toRevision=&toTime=` changes nothing. A `POST` of the
 * same fields, with the plan's `id` as `ifPlan`, applies it and returns the new revision.
 * If the plan has `unrestored` keys, the `POST` also needs `partial: true`.
 */
export interface RollbackPlan {
  /** It differs if the plan does, or if one of its keys is written. */
  readonly id: string;
  readonly revision: number;
  readonly steps: readonly SettingDifference[];
  /** Locks, keys that have or had a lease, the parents of keys that stay, and `obstacles`. */
  readonly leftAlone: readonly string[];
  /** Those of `leftAlone` that are or were settings, so that the result differs from the target. */
  readonly unrestored?: readonly string[];
  /** Those of `unrestored` that no lease, lock or child blocks, such as an erased value. */
  readonly obstacles?: readonly { readonly key: string; readonly reason: string }[];
  /** The name matches no key, present or recorded, or only an empty parent of `changedFolder`. */
  readonly unmatched?: true;
  /** The key is unchanged, but keys under this prefix, its name and a separator, have changed. */
  readonly changedFolder?: string;
  /** As in `TrackedList`. */
  readonly warning?: string;
}

/** The reply to a `POST /api/erase` of `{ protocol, reason }` with a `key` or a `prefix`. */
export interface EraseReply {
  /** The number of changes that have lost a value, apart from those from below feature level 8. */
  readonly erased: number;
  /** The number of changes from below feature level 8 whose values are hidden now, up to 1,000. */
  readonly hidden?: number;
  /** The key's name and a separator, if the keys with that prefix have old values, which stay. */
  readonly keptFolder?: string;
  /** The erasure is recorded at this revision. */
  readonly revision: number;
  /** The protocol keeps old values of its own, until it is compacted. */
  readonly needsCompaction: boolean;
}
