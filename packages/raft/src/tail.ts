import { type Index, invariant, Queue } from '@lockstep/model';
import type { Entry } from './contract.ts';

/**
 * The entries not yet known to be durable, and the append task that carries the current version of
 * each. A completed task stabilises only entries carried by it or an older task. So an entry that
 * was overwritten during its write, and perhaps written back (ABA), is never durable too early.
 */
export class Tail {
  /** Index of the first entry held here; everything before is durable. */
  first: Index;
  readonly entries = new Queue<Entry>();
  /** Newest index handed out in an append task. */
  #handed: Index;
  // Carriers as runs in ascending order: each task's sequence, and the last index it carries.
  readonly #sequences = new Queue<number>();
  readonly #lasts = new Queue<Index>();

  constructor(first: Index) {
    this.first = first;
    this.#handed = first - 1;
  }

  get last(): Index {
    return this.first + this.entries.length - 1;
  }

  get hasUnhanded(): boolean {
    return this.#handed < this.last;
  }

  get handed(): Index {
    return this.#handed;
  }

  at(index: Index): Entry | undefined {
    return this.entries.get(index - this.first);
  }

  /** Appends; everything held at or beyond the first entry's index is discarded. */
  append(entries: readonly Entry[]): void {
    const from = entries[0]!.index;
    if (from <= this.last || from < this.first) this.#truncate(from);
    for (let i = 0; i < entries.length; i++) this.entries.push(entries[i]!);
    const { index } = entries[entries.length - 1]!;
    invariant(index === this.last, () => `entry ${index} is held at index ${this.last}`);
  }

  #truncate(from: Index): void {
    this.first = Math.min(this.first, from);
    while (this.last >= from) this.entries.pop();
    this.#handed = Math.min(this.#handed, from - 1);
    const lasts = this.#lasts;
    while (lasts.length > 0 && lasts.last! >= from) {
      lasts.pop();
      const before = lasts.last ?? this.first - 1;
      if (before >= from - 1) this.#sequences.pop();
      else lasts.push(from - 1);
    }
  }

  /** Marks all entries as handed out in task `sequence`. */
  hand(sequence: number): void {
    if (!this.hasUnhanded) return;
    invariant(sequence > (this.#sequences.last ?? 0), 'append tasks are handed out of order');
    this.#handed = this.last;
    this.#sequences.push(sequence);
    this.#lasts.push(this.#handed);
  }

  /** All tasks up to `sequence` are durable: drops what they carry. */
  stabilise(sequence: number): void {
    let runs = 0;
    while (runs < this.#sequences.length && this.#sequences.get(runs)! <= sequence) runs++;
    if (runs === 0) return;
    const stable = this.#lasts.get(runs - 1)!;
    this.#sequences.drop(runs);
    this.#lasts.drop(runs);
    invariant(stable <= this.#handed, () => `stable ${stable} beyond handed ${this.#handed}`);
    this.entries.drop(stable + 1 - this.first);
    this.first = stable + 1;
  }

  restart(index: Index): void {
    this.first = index + 1;
    this.entries.clear();
    this.#handed = index;
    this.#sequences.clear();
    this.#lasts.clear();
  }
}
