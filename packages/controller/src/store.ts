// What a step reads and writes: ordinary etcd keys.
import type { ByteString, Revision } from '@lockstep/model';

export interface Stored {
  readonly key: ByteString;
  readonly value: Uint8Array;
  readonly createRevision: Revision;
  readonly modRevision: Revision;
  /** The id of its lease, or 0n. */
  readonly lease: bigint;
}

export interface Keys {
  /** The newest revision that the last restore has kept, or 0 if there was no restore. */
  readonly restoredRevision: Revision;
  get(key: ByteString): Stored | undefined;
  /** In the order of the keys. */
  under(prefix: ByteString, limit?: number): Stored[];
}

export interface Write {
  readonly key: ByteString;
  /** Undefined deletes the key. */
  readonly text: string | undefined;
  readonly lease?: bigint;
}

/** One transaction. Its conditions keep a former leader from doing harm. */
export interface Change {
  /** These keys must still have these revisions. 0 stands for an absent key. */
  readonly expected: readonly (readonly [key: ByteString, modRevision: Revision])[];
  /** No key under these prefixes may have been put since the step. */
  readonly quiet: readonly ByteString[];
  readonly writes: readonly Write[];
}

export interface Now {
  /** Milliseconds since 1970, as the members agree on them. Only due times depend on it. */
  readonly wall: number;
  /** Cluster time, which never jumps, and stands still in an outage. For all durations. */
  readonly steady: number;
}

export interface Step {
  readonly change?: Change | undefined;
  /** Step again when either clock has reached its time, even if no key has changed. */
  readonly wake?: Partial<Now> | undefined;
  /** After the change, another step would do nothing before `wake`. */
  readonly isFinal?: boolean;
}
