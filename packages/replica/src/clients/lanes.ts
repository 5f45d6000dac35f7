// Rule 3 of decision 17: a group has one queue for each size of request.
import type { CostClass } from './cost-classes.ts';
import { Share } from './share.ts';

/** The largest demand of each lane. */
const SIZES_MS = [1 / 16, 1 / 8, 1 / 4, 1 / 2, 1, 2, 4, Number.POSITIVE_INFINITY];
const UNMEASURED_COMMANDS = SIZES_MS.length;
const UNMEASURED_SCRIPTS = SIZES_MS.length + 1;
const LONG_STREAK = 16;
/** A kind is crowded while this many flows wait with it. */
const CROWD = 16;

export interface Waiting {
  /** Called when the lane serves this flow. */
  resume(): void;
}

/** A first-in, first-out queue of flows. */
export class Lane extends Share {
  /** Undefined in the lanes for unmeasured kinds. */
  readonly sizeMs: number | undefined;
  readonly #flows: Waiting[] = [];

  constructor(group: Share, sizeMs: number | undefined) {
    // Limit the lane's debt, so that an underestimated request is charged only to the group.
    super(group, sizeMs);
    this.sizeMs = sizeMs;
  }

  push(flow: Waiting): void {
    this.#flows.push(flow);
    this.countWaiting(1);
  }

  remove(flow: Waiting): void {
    this.#flows.splice(this.#flows.indexOf(flow), 1);
    this.countWaiting(-1);
  }

  shift(): Waiting {
    this.countWaiting(-1);
    return this.#flows.shift()!;
  }
}

/**
 * A cheap request must not wait behind costly ones. Unmeasured kinds have two further sizes: one
 * for commands, and one for scripts, of which a client can invent any number.
 */
function sizeOf({ isMeasured, name }: CostClass, demandMs: number): number {
  if (isMeasured) return SIZES_MS.findIndex((largestMs) => demandMs <= largestMs);
  return name.startsWith('#') ? UNMEASURED_SCRIPTS : UNMEASURED_COMMANDS;
}

/** A pool of connections can fill a lane with one kind that costs as much as a lock request. */
type Crowding = 'sparse' | 'crowded';
const crowdingOf = ({ waiting }: CostClass): Crowding => (waiting < CROWD ? 'sparse' : 'crowded');

/** A lock client sends only small requests. New connections, and costly ones, queue apart. */
type Streak = 'none' | 'short' | 'long';
function streakOf(smallRequests: number): Streak {
  if (smallRequests === 0) return 'none';
  return smallRequests < LONG_STREAK ? 'short' : 'long';
}

/** The lanes of one tenant or address for one resource: one for each size, crowding and streak. */
export class Lanes extends Share {
  readonly #bySize: Record<Crowding, Partial<Record<Streak, Lane>>>[] = [];

  laneFor(kind: CostClass, demandMs: number, smallRequests: number): Lane {
    const size = sizeOf(kind, demandMs);
    const streak = streakOf(smallRequests);
    this.#bySize[size] ??= { sparse: {}, crowded: {} };
    const lanes = this.#bySize[size][crowdingOf(kind)];
    lanes[streak] ??= new Lane(this, SIZES_MS[size]);
    return lanes[streak];
  }
}
