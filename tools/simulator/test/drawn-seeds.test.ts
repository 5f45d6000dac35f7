// @module-tag quick

import { describe, expect, it } from 'vitest';
import { rounds } from '../../../test/support/rounds.ts';
import { type RunResult, simulate } from '../src/index.ts';

const SEEDS = Number(process.env.SIMULATOR_SEEDS ?? rounds(4, 10));

const firstRuns = new Map<number, RunResult>();

/** Runs a seed as it is drawn, once for all tests. */
async function firstRun(seed: number): Promise<RunResult> {
  if (!firstRuns.has(seed)) firstRuns.set(seed, await simulate({ seed }));
  return firstRuns.get(seed)!;
}

describe('a simulated cluster', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    it(`keeps every promise under the faults of seed ${seed}`, async () => {
      const { violation } = await firstRun(seed);
      expect(violation, `npm run simulate -- --seed ${seed} --verbose`).toBe(undefined);
    });
  }

  it('is one history for one seed', async () => {
    for (const seed of [3, 8, 9].slice(0, rounds(1, 3))) {
      const [one, two] = [await firstRun(seed), await simulate({ seed })];
      expect(two.digest).toBe(one.digest);
      expect(two.events).toBe(one.events);
      expect([...two.counts]).toEqual([...one.counts]);
    }
  });

  it('is another history for another seed', async () => {
    expect((await firstRun(2)).digest).not.toBe((await firstRun(3)).digest);
  });
});
