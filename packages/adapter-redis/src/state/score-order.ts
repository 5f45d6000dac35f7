import { bisect } from '@lockstep/model';
import type { Element } from './value.ts';

/** A longer run is split in two. */
const RUN_MAX = 512;

export function comesBefore(a: Element, b: Element): boolean {
  if (a.value !== b.value) return (a.value as number) < (b.value as number);
  return a.name < b.name;
}

/**
 * A sorted set's members in order, stored in non-empty runs. A rank costs a binary search and a sum
 * over the run lengths, which is small next to the rest of a command.
 */
export class ScoreOrder {
  readonly #runs: Element[][] = [];
  #size = 0;

  /** Takes ownership of a sorted array. */
  static of(elements: readonly Element[]): ScoreOrder {
    const order = new ScoreOrder();
    if (elements.length > 0) order.#runs.push(elements as Element[]);
    order.#size = elements.length;
    return order;
  }

  get size(): number {
    return this.#size;
  }

  add(element: Element): void {
    const precedes = (other: Element) => comesBefore(other, element);
    const at = Math.min(this.#runOf(precedes), this.#runs.length - 1);
    this.#size++;
    if (at < 0) {
      this.#runs.push([element]);
      return;
    }
    const run = this.#runs[at]!;
    run.splice(indexIn(run, precedes), 0, element);
    if (run.length > RUN_MAX) this.#runs.splice(at + 1, 0, run.splice(RUN_MAX / 2));
  }

  /** The element must be present. */
  remove(element: Element): void {
    const precedes = (other: Element) => comesBefore(other, element);
    const at = this.#runOf(precedes);
    const run = this.#runs[at]!;
    run.splice(indexIn(run, precedes), 1);
    if (run.length === 0) this.#runs.splice(at, 1);
    this.#size--;
  }

  /** Counts the elements for which `precedes` holds. They must form a prefix of the order. */
  rank(precedes: (element: Element) => boolean): number {
    const at = this.#runOf(precedes);
    let rank = 0;
    for (let i = 0; i < at; i++) rank += this.#runs[i]!.length;
    const run = this.#runs[at];
    return run === undefined ? rank : rank + indexIn(run, precedes);
  }

  /** Iterates from a rank, downwards if `step` is -1. */
  *from(rank: number, step: 1 | -1): Generator<Element> {
    if (rank < 0 || rank >= this.#size) return;
    let run = 0;
    let at = rank;
    while (at >= this.#runs[run]!.length) at -= this.#runs[run++]!.length;
    for (;;) {
      const elements = this.#runs[run];
      if (elements === undefined) return;
      for (; at >= 0 && at < elements.length; at += step) yield elements[at]!;
      run += step;
      at = step === 1 ? 0 : (this.#runs[run]?.length ?? 0) - 1;
    }
  }

  /** The first run whose last element does not precede. */
  #runOf(precedes: (element: Element) => boolean): number {
    return bisect(0, this.#runs.length, (at) => precedes(this.#runs[at]!.at(-1)!));
  }
}

function indexIn(run: readonly Element[], precedes: (element: Element) => boolean): number {
  return bisect(0, run.length, (at) => precedes(run[at]!));
}
