import { describe, expect, it } from 'vitest';
import { rounds } from '../../../test/support/rounds.ts';
import { runSeed } from '../src/index.ts';
import {
  type Settings,
  withBridge,
  withConsul,
  withRestores,
  withSharingChecks,
  withTenants,
  withUpgrade,
} from '../src/settings.ts';

const SEEDS = Number(process.env.SIMULATOR_SEEDS ?? rounds(4, 10));

/**
 * Runs seeds until one run reaches all the wanted counts and probes; none may break a promise. Any
 * change to the code changes the history of every seed, so no single seed can be relied on.
 */
function expectOneRunToReach(wanted: string[], adjust: (settings: Settings) => Settings): void {
  const others = Array.from({ length: 40 }, (_, i) => i + 1).filter((seed) => seed !== 4);
  let missing = wanted;
  for (const seed of [4, ...others]) {
    const { violation, counts, marks } = runSeed({ seed, kinds: ['kill'], adjust });
    expect(violation, `seed ${seed}`).toBe(undefined);
    const unreached = wanted.filter((name) => !counts.has(name) && !marks.has(name));
    if (unreached.length < missing.length) missing = unreached;
    if (missing.length === 0) break;
  }
  expect(missing).toEqual([]);
}

describe('a simulated cluster', () => {
  it('keeps every promise as a ZooKeeper ensemble with observers', () => {
    const few = { clientsPerNode: 1, doorClients: 0, scriptClients: 0, thinkMs: 200 };
    const adjust = (settings: Settings) => ({
      ...settings,
      ...few,
      repeatingClients: 0,
      observers: 2,
    });
    const kinds = ['churn', 'demote', 'power loss'] as const;
    let changes = 0;
    for (let seed = 4; seed < 4 + SEEDS / 10; seed++) {
      const { violation, marks } = runSeed({ seed, adjust, kinds });
      expect(violation, `seed ${seed}`).toBe(undefined);
      changes += marks.get('configuration proposed') ?? 0;
    }
    expect(changes).toBeGreaterThan(0);
  });

  it('repairs the damage that bit rot does to one member', () => {
    let [damaged, setAside] = [0, 0];
    for (let seed = 1; seed <= 12; seed++) {
      if (seed > rounds(2, 12) && damaged > 0 && setAside > 0) break;
      const { violation, counts, marks } = runSeed({ seed, kinds: ['bit rot', 'power loss'] });
      const replay = `npm run simulate -- --seed ${seed} --only 'bit rot,power loss' --verbose`;
      expect(violation, replay).toBe(undefined);
      damaged += counts.get('log opened damaged') ?? 0;
      setAside += marks.get('image set aside') ?? 0;
    }
    expect(damaged).toBeGreaterThan(0);
    expect(setAside).toBeGreaterThan(0);
  });

  it('keeps every promise when a member loses its term, with and without copies', () => {
    const few = {
      members: 3,
      clientsPerNode: 1,
      doorClients: 0,
      repeatingClients: 0,
      thinkMs: 400,
    };
    const adjust = (settings: Settings) => ({ ...settings, ...few, losesTerms: true });
    const missing = new Set(['term taken from a copy', 'term learned from all members']);
    for (let seed = 1; seed <= 40 && missing.size > 0; seed++) {
      const { violation, marks } = runSeed({ seed, kinds: ['lost term', 'lost files'], adjust });
      expect(violation, `seed ${seed}`).toBe(undefined);
      for (const name of marks.keys()) missing.delete(name);
    }
    expect([...missing]).toEqual([]);
  });

  it('keeps the promises of bridged locks, and grants them to every kind of client', () => {
    const alone = { members: 3, clientsPerNode: 0, doorClients: 0, thinkMs: 40, faultsMs: 10_000 };
    const adjust = (settings) => ({ ...withBridge(settings), ...alone });
    const recipes = [
      'etcd Mutex',
      'Curator',
      'kazoo',
      'SET NX',
      'hash script',
      'LOCK ACQUIRE BLOCK',
    ];
    const wanted = [
      ...recipes.map((recipe) => `bridged lock taken: ${recipe}`),
      'bridge unbind: done',
      'bridged turn taken',
      'bridged turn taken by its claimant',
      'bridged turn kept for its claimant',
      'bridged turn unused',
      'bridged change refused',
    ];
    expectOneRunToReach(wanted, adjust);
  });

  it('removes bridges among slow pollers and unknown recipes', () => {
    const alone = { members: 3, clientsPerNode: 0, doorClients: 0, repeatingClients: 0 };
    const varied = { consulClients: 0, hasVariedBridges: true, thinkMs: 40, faultsMs: 8000 };
    const adjust = (settings) => ({ ...withBridge(settings), ...alone, ...varied });
    const wanted = [
      'queue jumper refused: etcd',
      'queue jumper refused: ZooKeeper',
      'bridge unbind: busy',
      'bridge unbind: done',
      'bridged turn opened',
    ];
    expectOneRunToReach(wanted, adjust);
  });

  it('keeps the promises of the Consul port, with every kind of lock and query', () => {
    const alone = { members: 3, clientsPerNode: 0, doorClients: 0, thinkMs: 40, faultsMs: 10_000 };
    const adjust = (settings) => ({ ...withConsul(settings), ...alone });
    const locks = ['job/.lock', 'leader', 'bridged:consul/.lock', 'by Redis'];
    const wanted = [
      ...locks.map((lock) => `consul lock taken: ${lock}`),
      ...['write done', 'write refused', 'query answered', 'query at rest'].map(
        (one) => `consul ${one}`,
      ),
    ];
    expectOneRunToReach(wanted, adjust);
  });

  it('lets renewing clients keep their leases beside careless ones, but only with the scheduler', () => {
    const run = (isFair: boolean) => {
      const adjust = (drawn: Settings): Settings => {
        const settings = withSharingChecks(drawn);
        const alone = { members: 3, clientsPerNode: 0, doorClients: 0, faultsMs: settings.calmMs! };
        return { ...settings, ...alone, tuning: { ...settings.tuning, isFair } };
      };
      return runSeed({ seed: 2, kinds: [], adjust });
    };
    const { violation, counts, marks } = run(true);
    expect(violation).toBe(undefined);
    expect(marks.has('flow waits for room in the log')).toBe(true);
    for (const protocol of ['etcd', 'zookeeper', 'redis', 'consul']) {
      expect(counts.get(`${protocol} lease renewed beside careless clients`)).toBeGreaterThan(5);
    }
    expect(counts.get('silent holder lost its lock')).toBeGreaterThan(0);
    expect(run(false).violation?.invariant).toBe('RenewerKeepsLease');
  });

  it('keeps tenants apart and counts their usage, while they are changed', () => {
    const few = { members: 3, clientsPerNode: 1, doorClients: 0, thinkMs: 100, faultsMs: 8000 };
    const wanted = [
      ...['add', 'prefixes', 'rotation'].map((change) => `tenant ${change}: done`),
      ...['done', 'denied', 'no-space'].map((outcome) => `tenant's command: ${outcome}`),
      ...['add', 'write', 'remove'].map((step) => `database tenant: ${step}`),
    ];
    expectOneRunToReach(wanted, (settings) => ({
      ...withTenants(settings),
      hasDatabaseTenant: true,
      ...few,
    }));
  });

  it('holds the level through rollbacks and refusals, until the upgrade is finalized', () => {
    const few = { members: 3, clientsPerNode: 1, doorClients: 0, thinkMs: 300, faultsMs: 10_000 };
    const wanted = ['members rolled back', 'finalize refused', 'upgrade finalized'];
    expectOneRunToReach(wanted, (settings) => ({ ...withUpgrade(settings), ...few }));
  });

  it('issues no token twice when it is restored or recovered, and notifies its clients', () => {
    const few = { members: 3, clientsPerNode: 1, doorClients: 0, thinkMs: 100, faultsMs: 4000 };
    const wanted = [
      'restored from the first cluster',
      'restored from a restored cluster',
      'recovered from a survivor',
      'ZooKeeper session continued in a new cluster',
      ...['ZooKeeper session', 'etcd lease', 'etcd watch', 'Consul session'].map(
        (kind) => `${kind} ended in a new cluster`,
      ),
    ];
    expectOneRunToReach(wanted, (settings) => ({ ...withRestores(settings), ...few }));
  });
});
