// A job queue searches the same long list once for each job that it removes. Looking up an item's
// record takes far longer than comparing its text, so searches share a cache of the texts.
import type { ByteString } from '@lockstep/model';
import { elementsOf, readSteps } from '../state/collections.ts';
import type { Execution } from '../state/command.ts';
import { PAGE_ITEMS } from '../state/element-index.ts';
import type { Collection, LargeCollection } from '../state/value.ts';
import { storedItem } from './list-items.ts';

/** Reads the items of a list that does not change meanwhile. */
export class ListSearch {
  readonly #execution: Execution;
  readonly #list: Collection;
  readonly #steps: number;
  #page: (ByteString | undefined)[] = [];
  /** The index in the list at which `#page` begins. */
  #pageStart = -PAGE_ITEMS;

  constructor(execution: Execution, list: Collection) {
    this.#execution = execution;
    this.#list = list;
    this.#steps = readSteps(list);
  }

  /** A cached item costs the same steps, because each member has its own cache. */
  itemAt(index: number): ByteString {
    this.#execution.spend(this.#steps);
    const text = this.peek(index);
    this.#execution.spendBytes(text.length);
    return text;
  }

  /** For an item that is already paid for. */
  peek(index: number): ByteString {
    const list = this.#list;
    if (list.elements !== undefined) return storedItem(this.#execution, list, index);
    if (index < this.#pageStart || index >= this.#pageStart + PAGE_ITEMS) this.#open(list, index);
    const at = index - this.#pageStart;
    this.#page[at] ??= storedItem(this.#execution, list, index);
    return this.#page[at];
  }

  #open(list: LargeCollection, index: number): void {
    const elements = elementsOf(this.#execution.reader, this.#execution.db, list);
    const number = Math.floor((list.first + index) / PAGE_ITEMS);
    elements.searchedPages ??= new Map();
    this.#page = elements.searchedPages.get(number) ?? new Array(PAGE_ITEMS);
    this.#pageStart = number * PAGE_ITEMS - list.first;
    elements.searchedPages.set(number, this.#page);
  }
}
