import type { SimNode } from '../node.ts';
import type { Oracle } from '../oracle.ts';
import type { Settings } from '../settings.ts';
import type { OpenMembers } from '../workload/protocol-client.ts';
import type { World } from '../world.ts';

/** All names of jobs and groups begin with it. */
export const PREFIX = 'w/';

/** The cluster that instances use. */
export interface Stage {
  readonly world: World;
  readonly oracle: Oracle;
  readonly settings: Settings;
  readonly nodes: readonly SimNode[];
  readonly members: Pick<OpenMembers, 'pick'>;
}

export const isCalm = ({ world, settings }: Stage): boolean => world.nowMs >= settings.faultsMs;

export const pass = ({ world }: Stage, ms: number): void => world.run(world.nowUs + ms * 1000);

/** Runs until nothing is `amiss`. If that takes longer than `ms`, it is a violation. */
export function expectWithin(
  stage: Stage,
  ms: number,
  invariant: string,
  amiss: () => string | undefined,
): void {
  const { world } = stage;
  for (const endMs = world.nowMs + ms; world.violation === undefined; pass(stage, 250)) {
    const what = amiss();
    if (what === undefined) return;
    if (world.nowMs >= endMs) world.fail(invariant, what);
  }
}

/** Calls `act` at random times, until the faults end. */
export function duringFaults(stage: Stage, label: string, meanMs: number, act: () => void): void {
  const stream = stage.world.stream(label);
  const plan = (): void => {
    stage.world.after(stream.exponential(meanMs) * 1000, undefined, 'trouble', () => {
      if (isCalm(stage)) return;
      act();
      plan();
    });
  };
  plan();
}

/** Returns a function that says how often keys that match have changed since this call. */
export function countChanges({ oracle }: Stage, keys: RegExp): () => number {
  let count = 0;
  oracle.history.listeners.push({
    transaction: ({ events }) => {
      count += events.filter((one) => one.kind === 'change' && keys.test(one.key)).length;
    },
  });
  return () => count;
}
