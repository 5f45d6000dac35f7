import type { Index } from '@lockstep/model';
import { bisect, invariant } from '@lockstep/model';

/** Where the entries `first` to `last` are stored. `last` shrinks when entries are overwritten. */
export interface RecordLocation {
  readonly segment: number;
  readonly offset: number;
  readonly length: number;
  readonly previousCrc: number;
  readonly first: Index;
  last: Index;
}

/** The records that hold the live entries, in order of index. */
export class RecordIndex {
  #locations: RecordLocation[] = [];
  #head = 0;

  get firstSegment(): number | undefined {
    return this.#locations[this.#head]?.segment;
  }

  /** The last index stored in this or an earlier segment, or 0. */
  lastUpTo(segment: number): Index {
    let last = 0;
    for (let at = this.#head; at < this.#locations.length; at++) {
      if (this.#locations[at]!.segment > segment) break;
      last = this.#locations[at]!.last;
    }
    return last;
  }

  push(location: RecordLocation): void {
    invariant(
      this.#locations.length === this.#head || this.#locations.at(-1)!.last + 1 === location.first,
      () => `the record with entry ${location.first} does not continue the previous record`,
    );
    this.#locations.push(location);
  }

  /** Forgets indexes ≥ `index`. */
  cut(index: Index): void {
    while (this.#locations.length > this.#head && this.#locations.at(-1)!.first >= index) {
      this.#locations.pop();
    }
    const last = this.#locations.length > this.#head ? this.#locations.at(-1) : undefined;
    if (last !== undefined && last.last >= index) last.last = index - 1;
  }

  /** Forgets records that hold nothing ≥ `index`. */
  drop(index: Index): void {
    const locations = this.#locations;
    while (this.#head < locations.length && locations[this.#head]!.last < index) this.#head += 1;
    if (this.#head > 1024 && this.#head * 2 > locations.length) {
      this.#locations = locations.slice(this.#head);
      this.#head = 0;
    }
  }

  /** The record with `index`, and following records of its segment up to `bytesMax` in all. */
  run(index: Index, bytesMax: number): readonly RecordLocation[] {
    const all = this.#locations;
    const low = bisect(this.#head, all.length, (at) => all[at]!.last < index);
    const first = all[low];
    if (first === undefined || first.first > index) return [];
    const run = [first];
    for (let at = low + 1; at < this.#locations.length; at++) {
      const next = this.#locations[at]!;
      const bytes = next.offset + next.length - first.offset;
      if (next.segment !== first.segment || bytes > bytesMax) break;
      run.push(next);
    }
    return run;
  }
}
