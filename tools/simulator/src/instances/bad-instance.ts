// Two healthy instances, and a third that crashes in a loop, hangs, or always fails.
import { ETCD } from '@lockstep/adapter-etcd';
import { type GroupOptions, groupInstance } from './group-instance.ts';
import { GroupLedger } from './group-ledger.ts';
import { expectEven } from './groups.ts';
import { Hosts } from './hosts.ts';
import { expectWithin, PREFIX, pass, type Stage } from './stage.ts';

const TTL_MS = 15_000;
const NAME = `${PREFIX}g`;
/** Consecutive seeds take them in turn. */
const LIFETIMES_MS = [4000, 300, 1200, 30_000, 2300, 10_000, 3200, 700, 1700, 6500, 17_000];

/** Has the controller seen an answer missing, a report of a failure, or the end of an offer? */
function isNoticed({ oracle }: Stage): boolean {
  const { registers } = oracle.promises;
  const newest = (key: string): string | undefined => registers.of(ETCD, key).at(-1)?.text;
  return registers.keys(ETCD).some((key) => {
    if (key.endsWith('/standings')) return newest(key)?.includes('isSilent');
    if (key.includes('/reports/bad')) return newest(key)?.includes('"failures":{"');
    return key.includes('/instances/bad') && newest(key) === undefined;
  });
}

/**
 * NineTenthsServed: from one TTL after the first failure was noticed, the healthy instances work on
 * nine tenths of the partitions at every moment. `misbehave` starts the bad host.
 */
function beside(
  stage: Stage,
  options: () => GroupOptions,
  misbehave: (hosts: Hosts, isOver: () => boolean) => void,
  watchMs: number,
): void {
  const { world, oracle } = stage;
  const stream = world.stream('story');
  const ledger = new GroupLedger(stage, NAME, stream.pick([24, 24, 10, 48]));
  const areNamed = stream.chance(0.4);
  const hosts = new Hosts(stage, TTL_MS, (process, host) => {
    const instance = areNamed ? host : undefined;
    process.run(groupInstance(process, ledger, { ...(host === 'bad' && options()), instance }));
  });
  const healthy = ['a', 'b'].map((host) => hosts.start(host));
  // Nothing can take a lock from a process that renews it, so that one joins a working group.
  if (options().hangs || stream.chance(0.6)) expectEven(stage, [ledger], () => healthy, 5000);
  let isOver = false;
  misbehave(hosts, () => isOver);
  // A hang shows 3 s after the next question, whether or not the controller notes it.
  if (options().hangs) pass(stage, 5000);
  else
    expectWithin(stage, 60_000, 'FailureNoticed', () => (isNoticed(stage) ? undefined : 'never'));
  pass(stage, TTL_MS);
  ledger.ended = () => {
    const served = ledger.holders.filter((one) => one && healthy.includes(one)).length;
    const unserved = ledger.partitions - served;
    oracle.most(
      'most unserved partitions in 1000',
      Math.ceil((1000 * unserved) / ledger.partitions),
    );
    if (10 * unserved <= ledger.partitions) return;
    world.fail('NineTenthsServed', `the healthy instances have ${served} of ${ledger.partitions}`);
  };
  ledger.ended();
  pass(stage, watchMs);
  ledger.ended = () => {};
  isOver = true;
  hosts.of('bad').crash();
  expectWithin(stage, TTL_MS + 2000, 'SharesEven', () => ledger.unevenAmong(healthy));
  hosts.stopAll();
}

export function crashLoop(stage: Stage): void {
  const { world } = stage;
  const stream = world.stream('lifetimes');
  const lifetimeMs = LIFETIMES_MS[world.seed % LIFETIMES_MS.length]!;
  const [spread, restartMs] = [stream.pick([0, 0.2]), stream.pick([0, 100, 1000])];
  function loop(hosts: Hosts, isOver: () => boolean): void {
    if (isOver()) return;
    const process = hosts.start('bad');
    world.after(lifetimeMs * (1 - spread * stream.fraction()) * 1000, undefined, 'crash', () => {
      process.crash();
      world.after(restartMs * 1000, undefined, 'restart', () => loop(hosts, isOver));
    });
  }
  beside(stage, () => ({}), loop, 20_000 + 2 * lifetimeMs);
}

/** Its process freezes at any age. Or it hangs as it starts, while a thread renews its lease. */
export function hungInstance(stage: Stage): void {
  const { world } = stage;
  const stream = world.stream('hang');
  const isFrozen = world.seed % 2 === 0;
  const ageMs = isFrozen ? stream.pick([500, 1500, 2500, 8000]) : stream.pick([0, 1500]);
  let hangsAtMs = Infinity;
  const hangs = (): boolean => world.nowMs >= hangsAtMs;
  function start(hosts: Hosts): void {
    const process = hosts.start('bad');
    if (isFrozen) world.after(ageMs * 1000, undefined, 'hang', () => process.freeze(3_600_000));
    else hangsAtMs = world.nowMs + ageMs;
  }
  beside(stage, () => (isFrozen ? {} : { hangs }), start, 20_000);
}

export function failingInstance(stage: Stage): void {
  const ms = [5, 5000, 300, 2000, 10_000][stage.world.seed % 5]!;
  const start = (hosts: Hosts): void => void hosts.start('bad');
  beside(stage, () => ({ failsAfterMs: () => ms }), start, 80_000);
}
