import { type Index, invariant, Queue } from '@lockstep/model';

/**
 * Appends sent to one follower and not yet acknowledged: the last index and the bytes of each.
 * Limited by messages and, softly, by bytes: one append may go beyond the byte limit, so that a
 * large entry can pass at all.
 */
export class Inflights {
  readonly #countMax: number;
  readonly #bytesMax: number;
  readonly #indexes = new Queue<Index>();
  readonly #sizes = new Queue<number>();
  #bytes = 0;

  constructor(countMax: number, bytesMax: number) {
    this.#countMax = countMax;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#indexes.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get full(): boolean {
    return this.count >= this.#countMax || this.#bytes >= this.#bytesMax;
  }

  add(last: Index, bytes: number): void {
    invariant(!this.full, () => `append ${last} sent beyond the window of ${this.count}`);
    this.#indexes.push(last);
    this.#sizes.push(bytes);
    this.#bytes += bytes;
  }

  /** Frees every append whose entries are all ≤ `index`. */
  freeTo(index: Index): void {
    while (this.count > 0 && this.#indexes.first! <= index) this.freeFirst();
  }

  /** Frees the oldest append, which may be lost, so that one message can be sent to find out. */
  freeFirst(): void {
    if (this.count === 0) return;
    this.#indexes.shift();
    this.#bytes -= this.#sizes.shift()!;
    invariant(this.count > 0 || this.#bytes === 0, 'an empty window still counts bytes');
  }

  /** Forgets all, bytes included: a leak here would stop replication for good. */
  reset(): void {
    this.#indexes.clear();
    this.#sizes.clear();
    this.#bytes = 0;
  }
}
