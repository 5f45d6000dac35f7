import { NONE, withItem } from './lists.ts';

/** A first-in, first-out queue in a ring. It allocates only to grow. */
export class Queue<T> {
  /** Their number is a power of two. Unused slots are undefined. */
  #slots: (T | undefined)[] = new Array(8).fill(undefined);
  #head = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  get first(): T | undefined {
    return this.#slots[this.#head];
  }

  get last(): T | undefined {
    return this.#slots[this.#slotOf(this.#length - 1)];
  }

  /** The item at that distance from the first. */
  get(position: number): T | undefined {
    if (position < 0 || position >= this.#length) return undefined;
    return this.#slots[this.#slotOf(position)];
  }

  push(item: T): void {
    if (this.#length === this.#slots.length) this.#grow();
    this.#slots[this.#slotOf(this.#length++)] = item;
  }

  shift(): T | undefined {
    if (this.#length === 0) return undefined;
    const slot = this.#head;
    this.#head = this.#slotOf(1);
    return this.#remove(slot);
  }

  pop(): T | undefined {
    return this.#length === 0 ? undefined : this.#remove(this.#slotOf(this.#length - 1));
  }

  /** Removes the first `count` items. */
  drop(count: number): void {
    for (let left = count; left > 0; left--) this.shift();
  }

  clear(): void {
    this.drop(this.#length);
  }

  /** A copy of the items from `start` to before `end`. */
  slice(start: number, end: number): readonly T[] {
    let items: readonly T[] = NONE;
    for (let at = start; at < end && at < this.#length; at++) {
      items = withItem(items, this.#slots[this.#slotOf(at)] as T);
    }
    return items;
  }

  #slotOf(position: number): number {
    return (this.#head + position) & (this.#slots.length - 1);
  }

  #remove(slot: number): T | undefined {
    const item = this.#slots[slot];
    this.#slots[slot] = undefined;
    this.#length--;
    return item;
  }

  #grow(): void {
    const slots = new Array<T | undefined>(2 * this.#length);
    for (let at = 0; at < slots.length; at++) slots[at] = this.get(at);
    this.#slots = slots;
    this.#head = 0;
  }
}
