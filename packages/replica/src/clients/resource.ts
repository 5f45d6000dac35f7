// Rules 2 and 5 of decision 17: a limit for all requests, and a reserve for sparse ones.
import { Kinds } from './kinds.ts';
import type { Lane } from './lanes.ts';
import { QUANTUM_MS, Share } from './share.ts';

const RESERVE_MS = 2;

/** Any room admits a request of any size, so one request can overshoot the limit. */
export class Budget {
  usedMs = 0;
  limitMs: number;

  constructor(limitMs: number) {
    this.limitMs = limitMs;
  }

  use(ms: number): void {
    this.usedMs += ms;
  }

  get hasRoom(): boolean {
    return this.usedMs < this.limitMs;
  }
}

/** Time on the event loop, or room in the log. */
export class Resource extends Budget {
  readonly reserve = new Budget(RESERVE_MS);
  readonly queue = new Share();
  readonly kinds = new Kinds();

  get isFree(): boolean {
    return this.queue.waiting === 0 && this.hasRoom;
  }

  get isDue(): boolean {
    return this.queue.waiting > 0 && this.hasRoom;
  }

  letsPass(lane: Lane, demandMs: number): boolean {
    return demandMs < QUANTUM_MS && lane.waiting === 0 && !lane.isInDebt && this.reserve.hasRoom;
  }

  serveNext(): void {
    (this.queue.next() as Lane).shift().resume();
  }
}
