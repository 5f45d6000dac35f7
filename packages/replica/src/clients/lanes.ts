// Rule 3 of decision 17: flows wait behind those of their group that ask for about as much.
import type { Kind } from './kinds.ts';
import { Share } from './share.ts';

/** The largest demand of each lane. */
const SIZES_MS = [1 / 16, 1 / 8, 1 / 4, 1 / 2, 1, 2, 4, Number.POSITIVE_INFINITY];
const LONG_STREAK = 16;

export interface Waiting {
  /** Runs its turn. */
  resume(): void;
}

/** A first-in, first-out queue of flows. */
export class Lane extends Share {
  /** Undefined in the lanes for unmeasured kinds. */
  readonly sizeMs: number | undefined;
  readonly #flows: Waiting[] = [];

  constructor(group: Share, sizeMs: number | undefined) {
    // The flows that stay must not pay for one that cost more than expected. Their group does.
    super(group, sizeMs);
    this.sizeMs = sizeMs;
  }

  push(flow: Waiting): void {
    this.#flows.push(flow);
    this.countWaiting(1);
  }

  shift(): Waiting {
    this.countWaiting(-1);
    return this.#flows.shift()!;
  }
}

/** The lanes of one tenant or address for one resource. */
export class Lanes extends Share {
  readonly #lanes: Lane[] = [];

  /**
   * A crowd can fill any lane with requests that look like a lock. So each lane exists three times,
   * for connections with no, a short or a long streak of small requests.
   */
  laneFor({ isMeasured, name }: Kind, demandMs: number, streak: number): Lane {
    let size = isMeasured ? 0 : SIZES_MS.length + Number(name.startsWith('#'));
    while (isMeasured && demandMs > SIZES_MS[size]!) size++;
    const index = 3 * size + Number(streak > 0) + Number(streak >= LONG_STREAK);
    this.#lanes[index] ??= new Lane(this, SIZES_MS[size]);
    return this.#lanes[index];
  }
}
