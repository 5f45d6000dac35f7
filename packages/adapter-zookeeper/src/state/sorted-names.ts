import type { ByteString } from '@lockstep/model';
import { bisect } from '@lockstep/model';

/** Large enough to need few blocks, and small enough that an insertion moves few names. */
const BLOCK_MAX = 512;
/** `concat` copies whole blocks and is far faster than `flat`, but its arguments use the stack. */
const CONCAT_BLOCKS_MAX = 16_384;

/**
 * A set of names in byte order, stored in blocks. An insertion or deletion shifts part of one
 * block, and listing needs no sort.
 */
export class SortedNames {
  readonly #blocks: ByteString[][];
  #size: number;

  constructor(first: [] | [ByteString] = []) {
    this.#blocks = [first];
    this.#size = first.length;
  }

  get size(): number {
    return this.#size;
  }

  /** Returns false if the name was already present. */
  add(name: ByteString): boolean {
    const blocks = this.#blocks;
    const last = blocks[blocks.length - 1]!;
    // Names often arrive in order. Appending needs no search and leaves the blocks full.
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

  /** Returns false if the name was not present. */
  delete(name: ByteString): boolean {
    const blocks = this.#blocks;
    const at = this.#blockOf(name);
    const block = blocks[at]!;
    const position = positionOf(block, name);
    if (block[position] !== name) return false;
    if (position === block.length - 1) block.pop();
    else block.splice(position, 1);
    this.#size--;
    if (block.length === 0 && blocks.length > 1) blocks.splice(at, 1);
    return true;
  }

  list(): ByteString[] {
    const blocks = this.#blocks;
    if (blocks.length === 1) return blocks[0]!.slice();
    if (blocks.length <= CONCAT_BLOCKS_MAX) return ([] as ByteString[]).concat(...blocks);
    return blocks.flat();
  }

  /** The first block whose last name is not before this one, else the last block. */
  #blockOf(name: ByteString): number {
    return bisect(0, this.#blocks.length - 1, (at) => this.#blocks[at]!.at(-1)! < name);
  }
}

/** The index of `name` in a sorted list, or the index at which to insert it. */
function positionOf(sorted: readonly ByteString[], name: ByteString): number {
  return bisect(0, sorted.length, (at) => sorted[at]! < name);
}
