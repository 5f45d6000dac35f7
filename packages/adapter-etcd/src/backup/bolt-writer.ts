import { EMPTY_BYTES } from '@lockstep/model';
import {
  type Element,
  elementBytes,
  FIRST_TREE_PAGE,
  HEADER_BYTES,
  headPages,
  PAGE_BYTES,
  pagesFor,
  treePage,
} from './bolt-page.ts';

/** Receives the pages of a file in order. A page is encoded only if the sink calls `bytes`. */
export type PageSink = (bytes: () => Buffer) => void;

/**
 * Writes a bbolt file sequentially, bucket by bucket, with keys in ascending order. The first page
 * holds the page count, so a file takes two passes: the first only counts.
 */
export class BoltWriter {
  readonly #sink: PageSink;
  readonly #buckets: { readonly name: string; readonly root: number }[] = [];
  #next = FIRST_TREE_PAGE;

  /** `pages` is the result of `finish` in the counting pass, and 0 during that pass. */
  constructor(sink: PageSink, pages: number) {
    this.#sink = sink;
    sink(() => headPages(pages, pages - 1));
  }

  /** The bucket is added to the file when its tree is finished. */
  bucket(name: string): BoltTree {
    return new BoltTree(this, (root) => this.#buckets.push({ name, root }));
  }

  /** Writes the top bucket, which is the last page. Returns how many pages there are. */
  finish(): number {
    const top = new BoltTree(this, () => {});
    for (const { name, root } of this.#buckets.sort((x, y) => (x.name < y.name ? -1 : 1))) {
      const header = Buffer.alloc(16);
      header.writeBigUInt64LE(BigInt(root));
      top.add(Buffer.from(name), header, true);
    }
    top.finish();
    return this.#next;
  }

  /** Returns the page's number. */
  page(isLeaf: boolean, elements: readonly Element[], bytes: number): number {
    const number = this.#next;
    this.#next += pagesFor(bytes);
    this.#sink(() => treePage(number, isLeaf, elements, bytes));
    return number;
  }
}

/** The page being filled on one level of a tree. */
class Level {
  elements: Element[] = [];
  bytes = HEADER_BYTES;
  pages = 0;
}

/** A B+ tree built from its leaves up; holds one page of each level. */
class BoltTree {
  readonly #writer: BoltWriter;
  readonly #finished: (root: number) => void;
  readonly #levels: Level[] = [new Level()];

  constructor(writer: BoltWriter, finished: (root: number) => void) {
    this.#writer = writer;
    this.#finished = finished;
  }

  /** Keeps key and value until their page is full. */
  add(key: Uint8Array, value: Uint8Array, isBucket = false): void {
    this.#add(0, { key, value, page: 0, isBucket });
  }

  #add(height: number, element: Element): void {
    this.#levels[height] ??= new Level();
    const level = this.#levels[height];
    const bytes = elementBytes(element);
    // With one long key to a branch page, no level would be smaller than the one below it.
    const least = height === 0 ? 1 : 2;
    if (level.elements.length >= least && level.bytes + bytes > PAGE_BYTES) this.#flush(height);
    level.elements.push(element);
    level.bytes += bytes;
  }

  #flush(height: number): number {
    const level = this.#levels[height]!;
    const { elements, bytes } = level;
    const page = this.#writer.page(height === 0, elements, bytes);
    level.elements = [];
    level.bytes = HEADER_BYTES;
    level.pages++;
    const key = elements[0]?.key ?? EMPTY_BYTES;
    this.#add(height + 1, { key, value: EMPTY_BYTES, page, isBucket: false });
    return page;
  }

  /** The root is the lowest level that has a single page. */
  finish(): void {
    for (let height = 0; ; height++) {
      const root = this.#flush(height);
      if (this.#levels[height]!.pages === 1) {
        this.#finished(root);
        return;
      }
    }
  }
}
