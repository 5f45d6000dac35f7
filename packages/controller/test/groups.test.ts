import { beforeEach, describe, expect, it } from 'vitest';
import { drainKey } from '../src/formats/keys.ts';
import { World } from './world.ts';

const [SECOND, MINUTE, TTL] = [1000, 60_000, 15_000];

let world: World;
let lastId: number;
let grants: number;
/** The instance that has each partition's lock, by group. */
let locks: Map<string, Map<number, Instance>>;
beforeEach(() => {
  world = new World();
  [lastId, grants, locks] = [0, 0, new Map()];
});

interface Instance {
  fails: (partition: number) => boolean;
  isDead: boolean;
  served(): number[];
  order(): { refused?: string };
  leave(): void;
  crash(): void;
}

/** An instance as the protocol has it. A partition that fails does so again a second later. */
function join(partitions: number, terms: object = {}, name = 'orders'): Instance {
  const [id, lease] = [`i${++lastId}`, world.grant()];
  const holders = locks.getOrInsert(name, new Map());
  const failedAt = new Map<number, number>();
  let reported = JSON.stringify({ answer: 0, failures: {} });
  let expiresAt = Infinity;
  const held = () => [...holders].flatMap(([one, holder]) => (holder === instance ? one : []));
  function end(hasExpired: boolean) {
    for (const one of held()) holders.delete(one);
    world.actors.delete(act);
    world.endLease(lease, hasExpired);
    return true;
  }
  function act() {
    if (instance.isDead) return world.now.steady >= expiresAt && end(true);
    const { partitions: share = [], ask: answer = 0 } = world.json(`${name}.group/to-${id}`) ?? {};
    const lost = held().filter((one) => !share.includes(one));
    const won = share.filter((one: number) => !holders.has(one));
    for (const one of lost) holders.delete(one);
    for (const one of won) holders.set(one, instance);
    grants += won.length;
    const failing = held().filter(instance.fails);
    for (const one of failedAt.keys()) if (!failing.includes(one)) failedAt.delete(one);
    const failures = failing.map((one) => {
      const age = world.now.steady - failedAt.getOrInsert(one, world.now.steady);
      return [one, age < SECOND ? 1 : 2];
    });
    const report = JSON.stringify({ answer, failures: Object.fromEntries(failures) });
    if (report === reported) return lost.length + won.length > 0;
    reported = report;
    return world.put(`${name}.group/reports/${id}`, report) > 0;
  }
  const instance: Instance = {
    fails: () => false,
    isDead: false,
    served: () => (instance.isDead ? [] : held().filter((one) => !instance.fails(one))),
    order: () => world.json(`${name}.group/to-${id}`),
    leave: () => void end(false),
    crash() {
      [instance.isDead, expiresAt] = [true, world.now.steady + TTL];
    },
  };
  world.actors.add(act);
  const offer = { partitions, owner: id, reports: true, ttl: TTL, ...terms };
  world.put(`${name}.group/instances/${id}/1`, offer, lease);
  return instance;
}

const pass = (ms: number, look?: () => void) => world.pass(ms, look, 500);
const sizes = (instances: Instance[]) => instances.map((one) => one.served().length);
const servedBy = (instances: Instance[]) => sizes(instances).reduce((a, b) => a + b);

function settled(count: number, partitions: number, terms = (_at: number) => ({})) {
  const instances = Array.from({ length: count }, (_, at) => join(partitions, terms(at)));
  pass(2 * MINUTE);
  grants = 0;
  return instances;
}

/** The fewest partitions that the instances serve at any moment. */
function leastServed(instances: Instance[], ms: number, act?: () => void) {
  let least = Infinity;
  pass(ms, () => {
    least = Math.min(least, servedBy(instances));
    act?.();
  });
  return least;
}

describe('healthy instances', () => {
  it('get their share in three steps, with the fewest moves, and then nothing is written', () => {
    const all = [...settled(2, 48), join(48)];
    const seen: number[] = [];
    world.pass(3 * SECOND, () => seen.push(sizes(all)[2]!), SECOND);
    expect([seen, sizes(all), grants]).toEqual([[4, 8, 16], [16, 16, 16], 16]);
    const { changes } = world;
    world.changeLeader();
    pass(20 * MINUTE);
    expect(world.changes).toBe(changes);
  });

  it('share twelve groups of one partition evenly', () => {
    const owners = ['a', 'b', 'c'].map((owner) => {
      const own = Array.from({ length: 12 }, (_, at) => join(1, { owner }, `group-${at}`));
      pass(10 * SECOND);
      return own;
    });
    expect(owners.map(servedBy)).toEqual([4, 4, 4]);
    grants = 0;
    world.changeLeader();
    pass(MINUTE);
    expect(grants).toBe(0);
  });

  it('move no remainder back and forth while another instance warms up', () => {
    const terms = (at: number) => ({ owner: `web-${at}` });
    for (const at of [0, 1]) join(1, terms(at), 'other');
    settled(2, 9, terms);
    const early = join(9);
    pass(20 * SECOND);
    early.crash();
    pass(TTL + SECOND);
    join(9);
    pass(3 * SECOND);
    grants = 0;
    pass(20 * SECOND);
    expect(grants).toBe(0);
  });

  it.each([
    ['that stop first, by name', true, false],
    ['that start first, by name', true, true],
    ['that start first', false, true],
  ])('move each partition once for replacements %s', (_, isNamed, startsFirst) => {
    const terms = (at: number) => (isNamed ? { instance: `web-${at}` } : {});
    const all = settled(4, 48, terms);
    for (const [at, old] of all.entries()) {
      const share = old.served().sort();
      if (startsFirst) all[at] = join(48, terms(at));
      else old.leave();
      pass(isNamed ? 10 * SECOND : 500);
      if (startsFirst) old.leave();
      else all[at] = join(48, terms(at));
      pass(10 * SECOND);
      expect(all[at]!.served().sort()).toEqual(share);
    }
    expect(grants).toBe(48);
  });

  it("take a named instance's partitions after its TTL, and give them back later", () => {
    const [away, ...others] = settled(3, 9, (at) => ({ instance: `web-${at}` })) as [Instance];
    const share = away.served().sort();
    away.leave();
    pass(TTL);
    expect(servedBy(others)).toBe(9);
    const back = join(9, { instance: 'web-0' });
    pass(10 * SECOND);
    expect(back.served().sort()).toEqual(share);
  });

  it('are drained, and let back', () => {
    const all = settled(2, 8, (at) => ({ owner: `web-${at}:7` }));
    world.put(drainKey('', 'web-0'), '');
    pass(SECOND);
    expect(sizes(all)).toEqual([0, 8]);
    world.delete(drainKey('', 'web-0'));
    pass(SECOND);
    expect(sizes(all)).toEqual([4, 4]);
  });

  it.each([false, true])('get their own partitions back after a drain; restart: %s', (restarts) => {
    const all = settled(3, 9, (at) => ({ instance: `web-${at}` }));
    const shares = () => all.map((one) => one.served().sort());
    const before = shares();
    world.put(drainKey('', 'web-0'), '');
    pass(SECOND);
    expect(servedBy(all.slice(1))).toBe(9);
    if (restarts) {
      all[0]!.leave();
      all[0] = join(9, { instance: 'web-0' });
    }
    pass(MINUTE);
    world.delete(drainKey('', 'web-0'));
    pass(SECOND);
    expect(shares()).toEqual(before);
  });

  it('no longer wait for a named instance that has left, once its name is drained', () => {
    const all = settled(2, 4, (at) => ({ instance: `web-${at}` }));
    all[1]!.leave();
    pass(SECOND);
    expect(servedBy(all)).toBe(2);
    world.put(drainKey('', 'web-1'), '');
    pass(SECOND);
    expect(servedBy(all)).toBe(4);
  });

  it('refuse another number, and take it once the old locks are gone', () => {
    const [old] = settled(1, 2) as [Instance];
    const other = join(3);
    pass(SECOND);
    expect(other.order().refused).toMatch(/live instances with 2 partitions, not 3/);
    other.leave();
    // Keys without a lease are the user's data, and stay.
    for (const at of [0, 1, 2]) world.put(`orders.partition/0.offset-${at}`, '7');
    world.put('orders.partition/1/1f', '', world.grant());
    old.leave();
    const next = join(3);
    pass(MINUTE);
    expect(next.served()).toEqual([]);
    world.delete('orders.partition/1/1f');
    pass(SECOND);
    expect(next.served()).toEqual([0, 1, 2]);
  });
});

describe('one bad instance', () => {
  it.each(
    [500, 1500, 2500, 5000, 30_000].flatMap((ms) => [
      [ms, {}] as const,
      [ms, { instance: 'bad' }] as const,
    ]),
  )('costs nothing once it has died after %i ms, with %j', (lifeMs, terms) => {
    const healthy = settled(2, 24);
    let [bad, startedAt] = [join(24, terms), world.now.steady];
    function supervise() {
      if (world.now.steady - startedAt < lifeMs) return;
      bad.crash();
      [bad, startedAt] = [join(24, terms), world.now.steady];
    }
    pass(lifeMs + 2 * TTL + SECOND, supervise);
    expect(leastServed(healthy, Math.min(40 * lifeMs, 2 * MINUTE), supervise)).toBe(24);
  });

  it('loses all its partitions if its work always fails, and earns them back when it is fixed', () => {
    const all = settled(3, 24);
    all[2]!.fails = () => true;
    pass(1500);
    expect(leastServed(all, 30 * MINUTE)).toBeGreaterThanOrEqual(22);
    expect(grants).toBeLessThan(50);
    all[2]!.fails = () => false;
    pass(12 * MINUTE);
    expect(sizes(all)).toEqual([8, 8, 8]);
  });

  it('takes nothing back from a healthy instance that has its name', () => {
    const [old] = settled(1, 4, () => ({ instance: 'web' })) as [Instance];
    old.fails = () => true;
    const next = join(4, { instance: 'web' });
    pass(10 * SECOND);
    grants = 0;
    expect([leastServed([next], 30 * MINUTE), grants]).toEqual([4, 0]);
  });

  it('loses a large share whose work fails', () => {
    const all = settled(2, 2400);
    all[0]!.fails = () => true;
    pass(2 * SECOND);
    expect(sizes(all)).toEqual([0, 2400]);
  });

  it('gets other partitions for those that fail only there', () => {
    const all = settled(2, 8);
    const bad = all[0]!.served().slice(0, 2);
    all[0]!.fails = (one) => bad.includes(one);
    pass(5 * SECOND);
    expect(sizes(all)).toEqual([4, 4]);
  });
});

describe('work that fails everywhere', () => {
  it.each([
    [2, 8],
    [5, 20],
    [3, 3],
    [3, 1],
  ])('comes to rest, with %i instances and %i partitions', (count, partitions) => {
    const all = settled(count, partitions);
    for (const one of all) one.fails = (partition) => partition === 0;
    pass(3 * MINUTE);
    grants = 0;
    expect([leastServed(all, 30 * MINUTE), grants]).toEqual([partitions - 1, 0]);
  });

  it.each([
    ['is drained', { owner: 'drained' }],
    ["has another's name", { instance: 'web-0' }],
  ])('makes nobody sick while it cannot be tried at an instance that %s', (_, terms) => {
    world.put(drainKey('', 'drained'), '');
    const all = settled(2, 2, (at) => ({ instance: `web-${at}` }));
    join(2, terms);
    for (const one of all) one.fails = (partition) => partition === 0;
    pass(5 * MINUTE);
    const { instances } = world.json('orders.group/standings');
    expect(instances.filter((one: object) => 'sickUntil' in one)).toEqual([]);
    grants = 0;
    expect([leastServed(all, 30 * MINUTE), grants]).toEqual([1, 0]);
  });

  it.each([2, 3, 5])('moves again once it has worked for long, with %i instances', (count) => {
    const all = settled(count, count);
    for (const one of all) one.fails = (partition) => partition === 0;
    pass(5 * MINUTE);
    for (const one of all) one.fails = () => false;
    pass(11 * MINUTE);
    all.find((one) => one.served().includes(0))!.fails = (partition) => partition === 0;
    pass(5 * SECOND);
    expect(servedBy(all)).toBe(count);
  });

  it('does not pile up at the instance that failed last, which may never recover', () => {
    const all = settled(3, 12);
    for (const one of all) {
      one.fails = () => true;
      pass(3 * SECOND);
    }
    pass(MINUTE);
    grants = 0;
    pass(20 * MINUTE);
    expect(grants).toBe(0);
    for (const one of all.slice(0, 2)) one.fails = () => false;
    pass(SECOND);
    expect(leastServed(all, 3 * MINUTE)).toBeGreaterThanOrEqual(8);
  });

  it('is even again after an outage of the database that all share', () => {
    const all = settled(3, 12);
    for (const one of all) one.fails = () => true;
    pass(MINUTE);
    grants = 0;
    pass(30 * MINUTE);
    expect(grants).toBe(0);
    for (const one of all) one.fails = () => false;
    pass(SECOND);
    expect(leastServed(all, 3 * MINUTE)).toBe(12);
    expect(sizes(all)).toEqual([4, 4, 4]);
  });
});

describe('a transaction stays small', () => {
  it('if each restart of a large group has a new name', () => {
    for (let at = 0; at < 2; at++) {
      const lease = world.grant();
      const offer = { partitions: 65_536, instance: `pod-${at}`, ttl: 0, reports: true };
      world.put(`orders.group/instances/p${at}`, offer, lease);
      for (const answer of [1, 2, 3]) {
        world.pass(SECOND);
        world.put(`orders.group/reports/p${at}`, { answer });
      }
      world.settle();
      world.endLease(lease, false);
    }
    world.settle();
    const { seats } = world.json('orders.group/standings');
    expect(seats.map(({ id }: { id: string }) => id)).toEqual(['pod-1']);
  });

  it('if thousands of orders and reports are left over', () => {
    settled(1, 2);
    const { changes } = world;
    for (let at = 0; at < 1500; at++) {
      world.put(`orders.group/to-x${at}`, { refused: '' }, 99n);
      world.put(`orders.group/reports/x${at}`, {});
    }
    world.settle();
    const left = ['to-x', 'reports/x'].flatMap((part) => world.under(`orders.group/${part}`));
    expect([world.changes - changes, left]).toEqual([2, []]);
  });
});

describe('any value in the keys', () => {
  const deep = '['.repeat(20_000) + ']'.repeat(20_000);
  it.each([
    ['an object', '{"toString":1}'],
    ['a deep list', deep],
  ])('leaves the group served, if an id in the standings is %s', (_, id) => {
    const all = settled(2, 8);
    const list = `[{"id":${id}},null]`;
    const text = `{"format":"lockstep/1","instances":${list},"seats":${list}}`;
    world.put('orders.group/standings', text);
    expect(leastServed(all, 5 * SECOND)).toBe(8);
  });
});
