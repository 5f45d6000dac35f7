import type { Revision } from '@lockstep/model';

/** A key as `lockstep changes` records it. */
export interface Setting {
  /** Undefined if it cannot be restored. */
  readonly value: Uint8Array | undefined;
  /** What else a write sets, in words, such as `flags 7`. Empty for an ordinary value. */
  readonly form: string;
  /** The key's access rules, in the adapter's own encoding. */
  readonly access?: Uint8Array | undefined;
  /** In a tree: the next sequence number for a child. A rollback never lowers it. */
  readonly counter?: number | undefined;
  /** It is no setting: it has a lease, a session or a TTL, or it is part of a lock. */
  readonly isLeased: boolean;
  /** Given only if the key is no lock, and a write removes its lease or TTL. */
  readonly createRevision?: Revision | undefined;
  readonly modRevision: Revision;
  /** In a tree: how many keys must be deleted before this one. */
  readonly children?: number;
}
