// What a plan consists of. plans.ts has the plans.
import type { Limits, Worker } from '../interop/drivers/libraries.ts';
import type { Fault } from './faults.ts';
import type { Random } from './random.ts';
import type { Supervisor } from './supervisor.ts';
import type { Way } from './ways.ts';

/** A fault, the sets of nodes that it may hit, and the range of its length in ms. */
export type FaultRange = readonly [
  fault: Fault,
  victims: readonly (readonly number[])[],
  minMs: number,
  maxMs: number,
];

/** Nodes are counted from the leader. */
export const LEADER = [[0]];
export const FOLLOWER = [[1], [2]];
export const ANY = [...LEADER, ...FOLLOWER];
export const MAJORITY = [
  [0, 1],
  [0, 2],
];
export const ALL = [[0, 1, 2]];

export interface Plan {
  /** Runs the clients, and has the supervisor strike while they work. */
  readonly workload: (supervisor: Supervisor) => Promise<void>;
  /** `lockstep`, which is the default, a release's version, or the name of an original product. */
  readonly server?: string;
  /** The members' variables, and the cluster's options. */
  readonly env?: NodeJS.ProcessEnv;
  readonly options?: Readonly<Record<string, unknown>>;

  readonly workers?: readonly Worker[];
  readonly limits?: Limits;
  /** The default is all ways. */
  readonly ways?: readonly Way[];

  /** They come in this order, again and again. If shuffled, each still comes once before any repeats. */
  readonly faults: readonly FaultRange[];
  readonly isShuffled?: boolean;
  /** Faults that strike at the same time as the others. */
  readonly companions?: readonly FaultRange[];

  /** The number of faults. For the soak it is the number of minutes. */
  readonly size: number;
  /** How many clusters share the faults. The default is one. */
  readonly clusters?: number;
  /** What differs when the plan runs as a test. Without this, only the search runs it. */
  readonly asTest?: Partial<Plan>;
  /** The plan tests the harness: it passes only if each of these matches one of its violations. */
  readonly finds?: readonly RegExp[];
}

export interface Strike {
  readonly fault: Fault;
  readonly victims: readonly number[];
  readonly ms: number;
}

/** The seed fixes the strikes. The timing of real processes still varies. */
export function* strikesOf(
  faults: readonly FaultRange[],
  random: Random,
  isShuffled = false,
): Generator<Strike> {
  while (faults.length > 0) {
    for (const left = [...faults]; left.length > 0;) {
      const index = isShuffled ? random.below(left.length) : 0;
      const [fault, victims, minMs, maxMs] = left.splice(index, 1)[0]!;
      yield { fault, victims: random.pick(victims), ms: random.between(minMs, maxMs) };
    }
  }
}
