import type { ByteString, Token, WallTimeMs } from '@lockstep/model';
import { bisect } from '@lockstep/model/internal';
import type { LockEnding } from '@lockstep/replica';

/** `changed` is not an event. It only makes streams send the lock's row again. */
export type EntryKind = 'granted' | 'queued' | 'changed' | LockEnding;

export interface LockChange {
  /** The index of the lock's source in `LockMonitor.sources`. */
  readonly source: number;
  readonly key: ByteString;
  readonly kind: EntryKind;
  readonly owner: ByteString;
  readonly token: Token | undefined;
  /** The time waited before a grant, or held before an ending. */
  readonly ms: number | undefined;
  /** The transaction's revision, or the previous revision plus 0.5 if it created none. */
  readonly position: number;
  readonly at: WallTimeMs;
}

/** Per entry: source, token, ms, position, at, bytes. */
const NUMBERS = 6;

/**
 * The newest lock events in a ring, bounded in count and in bytes. Appending allocates nothing and
 * hashes nothing, because it runs twice in every lock cycle. Entries are numbered from 0.
 */
export class ChangeRing {
  readonly #capacity: number;
  readonly #bytesMax: number;
  readonly #numbers: Float64Array;
  readonly #keys: ByteString[];
  readonly #owners: ByteString[];
  readonly #kinds: EntryKind[];
  #bytes = 0;
  /** The oldest entry that is kept. */
  first = 0;
  /** The number of the next entry. */
  end = 0;
  /** The position of the newest entry that was dropped. */
  droppedPosition = 0;

  /** `capacity` is a power of two. */
  constructor(capacity: number, bytesMax: number) {
    this.#capacity = capacity;
    this.#bytesMax = bytesMax;
    this.#numbers = new Float64Array(capacity * NUMBERS);
    this.#keys = new Array<ByteString>(capacity).fill('');
    this.#owners = new Array<ByteString>(capacity).fill('');
    this.#kinds = new Array<EntryKind>(capacity).fill('changed');
  }

  append(
    source: number,
    key: ByteString,
    kind: EntryKind,
    owner: ByteString,
    token: Token | undefined,
    ms: number | undefined,
    position: number,
    at: WallTimeMs,
  ): void {
    if (this.end - this.first === this.#capacity) this.#dropOldest();
    const slot = this.#slotOf(this.end++);
    const bytes = key.length + owner.length;
    const numbers = this.#numbers;
    numbers[slot * NUMBERS] = source;
    numbers[slot * NUMBERS + 1] = token ?? -1;
    numbers[slot * NUMBERS + 2] = ms ?? -1;
    numbers[slot * NUMBERS + 3] = position;
    numbers[slot * NUMBERS + 4] = at;
    numbers[slot * NUMBERS + 5] = bytes;
    this.#keys[slot] = key;
    this.#owners[slot] = owner;
    this.#kinds[slot] = kind;
    this.#bytes += bytes;
    while (this.#bytes > this.#bytesMax) this.#dropOldest();
  }

  /** `number` is from `first` up to, and excluding, `end`. */
  entry(number: number): LockChange {
    const slot = this.#slotOf(number);
    const field = (offset: number): number => this.#numbers[slot * NUMBERS + offset]!;
    return {
      source: field(0),
      key: this.#keys[slot]!,
      kind: this.#kinds[slot]!,
      owner: this.#owners[slot]!,
      token: field(1) < 0 ? undefined : field(1),
      ms: field(2) < 0 ? undefined : field(2),
      position: field(3),
      at: field(4),
    };
  }

  kindOf(number: number): EntryKind {
    return this.#kinds[this.#slotOf(number)]!;
  }

  keyOf(number: number): ByteString {
    return this.#keys[this.#slotOf(number)]!;
  }

  sourceOf(number: number): number {
    return this.#numbers[this.#slotOf(number) * NUMBERS]!;
  }

  /** -1 if it is not known. */
  msOf(number: number): number {
    return this.#numbers[this.#slotOf(number) * NUMBERS + 2]!;
  }

  positionOf(number: number): number {
    return this.#numbers[this.#slotOf(number) * NUMBERS + 3]!;
  }

  /** The number of the first entry after a revision. */
  firstAfter(revision: number): number {
    return bisect(this.first, this.end, (at) => this.positionOf(at) <= revision);
  }

  /** The newest events of one lock, newest first. */
  eventsOf(source: number, key: ByteString, limit: number): LockChange[] {
    const found: LockChange[] = [];
    for (let number = this.end - 1; number >= this.first && found.length < limit; number--) {
      const slot = this.#slotOf(number);
      if (this.#keys[slot] !== key || this.#kinds[slot] === 'changed') continue;
      if (this.#numbers[slot * NUMBERS] === source) found.push(this.entry(number));
    }
    return found;
  }

  #slotOf(number: number): number {
    return number & (this.#capacity - 1);
  }

  #dropOldest(): void {
    this.droppedPosition = this.positionOf(this.first);
    const slot = this.#slotOf(this.first++);
    this.#bytes -= this.#numbers[slot * NUMBERS + 5]!;
    this.#keys[slot] = '';
    this.#owners[slot] = '';
  }
}
