/** A longer list gives its memory back when it is cleared. */
const KEPT_ITEMS_MAX = 8192;

/**
 * A list that is filled and cleared for every transaction or entry. A new array allocates room for
 * 17 items at its first `push`, and so does one whose length was set to 0.
 */
export class ScratchList<T> {
  length = 0;
  #items: (T | undefined)[] = [];

  at(position: number): T {
    return this.#items[position] as T;
  }

  push(item: T): void {
    this.#items[this.length++] = item;
  }

  copy(): T[] {
    return this.#items.slice(0, this.length) as T[];
  }

  clear(): void {
    const items = this.#items;
    if (items.length > KEPT_ITEMS_MAX) this.#items = [];
    else for (let i = 0; i < this.length; i++) items[i] = undefined;
    this.length = 0;
  }
}
