// Every check of faults on real processes. README.md says what each workload judges.
import { BRIDGED_WORKERS } from '../interop/bridge/fleet.ts';
import { PREVIOUS } from '../support/previous-build.ts';
import type { Fault } from './faults.ts';
import { ALL, ANY, type FaultRange, FOLLOWER, LEADER, MAJORITY, type Plan } from './plan.ts';
import { bridge } from './workloads/bridge.ts';
import { dayOnTwoClusters, ordinaryDay } from './workloads/day/day.ts';
import { hasRivals, PROGRAMS } from './workloads/day/programs.ts';
import { FAILOVER_CLIENTS, failover } from './workloads/failover.ts';
import { HOLDERS, holders } from './workloads/holders.ts';
import { mixedLock, registers } from './workloads/registers.ts';
import { soak } from './workloads/soak/soak.ts';

type Victims = FaultRange[1];

/** Most of these outlast an election. */
const at = (fault: Fault, ...victims: Victims[]): FaultRange[] =>
  victims.map((each) => [fault, each, 800, fault === 'kill' ? 2500 : 5000]);
/** For a fault that ends by itself. */
const once = (fault: Fault, victims: Victims = ANY): FaultRange => [fault, victims, 0, 0];

const PROCESSES = [
  ...at('kill', LEADER, FOLLOWER, ALL),
  ...at('freeze', LEADER, FOLLOWER, MAJORITY),
];
const PARTITIONS = [
  ...[...at('reset', LEADER, FOLLOWER), ...at('delay', LEADER), ...at('delay one way', FOLLOWER)],
  ...[...at('reset a link', ANY), ...at('delay a link one way', ANY)],
];
const NETWORK = [...PARTITIONS, ...at('slow links', ALL), ...at('flap a link', ANY)];
const DISKS = [...at('slow disk', ALL), ...at('stalling disk', LEADER)];
const COMPANIONS = [...at('freeze', FOLLOWER), ...NETWORK, ...DISKS];

const chaos = (faults: readonly FaultRange[], more: Partial<Plan> = {}): Plan => {
  return { workload: registers, faults, isShuffled: true, size: 30, ...more };
};

/** Longer than any run, so no holder outlives its lease. ZooKeeper's servers shorten it. */
const LEASE_MS = 3 * 3_600_000;
const MOSTLY_LEADER = [...LEADER, ...LEADER, ...LEADER, ...LEADER, ...FOLLOWER];
/** Five kinds of round and three ways of connecting meet in every combination. */
const atRelease = (victims: Victims, minMs: number, maxMs: number): FaultRange[] => [
  ...(['reset', 'delay', 'freeze', 'kill'] as const).map(
    (fault): FaultRange => [fault, victims, minMs, maxMs],
  ),
  once('none'),
];
const HOLDERS_PLAN: Plan = {
  workload: holders,
  workers: HOLDERS,
  // 3 s is Redisson's default. Half of the faults outlast it.
  limits: { LIMIT_MS: 400, SILENT_LIMIT_MS: 3000, LEASE_MS },
  faults: [...atRelease(MOSTLY_LEADER, 3500, 10_000), ...atRelease(MOSTLY_LEADER, 300, 3000)],
  size: 500,
  clusters: 3,
};
const SHORT_LIMITS = { LIMIT_MS: 400, SILENT_LIMIT_MS: 400, LEASE_MS };
const holdersOn = (server: string): Plan => {
  return {
    ...HOLDERS_PLAN,
    server,
    limits: SHORT_LIMITS,
    size: 25,
    clusters: 1,
    finds: [/^two holders/],
  };
};

/** Nothing holds a running node up for an election timeout. */
const PAUSE: FaultRange = ['freeze', ANY, 400, 900];
const lasting = (fault: Fault): FaultRange => [fault, ANY, 2000, 2000];
const NOISE = [
  ...[PAUSE, lasting('slower disk'), PAUSE, lasting('throttle')],
  ...[PAUSE, lasting('lose packets'), once('transfer')],
];
const DAY: Plan = {
  workload: ordinaryDay,
  workers: PROGRAMS,
  faults: [...NOISE, ...NOISE, once('restart'), ...NOISE, ...NOISE, once('rolling restart')],
  size: 300,
};
const dayOn = (server: string, libraries: string[], finding: RegExp): Plan => ({
  ...DAY,
  server,
  env: { LOCKSTEP_ELECTION_TIMEOUT: '5s' },
  workers: PROGRAMS.filter(({ library, isHeavy }) => libraries.includes(library) && !isHeavy),
  faults: [['freeze', [[1]], 900, 900]],
  size: 40,
  finds: [finding],
});
const LOCKS = PROGRAMS.filter(hasRivals);

/** Nodes are counted from Sentinel's master. */
const states = (ms: number): FaultRange[] => [
  ['kill', LEADER, ms, ms],
  ['reset', LEADER, ms, ms],
  ['reset a link', LEADER, ms, ms],
  ['kill', [[1]], ms, ms],
  ['reset', [[1]], ms, ms],
  ['freeze', [[1]], ms, ms],
  ['kill', [[0, 1]], ms, ms],
  ['kill', ALL, ms, ms],
];

export const PLANS: Readonly<Record<string, Plan>> = {
  'deposed-leader': chaos(
    (['delay', 'freeze', 'reset', 'kill'] as const).map((fault) => [fault, LEADER, 3000, 4000]),
    { asTest: { size: 4 } },
  ),
  processes: chaos([...PROCESSES, once('rolling restart')]),
  partitions: chaos(NETWORK),
  'slow-disks': chaos([...DISKS, ...at('freeze', LEADER)]),
  'full-disks': chaos([...at('full disk', LEADER, FOLLOWER), ...at('kill', LEADER)], {
    asTest: { size: 3 },
  }),
  replacements: chaos([once('replace'), ...at('reset a link', ANY)]),
  upgrade: chaos(
    [...Array(3).fill(once('upgrade')), ...at('kill', LEADER), ...at('reset', LEADER), PAUSE],
    { server: PREVIOUS, asTest: { size: 6 } },
  ),
  'mixed-lock': chaos([...PROCESSES, ...NETWORK], {
    workload: mixedLock,
    size: 75,
    asTest: { size: 3 },
  }),
  everything: chaos([...PROCESSES, ...COMPANIONS, once('rolling restart'), once('replace')], {
    companions: COMPANIONS,
    size: 150,
    // The companions bring the other faults.
    asTest: { faults: [...PROCESSES, once('rolling restart'), once('replace')], size: 8 },
  }),

  bridge: {
    workload: bridge,
    workers: BRIDGED_WORKERS,
    // Far beyond the longest fault, so that only a pause of the holder costs it the lock.
    limits: { LEASE_MS: 20_000 },
    faults: [...PROCESSES, ...PARTITIONS],
    isShuffled: true,
    size: 120,
    asTest: { size: 5 },
  },

  holders: { ...HOLDERS_PLAN, asTest: { size: 5, clusters: 1 } },
  'holders-short-limits': {
    ...HOLDERS_PLAN,
    options: { 'late-request-age': 250 },
    limits: SHORT_LIMITS,
    size: 100,
    asTest: {
      workers: HOLDERS.filter(({ library }) =>
        /^(Redisson|Lettuce|ioredis|redis-py)$/.test(library),
      ),
      faults: atRelease(LEADER, 2500, 2500),
      size: 3,
      clusters: 1,
    },
  },
  'holders-0.5.0': holdersOn('0.5.0'),
  'holders-0.7.0': holdersOn('0.7.0'),

  'ordinary-day': {
    ...DAY,
    asTest: {
      // On a busy machine, the default would cause elections.
      env: { LOCKSTEP_ELECTION_TIMEOUT: '5s' },
      faults: [...NOISE, once('restart')],
      size: 8,
    },
  },
  'ordinary-day-0.6.0': dayOn('0.6.0', ['ioredis', 'BullMQ'], /^ioredis INCR.*held up/),
  'ordinary-day-0.7.0': dayOn('0.7.0', ['clientv3'], /^clientv3 busy-lock, all: left-taken/),
  'ordinary-day-two-clusters': {
    workload: dayOnTwoClusters,
    workers: LOCKS.map((program) => ({ ...program, restMs: 100 })),
    ways: ['one'],
    faults: [once('none')],
    size: 15,
    finds: LOCKS.map(({ library, recipe }) => new RegExp(`^two holders of ${library}-${recipe}:`)),
  },

  failover: {
    workload: failover,
    workers: FAILOVER_CLIENTS,
    options: { 'redis-sentinel-replicas': true },
    faults: [...states(24_000), ['none', LEADER, 24_000, 24_000]],
    size: 9,
    asTest: { faults: states(6000), size: 8, clusters: 3 },
  },

  soak: {
    workload: soak,
    faults: [['rolling restart', LEADER, 10_000, 10_000]],
    size: 60,
    asTest: { size: 0.5 },
  },
};
