import type { Index } from '@lockstep/model';
import { invariant } from '@lockstep/model';
import type { Entry } from '@lockstep/raft';
import { pageOf } from '../entry-page.ts';
import { ByteRing } from './byte-ring.ts';

/** Estimated memory overhead of one entry. */
const ENTRY_OVERHEAD_BYTES = 64;
/** Entries move into the ring once so many bytes follow them. By then most are sent and applied. */
const RECENT_BYTES = 256 * 1024;
/** A ring is allocated whole, so a larger or unbounded cache has none. */
const RING_BYTES_MAX = 64 * 1024 * 1024;

/** An entry whose bytes are in the ring. */
class MovedEntry implements Pick<Entry, 'index' | 'term' | 'type'> {
  readonly index: Index;
  readonly term: Entry['term'];
  readonly type: Entry['type'];
  readonly position: number;
  readonly length: number;

  constructor({ index, term, type, data }: Entry, position: number) {
    this.index = index;
    this.term = term;
    this.type = type;
    this.position = position;
    this.length = data.length;
  }
}

const lengthOf = (entry: Entry | MovedEntry): number =>
  entry instanceof MovedEntry ? entry.length : entry.data.length;

/**
 * The newest entries of the log, bounded by bytes; the last one always stays.
 *
 * A buffer that stays for seconds is freed only by a full collection, so evicted entries would take
 * more memory than cached ones. All but the most recent are therefore copied into one ring.
 */
export class TailCache {
  readonly #bytesMax: number;
  readonly #recentBytesMax: number;
  #entries: (Entry | MovedEntry)[] = [];
  #head = 0;
  #bytes = 0;
  /** So many entries at the end are not moved. Their bytes include the overhead. */
  #recent = 0;
  #recentBytes = 0;
  #ring: ByteRing | undefined;

  constructor(bytesMax: number, recentBytesMax: number = RECENT_BYTES) {
    this.#bytesMax = bytesMax;
    this.#recentBytesMax = bytesMax > RING_BYTES_MAX ? Number.POSITIVE_INFINITY : recentBytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get firstIndex(): Index | undefined {
    return this.#entries[this.#head]?.index;
  }

  push(entry: Entry): void {
    this.#entries.push(entry);
    this.#bytes += entry.data.length + ENTRY_OVERHEAD_BYTES;
    this.#recentBytes += entry.data.length + ENTRY_OVERHEAD_BYTES;
    this.#recent += 1;
    while (this.#bytes > this.#bytesMax && this.#entries.length - this.#head > 1) this.#shift();
    this.#moveOlder();
  }

  /** The moved entries are adjacent in the ring and within `bytesMax`, so none is overwritten. */
  #moveOlder(): void {
    while (this.#recent > 1) {
      const at = this.#entries.length - this.#recent;
      const entry = this.#entries[at] as Entry;
      const after = this.#recentBytes - entry.data.length - ENTRY_OVERHEAD_BYTES;
      if (after < this.#recentBytesMax) return;
      const before = at > this.#head ? (this.#entries[at - 1] as MovedEntry) : undefined;
      const position = before === undefined ? 0 : before.position + before.length;
      this.#ring ??= new ByteRing(this.#bytesMax);
      this.#ring.write(position, entry.data);
      this.#entries[at] = new MovedEntry(entry, position);
      this.#recentBytes = after;
      this.#recent -= 1;
    }
  }

  #forget(entry: Entry | MovedEntry): void {
    const bytes = lengthOf(entry) + ENTRY_OVERHEAD_BYTES;
    this.#bytes -= bytes;
    if (entry instanceof MovedEntry) return;
    this.#recentBytes -= bytes;
    this.#recent -= 1;
  }

  #shift(): void {
    this.#forget(this.#entries[this.#head]!);
    this.#head += 1;
    if (this.#head > 1024 && this.#head * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    } else {
      // The slot must not keep the entry's bytes alive until the array is compacted.
      this.#entries[this.#head - 1] = EVICTED;
    }
  }

  /** Forgets indexes ≥ `index`. */
  cut(index: Index): void {
    while (this.#entries.length > this.#head && this.#entries.at(-1)!.index >= index) {
      this.#forget(this.#entries.pop()!);
    }
  }

  /** Forgets indexes < `index`. */
  drop(index: Index): void {
    while (this.#head < this.#entries.length && this.#entries[this.#head]!.index < index) {
      this.#shift();
    }
  }

  /** Entries from `lo`, below `hi`; `undefined` when `lo` is not held. */
  page(lo: Index, hi: Index, bytesMax: number): readonly Entry[] | undefined {
    const first = this.firstIndex;
    if (first === undefined || lo < first) return undefined;
    const start = this.#head + lo - first;
    if (start >= this.#entries.length) return undefined;
    const end = Math.min(this.#head + hi - first, this.#entries.length);
    const { index } = this.#entries[start]!;
    invariant(index === lo, () => `the cache holds entry ${index} in the place of ${lo}`);
    if (start >= this.#entries.length - this.#recent)
      return pageOf(this.#entries as Entry[], start, end, bytesMax);
    const entries: Entry[] = [];
    for (let at = start, bytes = 0; at < end; at++) {
      const entry = this.#entries[at]!;
      bytes += lengthOf(entry);
      if (at > start && bytes > bytesMax) break;
      entries.push(entry instanceof MovedEntry ? this.#restore(entry) : entry);
    }
    return pageOf(entries, 0, entries.length, bytesMax);
  }

  #restore({ index, term, type, position, length }: MovedEntry): Entry {
    return { index, term, type, data: this.#ring!.read(position, length) };
  }
}

const EVICTED: Entry = { index: 0, term: 0, type: 0, data: new Uint8Array(0) };
