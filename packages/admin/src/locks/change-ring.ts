import type { ByteString, Token, WallTimeMs } from '@lockstep/model';
import { bisect } from '@lockstep/model';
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

/** Per entry: source, token, ms, position, at, and three offsets in its page. */
const NUMBERS = 8;
const KEY_START = 5;
const OWNER_START = 6;
const OWNER_END = 7;
/** A key that is read from a page keeps the whole page alive. */
const PAGE_LENGTH = 2048;
const PAGE_TEXTS = 64;

/**
 * The newest lock events in a ring, bounded in count and in bytes. Entries are numbered from 0.
 * Their keys and owners are joined into pages, so the garbage collector moves few strings.
 */
export class ChangeRing {
  readonly #capacity: number;
  readonly #bytesMax: number;
  readonly #numbers: Float64Array;
  readonly #pages: ByteString[] = [];
  readonly #kinds: EntryKind[] = [];
  /** The key and the owner of each entry that has no page yet. */
  readonly #texts = new Array<ByteString>(PAGE_TEXTS).fill('');
  #textCount = 0;
  #textsLength = 0;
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
    numbers[slot * NUMBERS + KEY_START] = this.#textsLength;
    numbers[slot * NUMBERS + OWNER_START] = this.#textsLength + key.length;
    this.#textsLength += bytes;
    numbers[slot * NUMBERS + OWNER_END] = this.#textsLength;
    this.#texts[this.#textCount++] = key;
    this.#texts[this.#textCount++] = owner;
    if (this.#textsLength >= PAGE_LENGTH || this.#textCount === PAGE_TEXTS) this.#closePage();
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
      key: this.#text(slot, KEY_START),
      kind: this.#kinds[slot]!,
      owner: this.#text(slot, OWNER_START),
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
    return this.#text(this.#slotOf(number), KEY_START);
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

  /** The text between the offsets in this field and the next. */
  #text(slot: number, field: number): ByteString {
    if (this.#textCount > 0) this.#closePage();
    const at = slot * NUMBERS + field;
    return this.#pages[slot]!.slice(this.#numbers[at], this.#numbers[at + 1]);
  }

  #closePage(): void {
    const page = this.#texts.join('');
    const from = Math.max(this.first, this.end - this.#textCount / 2);
    for (let number = from; number < this.end; number++) this.#pages[this.#slotOf(number)] = page;
    this.#texts.fill('');
    this.#textCount = 0;
    this.#textsLength = 0;
  }

  #slotOf(number: number): number {
    return number & (this.#capacity - 1);
  }

  #dropOldest(): void {
    this.droppedPosition = this.positionOf(this.first);
    const slot = this.#slotOf(this.first++);
    this.#bytes -=
      this.#numbers[slot * NUMBERS + OWNER_END]! - this.#numbers[slot * NUMBERS + KEY_START]!;
    this.#pages[slot] = '';
  }
}
