interface Node<T> {
  readonly item: T;
  readonly rank: number;
  readonly arrival: number;
}

const precedes = <T>(one: Node<T>, other: Node<T>): boolean =>
  one.rank < other.rank || (one.rank === other.rank && one.arrival < other.arrival);

/** A binary min-heap. Items of equal rank leave in the order of their arrival. */
export class Heap<T> {
  #nodes: Node<T>[] = [];
  #arrivals = 0;

  get first(): T | undefined {
    return this.#nodes[0]?.item;
  }

  push(item: T, rank: number): void {
    const nodes = this.#nodes;
    const node = { item, rank, arrival: this.#arrivals++ };
    let at = nodes.length;
    for (; at > 0 && precedes(node, nodes[(at - 1) >> 1]!); at = (at - 1) >> 1)
      nodes[at] = nodes[(at - 1) >> 1]!;
    nodes[at] = node;
  }

  shift(): void {
    const nodes = this.#nodes;
    const node = nodes.pop();
    if (node === undefined || nodes.length === 0) return;
    let at = 0;
    for (let child = 1; child < nodes.length; child = 2 * at + 1) {
      if (child + 1 < nodes.length && precedes(nodes[child + 1]!, nodes[child]!)) child++;
      if (!precedes(nodes[child]!, node)) break;
      nodes[at] = nodes[child]!;
      at = child;
    }
    nodes[at] = node;
  }

  clear(): void {
    this.#nodes = [];
  }
}
