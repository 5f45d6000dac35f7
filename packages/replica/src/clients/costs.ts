/** What a flow may use before the next one is served. More than this is not light. */
export const QUANTUM_MS = 1;
/** Expected of a command whose kind this member has not seen. It is too much to count as light. */
const UNKNOWN_MS = 2;
/** Added to the estimate of a flow's first command of a kind. */
const MARGIN_MS = 1;
const SAMPLES_MAX = 64;
/** The mean follows about this many of the latest samples. */
const MEAN_SAMPLES = 8;
/** What copying, checksumming, sending and storing a command costs each member. */
const BYTES_PER_MS = 100_000;

export const costOfBytes = (bytes: number): number => bytes / BYTES_PER_MS;

/** Light work earns one point of trust. */
const TRUST_MAX = 40;
const TRUST_LOST = 8;
const TRUST_NEEDED = 8;

/**
 * On a busy machine, pauses can make a quiet flow look heavy several times in a row. It would then
 * wait for a round of all heavy flows. So a record of light work keeps it at their front.
 */
export class Trust {
  #points = 0;

  get isEarned(): boolean {
    return this.#points >= TRUST_NEEDED;
  }

  observe(ms: number): void {
    const points = this.#points + (ms < QUANTUM_MS ? 1 : -TRUST_LOST);
    this.#points = Math.min(TRUST_MAX, Math.max(0, points));
  }
}

/** The time that one kind of command took to apply. */
export class Cost {
  #meanMs: number;
  #lastMs: number;
  samples = 0;
  /** The lower of the last two samples, which one pause of the process does not raise. */
  typicalMs: number;
  readonly #common: Cost | undefined;

  /** A flow's cost starts from the member's, and adds its samples there too. */
  constructor(common?: Cost) {
    this.#common = common;
    this.#meanMs = common === undefined ? UNKNOWN_MS : common.#meanMs;
    this.typicalMs = common === undefined ? UNKNOWN_MS : common.typicalMs;
    this.#lastMs = this.typicalMs;
  }

  /** The margin shrinks with each sample, so the number of commands in flight grows as in TCP. */
  get expectedMs(): number {
    return this.#meanMs + MARGIN_MS / (4 * this.samples + 1);
  }

  add(ms: number): void {
    if (this.samples < SAMPLES_MAX) this.samples++;
    this.#meanMs += (ms - this.#meanMs) / Math.min(this.samples, MEAN_SAMPLES);
    this.typicalMs = Math.min(ms, this.#lastMs);
    this.#lastMs = ms;
    this.#common?.add(ms);
  }
}

/** Costs by kind of command, for one flow or for the whole member. */
export class Costs {
  readonly #kinds = new Map<string, Cost>();
  readonly #kindsMax: number;
  readonly #common: Costs | undefined;

  constructor(kindsMax: number, common?: Costs) {
    this.#kindsMax = kindsMax;
    this.#common = common;
  }

  of(kind: string): Cost {
    const known = this.#kinds.get(kind);
    if (known !== undefined && (known.samples > 0 || this.#common === undefined)) return known;
    // Clients choose some kinds, such as scripts, so the oldest is dropped.
    if (known === undefined && this.#kinds.size >= this.#kindsMax) {
      this.#kinds.delete(this.#kinds.keys().next().value!);
    }
    const cost = new Cost(this.#common?.of(kind));
    this.#kinds.set(kind, cost);
    return cost;
  }
}
