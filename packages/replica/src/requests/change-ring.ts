import type { Incarnation, Index, MemberId, Sequence } from '@lockstep/model';

const CHANGES_MAX = 131_072;
const FIELDS = 8;

/** In place of the arrival of a change that another leader has proposed. */
export const UNDATED = Number.NEGATIVE_INFINITY;

/** Where a transaction is in the log. */
export interface Place {
  origin: MemberId;
  index: Index;
  /** When its entry reached this member. */
  ms: number;
  /** When its request reached its origin. Only the leader that proposed it knows that. */
  arrivedMs: number;
  /** The same moment on the origin's clock, which may begin anew with each incarnation. */
  originMs: number;
  incarnation: Incarnation;
}

export interface Change extends Readonly<Place> {
  readonly hash: number;
  /** Its command's sequence if it has only renewed or confirmed a hold, or else 0. */
  readonly renewal: Sequence;
}

/**
 * A class has a V8 shape of its own. A literal would share one with every pair that begins with
 * `index`. When the ring first wraps, it stores a float there, and V8 retires that shape. The
 * leader's functions that read such pairs would then be deoptimized after each compilation.
 */
class Forgotten {
  index: Index = 0;
  ms = 0;
}

/** The newest changes. They are stored as numbers, because every write adds some. */
export class ChangeRing {
  /** Changes up to this entry may be missing. */
  readonly forgotten: Forgotten = new Forgotten();
  #fields = new Float64Array(64 * FIELDS);
  #count = 0;
  readonly #capacity: number;

  constructor(capacity = CHANGES_MAX) {
    this.#capacity = capacity;
  }

  restart(index: Index, ms: number): void {
    this.#count = 0;
    Object.assign(this.forgotten, { index, ms });
  }

  add(place: Place, hash: number, renewal: Sequence = 0): void {
    const { index, ms, arrivedMs, originMs, incarnation, origin } = place;
    const at = (this.#count++ % this.#capacity) * FIELDS;
    let fields = this.#fields;
    if (at === fields.length) {
      fields = new Float64Array(2 * at);
      fields.set(this.#fields);
      this.#fields = fields;
    } else if (this.#count > this.#capacity) {
      this.forgotten.index = fields[at]!;
      this.forgotten.ms = fields[at + 1]!;
    }
    fields[at] = index;
    fields[at + 1] = ms;
    fields[at + 2] = arrivedMs;
    fields[at + 3] = origin;
    fields[at + 4] = hash;
    fields[at + 5] = renewal;
    fields[at + 6] = originMs;
    fields[at + 7] = incarnation;
  }

  /** The changes after that entry, oldest first. */
  after(index: Index): Change[] {
    const [fields, changes]: [Float64Array, Change[]] = [this.#fields, []];
    for (let next = this.#count - 1; next >= Math.max(0, this.#count - this.#capacity); next--) {
      const at = (next % this.#capacity) * FIELDS;
      if (fields[at]! <= index) break;
      changes.push({
        index: fields[at]!,
        ms: fields[at + 1]!,
        arrivedMs: fields[at + 2]!,
        origin: fields[at + 3]!,
        hash: fields[at + 4]!,
        renewal: fields[at + 5]!,
        originMs: fields[at + 6]!,
        incarnation: fields[at + 7]!,
      });
    }
    return changes.reverse();
  }
}
