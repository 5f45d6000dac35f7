import type { ByteString } from '@lockstep/model';

/** Large enough that few blocks are open, small enough that an insertion moves little. */
const BLOCK_MAX = 512;

/**
 * A set of names in byte order, in blocks: one more or less moves a part of one block, and a list
 * of 100,000 is there without sorting. All of them may begin with the same bytes.
 */
export class SortedNames {
  #blocks: ByteString[][] = [[]];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** False when it was there. */
  add(name: ByteString): boolean {
    const blocks = this.#blocks;
    const last = blocks[blocks.length - 1]!;
    // Names often come in order: they need no search, and no room in the middle of a block.
    if (last.length === 0 || last[last.length - 1]! < name) {
      if (last.length < BLOCK_MAX) last.push(name);
      else blocks.push([name]);
      this.#size++;
      return true;
    }
    const at = this.#blockOf(name);
    const block = blocks[at]!;
    const position = positionOf(block, name);
    if (block[position] === name) return false;
    block.splice(position, 0, name);
    this.#size++;
    if (block.length > BLOCK_MAX) blocks.splice(at + 1, 0, block.splice(BLOCK_MAX / 2));
    return true;
  }

  /** False when it was not there. */
  delete(name: ByteString): boolean {
    const blocks = this.#blocks;
    const at = this.#blockOf(name);
    const block = blocks[at]!;
    const position = positionOf(block, name);
    if (block[position] !== name) return false;
    block.splice(position, 1);
    this.#size--;
    if (block.length === 0 && blocks.length > 1) blocks.splice(at, 1);
    return true;
  }

  /** All in order. */
  list(): ByteString[] {
    const names = new Array<ByteString>(this.#size);
    let at = 0;
    for (const block of this.#blocks) for (const name of block) names[at++] = name;
    return names;
  }

  /** The first block whose last name is not before this one, else the last block. */
  #blockOf(name: ByteString): number {
    let low = 0;
    let high = this.#blocks.length - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#blocks[middle]!.at(-1)! < name) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Where a name stands, or would stand, in a sorted list. */
function positionOf(sorted: readonly ByteString[], name: ByteString): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! < name) low = middle + 1;
    else high = middle;
  }
  return low;
}
