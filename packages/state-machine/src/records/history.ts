import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  InvariantError,
  invariant,
  type Revision,
} from '@lockstep/model';
import type {
  AnyKeyspace,
  CompactedChanges,
  CompactedWatch,
  HistoryReference,
} from '../contract.ts';
import { versionKey } from './checkpoint-rows.ts';
import { DroppedDeletions } from './dropped-deletions.ts';
import type { KeyspaceTable } from './keyspace.ts';
import { MEMORY_COST } from './memory-cost.ts';
import { OrderedMap } from './ordered-map.ts';
import { RevisionIndex } from './revision-index.ts';
import { SIZE_RANGE, type VersionedSlot } from './slot.ts';

/** The memory that a key's newest version adds. */
function lastVersionMemory({ key, count }: VersionedSlot): number {
  if (count === 1) return MEMORY_COST.version + MEMORY_COST.historyKey + key.length;
  return MEMORY_COST.version + (count === 2 ? MEMORY_COST.versionList : 0);
}

const KEYS_CHECKED_MAX = 4000;

export interface CompactionSink {
  dropped(revision: Revision, sub: number, sizeBytes: number): void;
}

/**
 * The versions that exist in a keyspace. Their values are only in the checkpoint, under (keyspace,
 * revision, sub). Compaction takes effect for readers at once. The rows are deleted by a scan of
 * the revision index in bounded steps. The scan's progress is replicated, so a restarted member
 * resumes at the same position.
 */
export class HistoryTable {
  readonly #definition: AnyKeyspace;
  readonly #table: KeyspaceTable;
  /**
   * Deleted keys that still have versions. Ranges of live keys must not have to skip them. A key
   * stays here when it is created again, because a lock's key is soon deleted again.
   */
  readonly #deleted = new OrderedMap<VersionedSlot>();
  readonly #index = new RevisionIndex();
  compacted: Revision = 0;
  memoryBytes = 0;
  readonly deletions: DroppedDeletions;
  /** What the newest versions of live keys take, which no compaction frees. */
  #keptBytes = 0;
  #keptMemoryBytes = 0;
  /** True when the scan has reached `compacted`. */
  #scanned = true;
  /** Changes before this position have left the index, though their version may still be kept. */
  #scanRevision: Revision = 0;
  #scanSub = 0;

  constructor(table: KeyspaceTable) {
    this.#table = table;
    this.#definition = table.definition;
    this.deletions = new DroppedDeletions(table.definition.id);
  }

  /** How much of the quota a full compaction would free. */
  get oldBytes(): number {
    return this.#table.generation.liveBytes - this.#keptBytes;
  }

  get oldMemoryBytes(): number {
    return this.memoryBytes - this.#keptMemoryBytes;
  }

  checkpointKey(revision: Revision, sub: number): ByteString {
    return versionKey(this.#definition.id, revision, sub);
  }

  keepDeleted(slot: VersionedSlot): void {
    this.#deleted.set(slot.key, slot);
  }

  /** At load: the deleted keys, in order. */
  loadDeleted(slots: VersionedSlot[]): void {
    const keys = slots.map(({ key }) => key);
    this.#deleted.load(keys, slots);
  }

  /** The slot of a key that has versions, but no record. */
  deletedSlot(key: ByteString): VersionedSlot | undefined {
    return this.#deleted.get(key);
  }

  /** Drops a deleted key that has no version. */
  forget(slot: VersionedSlot): void {
    this.#deleted.delete(slot.key);
  }

  /** The slot of a live or deleted key. */
  slotOf(key: ByteString): VersionedSlot | undefined {
    const live = this.#table.generation.slots.get(key) as VersionedSlot | undefined;
    return live ?? this.#deleted.get(key);
  }

  /** Visits live and deleted keys in order. */
  #scan(
    from: ByteString,
    to: ByteString | undefined,
    visit: (slot: VersionedSlot) => boolean | undefined,
  ): void {
    const live = this.#table.generation.ordered as OrderedMap<VersionedSlot>;
    live.scanWith(this.#deleted, from, to, visit);
  }

  append(
    key: VersionedSlot,
    revision: Revision,
    sub: number,
    live: boolean,
    sizeBytes: number,
  ): void {
    if (sizeBytes >= SIZE_RANGE) throw new InvariantError(`version of ${sizeBytes} bytes`);
    this.#push(key, revision, sub, live, sizeBytes);
    this.#index.append(revision, sub, live, key);
  }

  /** Like `append`, at load. Versions that the scan has passed are not added to the index. */
  load(
    key: VersionedSlot,
    revision: Revision,
    sub: number,
    live: boolean,
    sizeBytes: number,
  ): void {
    this.#push(key, revision, sub, live, sizeBytes);
    if (revision < this.#scanRevision) return;
    if (revision === this.#scanRevision && sub < this.#scanSub) return;
    this.#index.append(revision, sub, live, key);
  }

  #push(slot: VersionedSlot, revision: Revision, sub: number, live: boolean, bytes: number): void {
    const last = slot.count - 1;
    const wasLive = last >= 0 && slot.live(last);
    const memory = MEMORY_COST.version + MEMORY_COST.historyKey + slot.key.length;
    this.#keptBytes += (live ? bytes : 0) - (wasLive ? slot.sizeBytes(last) : 0);
    this.#keptMemoryBytes += (live ? memory : 0) - (wasLive ? memory : 0);
    slot.push(revision, sub, live, bytes);
    this.memoryBytes += lastVersionMemory(slot);
  }

  compactedChanges({ from, to, first, wantsPuts }: CompactedWatch): CompactedChanges | undefined {
    const { deletions, compacted } = this;
    if (deletions.until !== compacted || first < deletions.since) return undefined;
    // Versions are dropped oldest first, so a key with a version this old has all later ones.
    const isWhole = to === `${from}\0` && (this.slotOf(from)?.find(first) ?? -1) >= 0;
    let isLost = !isWhole && deletions.mayInclude(from, to, first);
    const changes: CompactedChanges = { puts: [] };
    let left = KEYS_CHECKED_MAX;
    this.#scan(from, to, (slot) => {
      if (left-- === 0) {
        changes.rest = slot.key;
        return false;
      }
      for (let at = slot.find(compacted); !isLost && at >= 0 && slot.revision(at) >= first; at--) {
        isLost = !slot.live(at) || (wantsPuts && slot.revision(at) > first);
        if (wantsPuts) changes.puts.push(this.#reference(slot, at));
      }
      return !isLost;
    });
    return isLost ? undefined : changes;
  }

  rangeAt(
    from: ByteString,
    to: ByteString | undefined,
    revision: Revision,
    visit: (reference: HistoryReference) => boolean | undefined,
  ): void {
    this.#scan(from, to, (history) => {
      const at = history.find(revision);
      if (at === -1 || !history.live(at)) return true;
      return visit(this.#reference(history, at));
    });
  }

  /** Revision of the `keep`-th newest change; 0 when there are fewer. */
  newest(keep: number): Revision {
    return this.#index.newest(keep);
  }

  changesBetween(
    first: Revision,
    last: Revision,
    visit: (reference: HistoryReference) => boolean | undefined,
  ): void {
    const keyspace = this.#definition;
    this.#index.scan(first, last, ({ key }, revision, sub, live) =>
      visit({ keyspace, key, revision, sub, live }),
    );
  }

  /** Readers must see no predecessor of a version at or below the compacted revision, even if the
   * scan has not dropped it yet. */
  versionBefore(key: ByteString, revision: Revision): HistoryReference | undefined {
    if (revision <= this.compacted) return undefined;
    const history = this.slotOf(key);
    if (history === undefined) return undefined;
    const at = history.find(revision - 1);
    if (at === -1 || !history.live(at)) return undefined;
    return this.#reference(history, at);
  }

  keyBytes(from: ByteString, visit: (key: ByteString, bytes: number) => boolean): void {
    this.#scan(from, undefined, (history) => {
      let bytes = 0;
      for (let at = 0; at < history.count; at++) bytes += history.sizeBytes(at);
      return visit(history.key, bytes);
    });
  }

  /** The kept versions of a key before `revision`, newest first, tombstones included. */
  versionsBefore(key: ByteString, revision: Revision, limit: number): HistoryReference[] {
    const history = this.slotOf(key);
    const versions: HistoryReference[] = [];
    if (history === undefined || revision <= this.compacted) return versions;
    for (let at = history.find(revision - 1); at >= 0 && versions.length < limit; at--) {
      versions.push(this.#reference(history, at));
      // Older versions are compacted, even if the scan has not dropped them yet.
      if (history.revision(at) <= this.compacted) break;
    }
    return versions;
  }

  #reference(history: VersionedSlot, at: number): HistoryReference {
    return {
      keyspace: this.#definition,
      key: history.key,
      revision: history.revision(at),
      sub: history.sub(at),
      live: history.live(at),
    };
  }

  /** Drops history below `revision` for readers; `step` does the work. */
  compact(revision: Revision): void {
    invariant(revision > this.compacted, () => `compaction at ${revision} after ${this.compacted}`);
    this.compacted = revision;
    this.#scanned = false;
  }

  /** Lets quiet watchers pass the compaction that has just moved on from `before`. */
  markAutomatic(before: Revision): void {
    const { deletions } = this;
    if (deletions.until !== before) deletions.since = before;
    deletions.until = this.compacted;
    deletions.dirty = true;
  }

  /** Undoes a compaction. Valid only within its transaction, before any `step`. */
  uncompact(revision: Revision, scanned: boolean): void {
    this.compacted = revision;
    this.#scanned = scanned;
  }

  get scanned(): boolean {
    return this.#scanned;
  }

  /** One bounded step of the scan. Returns whether anything was done. */
  step(limit: number, sink: CompactionSink): boolean {
    if (this.#scanned) return false;
    for (let done = 0; done < limit; done++) {
      const first = this.#index.first();
      if (first === undefined || first.revision >= this.compacted) {
        this.#finish(sink);
        return true;
      }
      this.#dropBefore(first.key, first.revision, first.sub, sink);
      this.#dropSuperseded(first.key, sink);
      this.#index.shift();
      this.#scanRevision = first.revision;
      this.#scanSub = first.sub + 1;
    }
    return true;
  }

  /** Versions at exactly the compacted revision stay in the index, for watchers that start there.
   * The versions that they replaced are dropped. */
  #finish(sink: CompactionSink): void {
    this.#index.scan(this.compacted, this.compacted, (key) => {
      this.#dropBefore(key, this.compacted, 0, sink);
      return true;
    });
    this.#scanned = true;
  }

  /** Drops a key's versions before (revision, sub), which supersedes them. */
  #dropBefore(history: VersionedSlot, revision: Revision, sub: number, sink: CompactionSink): void {
    while (history.count > 0) {
      const oldest = history.revision(0);
      if (oldest > revision || (oldest === revision && history.sub(0) >= sub)) return;
      this.#drop(history, sink);
    }
  }

  /** Drops the oldest version if it is a tombstone, or if the next version is at or below the
   * compacted revision. The oldest version must be below the compacted revision. */
  #dropSuperseded(history: VersionedSlot, sink: CompactionSink): void {
    invariant(history.count > 0, 'key in the revision index without a version');
    const followed = history.count > 1 && history.revision(1) <= this.compacted;
    if (!followed && history.live(0)) return;
    this.#drop(history, sink);
    if (history.count === 0) this.forget(history);
  }

  #drop(history: VersionedSlot, sink: CompactionSink): void {
    if (!history.live(0)) this.deletions.add(history.key, history.revision(0));
    sink.dropped(history.revision(0), history.sub(0), history.sizeBytes(0));
    this.memoryBytes -= lastVersionMemory(history);
    history.shift();
  }

  encodeProgress(writer: BinaryWriter): void {
    writer.f64(this.compacted).u8(this.#scanned ? 1 : 0);
    writer.f64(this.#scanRevision).varint(this.#scanSub);
  }

  decodeProgress(reader: BinaryReader): void {
    this.compacted = reader.f64();
    this.#scanned = reader.u8() === 1;
    this.#scanRevision = reader.f64();
    this.#scanSub = reader.varint();
  }
}
