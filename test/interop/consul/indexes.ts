/**
 * Replaces indexes by their order relations, which are all that clients may rely on. The indexes of
 * records are named #1, #2 … as they appear, and each new one is placed among those before it.
 */
export class IndexNames {
  readonly #names = new Map<number, string>();
  readonly #lastOfPath = new Map<string, number>();

  /** For a CreateIndex or ModifyIndex. */
  ofRecord(index: number): string {
    const known = this.#names.get(index);
    if (known !== undefined || index === 0) return known ?? '0';
    const name = `#${this.#names.size + 1}`;
    const place = this.#place(index);
    this.#names.set(index, name);
    return `${name}(${place})`;
  }

  /** For X-Consul-Index: its place among the records' indexes, and against the path's last one. */
  ofHeader(index: number, path: string): string {
    const last = this.#lastOfPath.get(path);
    this.#lastOfPath.set(path, index);
    if (index === 0) return '0';
    const place = this.#names.get(index) ?? this.#place(index);
    if (last === undefined) return place;
    return `${place}, ${index === last ? 'unchanged' : index > last ? 'risen' : 'fallen'}`;
  }

  #place(index: number): string {
    const lower = [...this.#names.keys()].filter((each) => each < index);
    if (lower.length === 0) return 'lowest';
    return `above ${this.#names.get(Math.max(...lower))}`;
  }
}
