// Stories in which partitions must move no more than they have to. Their invariant is FewMoves.
import { leaderOf } from '../faults/leader.ts';
import { type GroupOptions, groupInstance } from './group-instance.ts';
import { GroupLedger } from './group-ledger.ts';
import { expectEven } from './groups.ts';
import { Hosts } from './hosts.ts';
import type { Process } from './process.ts';
import { expectWithin, PREFIX, pass, type Stage } from './stage.ts';

const TTL_MS = 15_000;
/** An ordinary join is balanced within this time. */
const JOIN_MS = 5000;
const HOSTS = ['a', 'b', 'c', 'd'];

function startHosts(
  stage: Stage,
  ledgers: readonly GroupLedger[],
  names: readonly string[],
  optionsOf: (host: string) => GroupOptions = () => ({}),
): Hosts {
  const hosts = new Hosts(stage, TTL_MS, (process, host) => {
    for (const ledger of ledgers) process.run(groupInstance(process, ledger, optionsOf(host)));
  });
  const stream = stage.world.stream('starts');
  for (const host of names) {
    hosts.start(host);
    pass(stage, stream.pick([0, 300, 4000]));
  }
  return hosts;
}

function expectMoves(stage: Stage, what: string, moves: number, most: number): void {
  stage.oracle.most(`most moves: ${what}`, moves);
  if (moves > most) stage.world.fail('FewMoves', `${what}: ${moves} moves, not at most ${most}`);
}

/** One partition fails wherever it is. It stops moving, and the others are served. */
export function failingPartition(stage: Stage): void {
  const stream = stage.world.stream('story');
  const ledger = new GroupLedger(stage, `${PREFIX}g`, stream.pick([4, 12, 24]));
  const [bad, ms] = [stream.below(ledger.partitions), stream.pick([5, 1000])];
  const failsAfterMs = (partition: number): number | undefined =>
    partition === bad ? ms : undefined;
  const names = HOSTS.slice(0, stream.between(2, 4));
  const hosts = startHosts(stage, [ledger], names, () => ({ failsAfterMs }));
  pass(stage, 120_000);
  const before = ledger.moves;
  pass(stage, 120_000);
  expectMoves(stage, 'beside a failing partition', ledger.moves - before, 0);
  expectWithin(stage, 0, 'SharesEven', () => {
    const sizes = hosts.running.map((one) => ledger.shareOf(one).filter((at) => at !== bad).length);
    const isServed = ledger.holders.every((holder, at) => holder || at === bad);
    return isServed && Math.max(...sizes) - Math.min(...sizes) <= 2 ? undefined : `${sizes}`;
  });
  hosts.stopAll();
}

/** Twelve groups of one partition spread over three hosts, and a new leader leaves them there. */
export function smallGroups(stage: Stage): void {
  const ledgers = [...Array(12).keys()].map((at) => new GroupLedger(stage, `${PREFIX}g${at}`, 1));
  const hosts = startHosts(stage, ledgers, HOSTS.slice(0, 3));
  const uneven = (): string | undefined => {
    const has = (process: Process): number =>
      ledgers.filter((one) => one.holderOf(0) === process).length;
    const sizes = hosts.running.map(has);
    return sizes.every((size) => size === 4) ? undefined : `the hosts have ${sizes} partitions`;
  };
  const moves = (): number => ledgers.reduce((sum, ledger) => sum + ledger.moves, 0);
  expectWithin(stage, 2 * JOIN_MS, 'SharesEven', uneven);
  expectEven(stage, ledgers, () => hosts.running, JOIN_MS);
  const before = moves();
  const leader = leaderOf(stage.nodes)!;
  leader.crash(false);
  pass(stage, 3000);
  leader.start();
  pass(stage, JOIN_MS);
  expectMoves(stage, 'after a leader change', moves() - before, 0);
  expectWithin(stage, 0, 'SharesEven', uneven);
  hosts.stopAll();
}

/** Each way has the most moves that it may take. */
const REPLACEMENTS = [
  ['named', 48],
  ['the old one leaves at once', 60],
  ['a long overlap', 80],
  ['the old one leaves first', 96],
] as const;

/** Four instances with 48 partitions are replaced one by one. */
export function replacement(stage: Stage): void {
  const [way, most] = REPLACEMENTS[stage.world.seed % REPLACEMENTS.length]!;
  const ledger = new GroupLedger(stage, `${PREFIX}g`, 48);
  const optionsOf = (host: string): GroupOptions => (way === 'named' ? { instance: host } : {});
  const hosts = startHosts(stage, [ledger], HOSTS, optionsOf);
  const settle = (): void => expectEven(stage, [ledger], () => hosts.running, JOIN_MS);
  settle();
  const before = ledger.moves;
  for (const host of HOSTS) {
    const old = hosts.of(host);
    const leavesFirst = way === 'named' || way === 'the old one leaves first';
    if (leavesFirst) old.stop();
    else hosts.start(host);
    pass(stage, leavesFirst ? 2000 : way === 'a long overlap' ? 10_000 : 200);
    if (leavesFirst) hosts.start(host);
    else old.stop();
    settle();
  }
  expectMoves(stage, `replacement, ${way}`, ledger.moves - before, most);
  hosts.stopAll();
}

/** SeatKept: a named instance gets its own partitions back, after a clean stop or a crash. */
export function namedRestart(stage: Stage): void {
  const { world } = stage;
  const ledger = new GroupLedger(stage, `${PREFIX}g`, 12);
  const hosts = startHosts(stage, [ledger], HOSTS.slice(0, 3), (instance) => ({ instance }));
  expectEven(stage, [ledger], () => hosts.running, JOIN_MS);
  const [old, before] = [hosts.of('b'), ledger.moves];
  const share = ledger.shareOf(old);
  const [isClean, isQuick] = [world.seed % 2 === 1, world.seed % 4 < 2];
  // An early death would make the group careful.
  if (!isClean) pass(stage, 90_000);
  if (isClean) old.stop();
  else old.crash();
  pass(stage, isQuick ? 3000 : 2 * TTL_MS);
  if (!isQuick) expectWithin(stage, 0, 'SharesEven', () => ledger.unevenAmong(hosts.running));
  const heir = hosts.start('b');
  expectEven(stage, [ledger], () => hosts.running, isClean ? JOIN_MS : TTL_MS);
  if (`${ledger.shareOf(heir)}` !== `${share}`) {
    world.fail('SeatKept', `it had ${share}, and gets ${ledger.shareOf(heir)}`);
  }
  const what = isQuick ? 'a quick restart' : 'a slow restart';
  expectMoves(stage, what, ledger.moves - before, (isQuick ? 1 : 2) * share.length);
  hosts.stopAll();
}
