/** What a flow may use before the next one is served. More than this is not light. */
export const QUANTUM_MS = 1;
/** Expected of a command whose kind this member has not seen. It is too much to count as light. */
const UNKNOWN_MS = 2;
/** Added to the estimate of a flow's first command of a kind. */
const MARGIN_MS = 1;
/** What a command costs outside apply: its part of the entry, the checkpoint and the reply. */
const OVERHEAD_MS = 0.03;
const SAMPLES_MAX = 64;
/** The mean follows about this many of the latest samples. */
const MEAN_SAMPLES = 8;
/** What copying, checksumming, sending and storing a command costs each member. */
const BYTES_PER_MS = 100_000;

export const costOfBytes = (bytes: number): number => bytes / BYTES_PER_MS;

/** Light work earns one point. Trust survives if pauses hit up to a quarter of a flow's work. */
const TRUST_MAX = 40;
const TRUST_LOST = 3;
const TRUST_NEEDED = 8;
const LIGHT_SHARE_MAX = 1 / 3;

/** On a slow machine even a lock takes a quantum, so it is also compared with the heavy work. */
export const isLightBeside = (ms: number, heavyMs: number): boolean =>
  ms < Math.max(QUANTUM_MS, heavyMs * LIGHT_SHARE_MAX);

/**
 * On a busy machine, pauses can make a quiet flow look heavy several times in a row. It would then
 * wait for a round of all heavy flows. So a record of light work keeps it at their front.
 */
export class Trust {
  #points = 0;

  get isEarned(): boolean {
    return this.#points >= TRUST_NEEDED;
  }

  observe(ms: number, heavyMs: number): void {
    const points = this.#points + (isLightBeside(ms, heavyMs) ? 1 : -TRUST_LOST);
    this.#points = Math.min(TRUST_MAX, Math.max(0, points));
  }
}

/** The time that one kind of command took to apply. */
export class Cost {
  samples = 0;
  #meanMs = UNKNOWN_MS;
  #typicalMs = UNKNOWN_MS;
  #lastMs = UNKNOWN_MS;
  /** The lower of the last two samples. */
  #earlierMs = UNKNOWN_MS;
  readonly #common: Cost | undefined;

  /** A flow uses the member's cost until it has a sample, and adds its samples there too. */
  constructor(common?: Cost) {
    this.#common = common;
  }

  get #known(): Cost {
    return this.samples === 0 ? (this.#common ?? this) : this;
  }

  /** The lowest of the last three samples, which a pause of the process does not raise. */
  get typicalMs(): number {
    return this.#known.#typicalMs;
  }

  /** The margin shrinks with each sample, so the number of commands in flight grows as in TCP. */
  get expectedMs(): number {
    return this.#known.#meanMs + OVERHEAD_MS + MARGIN_MS / (4 * this.samples + 1);
  }

  add(ms: number): void {
    // What other flows measured excuses only the first sample.
    this.#typicalMs = Math.min(ms, this.samples === 0 ? this.typicalMs : this.#earlierMs);
    this.#earlierMs = this.samples === 0 ? ms : Math.min(ms, this.#lastMs);
    this.#lastMs = ms;
    if (this.samples < SAMPLES_MAX) this.samples++;
    this.#meanMs += (ms - this.#meanMs) / Math.min(this.samples, MEAN_SAMPLES);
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
    if (known !== undefined) return known;
    // Clients choose some kinds, such as scripts, so the oldest is dropped.
    if (this.#kinds.size >= this.#kindsMax) this.#kinds.delete(this.#kinds.keys().next().value!);
    const cost = new Cost(this.#common?.of(kind));
    this.#kinds.set(kind, cost);
    return cost;
  }
}
