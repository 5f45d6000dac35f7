// @module-tag release

import { describe, expect, it } from 'vitest';
import { rounds } from '../../../test/support/rounds.ts';
import { runSeed, type Settings } from '../src/index.ts';

const SEEDS = Number(process.env.SIMULATOR_SEEDS ?? rounds(4, 10));

const scenario = 'undeferred';

describe('a simulated cluster', () => {
  it('keeps every promise as a ZooKeeper ensemble with observers', () => {
    const few = { clientsPerNode: 1, adapterClients: 0, scriptClients: 0, thinkMs: 200 };
    const adjust = (settings: Settings) => ({
      ...settings,
      ...few,
      repeatingClients: 0,
      observers: 2,
    });
    const kinds = ['churn', 'demote', 'power loss'] as const;
    let changes = 0;
    for (let seed = 4; seed < 4 + SEEDS / 10; seed++) {
      const { violation, marks } = runSeed({ scenario, seed, adjust, kinds });
      expect(violation, `seed ${seed}`).toBe(undefined);
      changes += marks.get('configuration proposed') ?? 0;
    }
    expect(changes).toBeGreaterThan(0);
  });

  it('keeps every promise if each start continues in the last segment', () => {
    const adjust = (settings: Settings) => ({ ...settings, copiedBytesMax: 0 });
    const kinds = ['kill', 'power loss', 'power loss in recovery', 'sync error'] as const;
    for (let seed = 1; seed <= rounds(2, 6); seed++)
      expect(runSeed({ scenario, seed, adjust, kinds }).violation, `seed ${seed}`).toBe(undefined);
  });

  it('repairs the damage that bit rot does to one member', () => {
    let [damaged, setAside] = [0, 0];
    for (let seed = 1; seed <= 12; seed++) {
      if (seed > rounds(2, 12) && damaged > 0 && setAside > 0) break;
      const { violation, counts, marks } = runSeed({
        scenario,
        seed,
        kinds: ['bit rot', 'power loss'],
      });
      const replay = `npm run simulate -- --scenario ${scenario} --seed ${seed} --only 'bit rot,power loss' --verbose`;
      expect(violation, replay).toBe(undefined);
      damaged += counts.get('log opened damaged') ?? 0;
      setAside += marks.get('checkpoint set aside') ?? 0;
    }
    expect(damaged).toBeGreaterThan(0);
    expect(setAside).toBeGreaterThan(0);
  });
});
