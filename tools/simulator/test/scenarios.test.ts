// @module-tag release

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { rounds } from '../../../test/support/rounds.ts';
import {
  optionsOf,
  type RunOptions,
  type RunResult,
  replayOf,
  SCENARIO_NAMES,
  SCENARIOS,
  type ScenarioName,
  type Settings,
  scenarioOf,
  simulate,
  unreached,
} from '../src/index.ts';
import { WHEEL } from '../src/scenarios.ts';

const SEEDS_MAX = 40;

function among(few: Partial<Settings>, kinds?: RunOptions['kinds']): Partial<RunOptions> {
  const quiet = { members: 3, clientsPerNode: 0, adapterClients: 0, repeatingClients: 0 };
  return { adjust: (drawn) => ({ ...drawn, ...quiet, ...few }), ...(kinds && { kinds }) };
}
const BARE = { clientsPerNode: 1, bridgedClients: 0, consulClients: 0, carelessClients: 0 };

/** With fewer other clients and faults, these scenarios reach their probes sooner. */
const QUICK: Partial<Record<ScenarioName, Partial<RunOptions>>> = {
  mixed: among({ clientsPerNode: 1, thinkMs: 300 }),
  undeferred: among({ ...BARE, thinkMs: 300 }),
  deferral: among({ ...BARE, thinkMs: 300 }),
  bridge: among({ thinkMs: 40, faultsMs: 10_000 }, ['kill']),
  'varied-bridge': among({ consulClients: 0, thinkMs: 40, faultsMs: 8000 }, ['kill']),
  consul: among({ bridgedClients: 0, thinkMs: 40, faultsMs: 10_000 }, ['kill']),
  tenants: among({ ...BARE, thinkMs: 100, faultsMs: 8000 }, ['kill']),
  careless: among({ bridgedClients: 0, consulClients: 0, hasTenants: false, faultsMs: 13_000 }, []),
  upgrade: among({ ...BARE, thinkMs: 300, faultsMs: 10_000 }, ['kill']),
  restores: among({ ...BARE, thinkMs: 100, faultsMs: 4000 }, ['kill']),
  'lost-term': among({ ...BARE, thinkMs: 400 }, ['lost term', 'lost files']),
  'lost-truncation': among({ ...BARE, thinkMs: 400 }),
};

const results = new Map<string, RunResult>();

/** Runs a seed once for all tests. It must keep every promise. */
async function passed(scenario: ScenarioName, seed: number): Promise<RunResult> {
  const name = `seed ${seed} of ${scenario}`;
  const result = results.get(name) ?? (await simulate({ scenario, seed, ...QUICK[scenario] }));
  results.set(name, result);
  expect(result.violation, name).toBeUndefined();
  return result;
}

describe('the table of scenarios', () => {
  it('is drawn in full by any 1,000 consecutive seeds, with odd and with even seeds', () => {
    // The draw repeats with the wheel, so one turn has every possible start.
    for (const far of [0, 1_798_801_138, Number.MAX_SAFE_INTEGER - 2000]) {
      for (let first = far; first < far + WHEEL.length; first++) {
        expect(scenarioOf(first + WHEEL.length)).toBe(scenarioOf(first));
        const drawn = new Set<string>();
        for (let seed = first; seed < first + 1000; seed++)
          drawn.add(scenarioOf(seed) + (seed % 2));
        expect(drawn.size).toBe(2 * SCENARIO_NAMES.length);
      }
    }
  });

  it('is described in the README', () => {
    const readme = readFileSync(new URL('../README.md', import.meta.url), 'utf8');
    expect(SCENARIO_NAMES.filter((name) => !readme.includes(`\`${name}\``))).toEqual([]);
  });
});

// Any change to the code changes the history of every seed, so no single seed can be relied on.
it.each(SCENARIO_NAMES)('%s keeps every promise, and reaches its probes', async (scenario) => {
  let missing = SCENARIOS[scenario].reaches;
  expect(missing).not.toEqual([]);
  const least = QUICK[scenario] ? 1 : rounds(1, 50);
  for (let seed = 1; seed <= least || (missing.length > 0 && seed <= SEEDS_MAX); seed++) {
    missing = unreached(await passed(scenario, seed), missing);
  }
  expect(missing).toEqual([]);
});

it.each(['give-up', 'lasting-damage'] as const)(
  'a replay file repeats a run of %s',
  async (scenario) => {
    const first = await passed(scenario, 1);
    const replay = JSON.parse(JSON.stringify(replayOf(first, 'as drawn')));
    expect(replay.faults).not.toEqual([]);
    expect((await simulate(optionsOf(replay))).digest).toBe(first.digest);
  },
);

it.each(['give-up', 'backup'] as const)(
  'a replay of %s has only the listed faults',
  async (scenario) => {
    const first = await passed(scenario, 1);
    expect(first.struck.size).toBeGreaterThan(0);
    const settings = { ...first.settings, faultsMs: 6000 };
    expect((await simulate({ seed: 1, settings, faults: [] })).struck.size).toBe(0);
  },
);

it('callers that give up believe nothing wrong', async () => {
  for (let seed = 1; seed <= rounds(2, 150); seed++) {
    expect((await passed('give-up', seed)).struck.size).toBeGreaterThan(0);
  }
});

it('what members call safe can be restored, whatever the target does', async () => {
  let claims = 0;
  for (let seed = 1; seed <= rounds(5, 100); seed++) {
    for (const scenario of ['backup', 'lasting-damage'] as const) {
      claims += (await passed(scenario, seed)).counts.get('claims of safety')!;
    }
  }
  expect(claims).toBeGreaterThan(500);
});

it.each([1, 2])('callers that wait for a restarted majority get no error, run %i', async (seed) => {
  const { counts } = await passed('comeback', seed);
  expect(counts.get('patient writes')).toBe(15);
  expect(counts.get('health checks')).toBe(6);
});

it.each([1, 2, 3, 4, 6])('a job goes to the oldest live worker, run %i', async (seed) => {
  expect((await passed('stranded', seed)).counts.get('waits skipped')).toBeGreaterThan(0);
});

it('renewing clients keep their leases beside careless ones, but only with the scheduler', async () => {
  const { counts, settings } = await passed('careless', 1);
  for (const protocol of ['etcd', 'zookeeper', 'redis', 'consul']) {
    expect(counts.get(`${protocol} lease renewed beside careless clients`)).toBeGreaterThan(5);
  }
  const unfair = { ...settings, tuning: { ...settings.tuning, isFair: false } };
  const { violation } = await simulate({ seed: 1, settings: unfair, faults: [] });
  expect(violation?.invariant).toBe('RenewerKeepsLease');
});
