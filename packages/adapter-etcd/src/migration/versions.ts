// The versions of all keys in an etcd database, and which of them a compaction would keep.
import { type ByteString, type Revision, toByteString } from '@lockstep/model';
import { RECORD_OVERHEAD_BYTES } from '@lockstep/state-machine';
import type { BoltReader, BoltRow } from '../backup/bolt-reader.ts';
import {
  checkVersion,
  compactedRevision,
  isTombstone,
  readRevision,
} from '../backup/etcd-import.ts';
import { KeyValue } from '../gen/kv.ts';

const NEVER = Number.POSITIVE_INFINITY;
const LEASE_ID_BYTES = 8;

export class Versions {
  /** etcd may not have finished this compaction, and members differ in how far they got. */
  readonly compacted: Revision;
  readonly revision: Revision;
  readonly keys: number;
  readonly #file: BoltReader;
  // These three have one element for each row of the bucket `key`.
  readonly #revisions: Revision[] = [];
  /** The revision from which the row is no longer its key's value. */
  readonly #ends: Revision[] = [];
  /** What the row counts against the quota. */
  readonly #sizes: number[] = [];

  /**
   * Unless `keepsDeletions`, a compaction at revision 7 may remove the deletions of revision 7 too,
   * as its last step. Then only members that stopped before that step have them. So if revision 7
   * has no put, the history starts at 8 for all, and a watcher from 7 is told that it is compacted.
   */
  constructor(file: BoltReader, keepsDeletions: boolean) {
    this.#file = file;
    const compacted = compactedRevision(file);
    let isWhole = keepsDeletions || compacted === 1;
    const newest = new Map<ByteString, number>();
    let revision = compacted;
    for (const [version, value] of file.rows('key')) {
      const own = readRevision(version);
      revision = Math.max(revision, own);
      if (own === compacted && !isTombstone(version)) isWhole = true;
      const kv = KeyValue.decode(value);
      const key = toByteString(kv.key);
      const before = newest.get(key);
      if (before !== undefined) this.#ends[before] = own;
      const isLive = !isTombstone(version) && key !== '';
      if (isLive) {
        checkVersion(kv, own);
        newest.set(key, this.#ends.length);
      } else newest.delete(key);
      // The empty key only marks a revision, and is never kept.
      this.#revisions.push(key === '' ? 0 : own);
      this.#ends.push(isLive ? NEVER : key === '' ? 0 : own);
      const lease = kv.lease === 0n ? 0 : LEASE_ID_BYTES;
      this.#sizes.push(RECORD_OVERHEAD_BYTES + key.length + kv.value.length + lease);
    }
    this.compacted = isWhole ? compacted : compacted + 1;
    this.revision = Math.max(revision, this.compacted);
    this.keys = newest.size;
  }

  /** The rows that a compaction at `from` keeps, oldest first. */
  *rows(from: Revision): Generator<BoltRow> {
    let position = 0;
    for (const row of this.#file.rows('key')) if (this.#isKept(position++, from)) yield row;
  }

  /** The newest version of each key that exists. */
  *live(): Generator<KeyValue> {
    for (const [, value] of this.rows(this.revision + 1)) yield KeyValue.decode(value);
  }

  sizeBytes(from: Revision): number {
    return this.#sizes.reduce((sum, size, at) => (this.#isKept(at, from) ? sum + size : sum), 0);
  }

  /**
   * The oldest revision from which the history fits. It gets half of the room that the live keys
   * leave, so that the new cluster can take writes at once.
   */
  fittingFrom(quotaBytes: number): Revision {
    const liveBytes = this.sizeBytes(this.revision + 1);
    const fits = (from: Revision): boolean => this.sizeBytes(from) <= (quotaBytes + liveBytes) / 2;
    if (fits(this.compacted)) return this.compacted;
    let [low, high] = [this.compacted, this.revision];
    while (high - low > 1) {
      const middle = low + Math.floor((high - low) / 2);
      if (fits(middle)) high = middle;
      else low = middle;
    }
    return high;
  }

  #isKept(position: number, from: Revision): boolean {
    return this.#revisions[position]! >= from || this.#ends[position]! > from;
  }
}
