// What requests have cost at this member, by their kind and size.

/** Each cheaper request moves a peak by this part of the difference. */
const DECAY = 1 / 8;
const CLASSES_MAX = 4096;

export const nextPeak = (peakMs: number, ms: number): number =>
  Math.max(ms, peakMs + DECAY * (ms - peakMs));

const doublings = (size: number): number => 32 - Math.clz32(size);

export class CostClass {
  readonly name: string;
  /** Its name begins with `#`: clients can invent any number of such kinds, at any cost. */
  readonly isScript: boolean;
  isMeasured = false;
  /** The recent peak. */
  peakMs = 0;
  /** The flows that wait with a request of this class. */
  waiting = 0;
  /** Its commands that are not yet applied. */
  inFlight = 0;
  /** The expected cost is trusted for this many commands in flight. */
  trusted = 0;

  constructor(name = '') {
    this.name = name;
    this.isScript = name.startsWith('#');
  }

  add(ms: number): void {
    this.peakMs = nextPeak(this.peakMs, ms);
    this.isMeasured = true;
  }

  /** The trust doubles with each round trip that uses it, as in TCP's slow start. */
  settled(): void {
    this.trusted = Math.max(2 * this.inFlight--, this.trusted - DECAY);
  }
}

/** Clients choose some kinds, such as scripts, so those that are no longer used are dropped. */
export class CostClasses {
  #recent = new Map<string, CostClass[][]>();
  #older = new Map<string, CostClass[][]>();

  /** Each doubling of the request from 256 bytes, and of its data from 1 ms, has its own class. */
  of(name: string, bytes: number, dataMs = 0): CostClass {
    let byData = this.#recent.get(name);
    if (byData === undefined) {
      byData = this.#older.get(name) ?? [];
      if (this.#recent.size >= CLASSES_MAX) [this.#older, this.#recent] = [this.#recent, new Map()];
      this.#recent.set(name, byData);
    }
    const data = doublings(dataMs);
    const size = doublings(bytes >> 8);
    byData[data] ??= [];
    const bySize = byData[data];
    bySize[size] ??= new CostClass(name);
    return bySize[size];
  }
}
