// Everything that the simulator runs. A seed draws a row, and then the details within that row.
import { FEATURE_LEVEL_FLOOR } from '@lockstep/model';
import { drawBackup, type FixedBackup } from './archive/plan.ts';
import { WAYS } from './callers/caller.ts';
import {
  type DrawCallers,
  drawCallers,
  drawKinds,
  drawPrograms,
  givingUp,
  patient,
} from './callers/plan.ts';
import type { Fault, FaultKind } from './faults/fault.ts';
import { drawFaults, type Loss } from './faults/script.ts';
import type { Story } from './plan-terms.ts';
import type { AnyFault } from './result.ts';
import {
  drawSettings,
  type Fixed,
  type Settings,
  withBridge,
  withConsul,
  withRestores,
} from './settings.ts';
import { PROTOCOLS } from './workload/plain-connection.ts';
import type { World } from './world.ts';

export interface Scenario {
  /** Its share of all seeds. */
  readonly weight: number;
  /** The cluster, and the clients or programs that use it. */
  settings(world: World): Settings;
  /** Undefined if the faults are drawn during the run. */
  faults(world: World, settings: Settings, only?: readonly FaultKind[]): AnyFault[] | undefined;
  /** A test fails unless a few seeds together reach all these probes. */
  readonly reaches: readonly string[];
}

type Draws = Pick<Scenario, 'settings' | 'faults'>;

/** Clients under a script of faults. The seed draws whatever is not `fixed`. */
const cluster = (fixed: Fixed, add = (drawn: Settings): Settings => drawn, loss?: Loss): Draws => ({
  settings: (world) => add(drawSettings(world, fixed)),
  faults: (world, settings, only) => drawFaults(world, settings, only, loss),
});

/** Programs on a healthy cluster, under faults that are aimed at their requests. */
const callers = (draw: DrawCallers): Draws => ({
  settings: (world) => drawCallers(world, draw),
  faults: () => undefined,
});

const backup = (hasLastingFault: boolean, fixed?: FixedBackup): Draws => ({
  settings: (world) => drawBackup(world, hasLastingFault, fixed).settings,
  faults: (world) => drawBackup(world, hasLastingFault, fixed).faults,
});

const withMajority = (drawn: Settings): Settings => ({
  ...drawn,
  members: Math.max(3, drawn.members),
});

/** Without the costly workloads, a search for one kind of defect gets through more seeds. */
const LEAN: Fixed = {
  ...{ hasTenants: false, hasUpgrade: false, hasCareless: false, restores: 0, losesTerms: false },
  ...{ hasVariedBridges: false, setsFirstLevel: false, compactsAutomatically: false },
};
const FEW_CLIENTS: Fixed = {
  ...{ clientsPerNode: 1, thinkMs: 500, adapterClients: 0, scriptClients: 0 },
  ...{ bridgedClients: 0, consulClients: 0, repeatingClients: 0 },
};

/** Few clients on at least three members, under only these kinds of fault. */
const focused = (kinds: readonly FaultKind[], fixed: Fixed = {}): Draws => ({
  settings: (world) => withMajority(drawSettings(world, { ...LEAN, ...FEW_CLIENTS, ...fixed })),
  faults: (world, settings, only = kinds) => drawFaults(world, settings, only),
});

const NO_CLIENTS: Fixed = { ...LEAN, ...FEW_CLIENTS, clientsPerNode: 0, setsFirstLevel: true };

/** These runs are long and mostly idle, so heartbeats are most of their cost. */
const SLOW_BEAT: Fixed = { heartbeatMs: 200, electionMs: 1000 };

/** Instances of jobs or groups, on links that are wide enough for them. */
const instances = (work: Story, kinds?: readonly FaultKind[]): Draws => ({
  settings: (world) => {
    const drawn = drawSettings(world, { ...NO_CLIENTS, ...SLOW_BEAT, losesTerms: true, work });
    const { appendEntriesMax, appendBytesMax, inflightAppendsMax, inflightBytesMax, ...tuning } =
      drawn.tuning;
    const members = kinds ? world.stream('members').pick([3, 3, 5]) : drawn.members;
    const cheap = { hashCheckEntries: 500, logEntriesMax: Math.max(100, tuning.logEntriesMax!) };
    const [faultsMs, segmentBytes] = [drawn.faultsMs + 8000, 4 * drawn.segmentBytes];
    return { ...drawn, members, tuning: { ...tuning, ...cheap }, faultsMs, segmentBytes };
  },
  faults: (world, settings, only = kinds) => drawFaults(world, settings, only).map(withShortJump),
});

/** A clock jumps by 15 to 45 s, because a jump of an hour would make thousands of runs due. */
function withShortJump(fault: Fault): Fault {
  if (fault.kind !== 'wall jump') return fault;
  const side = fault.amount - 0.5;
  return { ...fault, amount: 0.5 + (Math.sign(side) * 15 + side * 60) / 7200 };
}

/** Instances on a healthy cluster. */
const story = (work: Story, members = 1, faultsMs = 0): Draws => ({
  settings: (world) => ({
    ...drawSettings(world, { ...NO_CLIENTS, ...SLOW_BEAT, members, work }),
    ...{ faultsMs, tuning: {}, segmentBytes: 131_072, diskMeanUs: 500, preferredLeaders: '' },
    ...{ clockRates: [], timerGranularityMs: 0 },
    weather: {
      ...{ meanUs: 500, lossShare: 0, ghostShare: 0, damageShare: 0 },
      ...{ tailShare: 0, tailUs: 0, bytesPerMs: 0 },
    },
  }),
  faults: () => [],
});

/** Their clients pipeline, so a release can queue behind other requests. */
const QUEUED_LOCKS = ['mutex', 'lockService', 'campaign', 'setNx', 'lockCommand'];
const DEFAULT_TIMEOUTS = { electionMs: 1000, requestTimeoutMs: 7000 };

const each = (prefix: string, ...names: string[]): string[] => names.map((name) => prefix + name);

const killedPipeline = (isStrict: boolean): Draws =>
  callers(() => ({
    ...DEFAULT_TIMEOUTS,
    isStrict,
    programs: ['killedPrefix'],
    kinds: ['freeze the others'],
  }));

const TABLE = {
  mixed: {
    weight: 40,
    ...cluster({}),
    reaches: ['became leader', 'follower commits on a notice', 'snapshot installed'],
  },
  undeferred: {
    weight: 2,
    ...cluster({
      ...LEAN,
      defers: false,
      bridgedClients: 0,
      consulClients: 0,
      preferredLeaders: '',
    }),
    reaches: ['lost leadership', 'log segment begun'],
  },
  deferral: {
    weight: 2,
    ...cluster({ ...LEAN, consulClients: 0 }),
    reaches: ['lost leadership'],
  },
  elections: {
    weight: 1,
    ...focused([
      'kill',
      'mute',
      'reset',
      'slow disk',
      'transfer',
      'unheard candidate',
      'leader in a minority',
    ]),
    reaches: ['log overwritten', 'former leader told of a later term'],
  },
  'diverging-logs': {
    weight: 1,
    ...focused(['isolate', 'mute', 'kill', 'transfer', 'stuck disk'], {
      members: 3,
      thinkMs: 100,
      electionMs: 500,
      tuning: { deferralMs: 5 },
    }),
    reaches: ['log overwritten'],
  },
  'lost-frames': {
    weight: 2,
    ...focused(['kill', 'isolate'], {
      members: 3,
      thinkMs: 100,
      electionMs: 500,
      setsFirstLevel: true,
      diskMeanUs: 3000,
      tuning: { deferralMs: 5 },
      weather: {
        ...{ meanUs: 100, lossShare: 0.2, ghostShare: 0, damageShare: 0 },
        ...{ tailShare: 0, tailUs: 0, bytesPerMs: 0 },
      },
    }),
    reaches: ['append leaves a gap', 'run with numbers missing before it'],
  },
  snapshots: {
    weight: 1,
    ...focused(['deaf', 'resets in a row', 'power loss at a disk call'], {
      members: 3,
      scriptClients: 2,
      tuning: { logEntriesMax: 3, logEntriesTrailing: 0 },
    }),
    reaches: ['snapshot installed'],
  },
  'bridge-only': {
    weight: 2,
    ...focused(['reset'], {
      members: 3,
      clientsPerNode: 0,
      bridgedClients: 2,
      hasVariedBridges: true,
      thinkMs: 100,
    }),
    reaches: ['bridged turn kept for its claimant', 'bridge unbind: done'],
  },
  minority: {
    weight: 1,
    ...focused(['leader in a minority'], { members: 5, thinkMs: 200 }),
    reaches: each('read at ', 'a deposed leader', 'the follower of a deposed leader'),
  },
  membership: {
    weight: 1,
    ...focused(['exchange', 'replace', 'churn', 'demote'], { members: 3 }),
    reaches: ['joint configuration in force'],
  },
  'power-loss': {
    weight: 1,
    ...focused(['power loss at a disk call', 'power loss in recovery', 'sync error'], {
      members: 3,
      segmentBytes: 4096,
      thinkMs: 200,
    }),
    reaches: ['torn record cut'],
  },
  'bit-rot': {
    weight: 1,
    ...focused(['bit rot', 'last copies'], { members: 3 }),
    reaches: ['log is damaged', 'log repaired', 'install finished at start'],
  },
  'lagging-member': {
    weight: 1,
    ...focused(['pause', 'deaf', 'mute'], {
      members: 3,
      clientsPerNode: 0,
      adapterClients: 1,
      repeatingClients: 3,
      thinkMs: 100,
    }),
    reaches: ['snapshot installed', 'lock confirmed to a repeating client'],
  },
  scheduler: {
    weight: 2,
    ...focused([], { checksSharing: true, faultsMs: 0 }),
    reaches: ['scheduler checked'],
  },
  bridge: {
    weight: 2,
    ...cluster({ ...LEAN, consulClients: 0 }, withBridge),
    reaches: [
      ...each('bridged lock taken: ', 'etcd Mutex', 'Curator', 'kazoo', 'SET NX', 'hash script'),
      ...each('bridged turn ', 'taken', 'taken by its claimant', 'kept for its claimant', 'unused'),
      ...[
        'bridged lock taken: LOCK ACQUIRE BLOCK',
        'bridge unbind: done',
        'bridged change refused',
      ],
    ],
  },
  'varied-bridge': {
    weight: 2,
    ...cluster({ ...LEAN, hasVariedBridges: true }, withBridge),
    reaches: [
      ...each('queue jumper refused: ', 'etcd', 'ZooKeeper'),
      ...['bridge unbind: busy', 'bridge unbind: done', 'bridged turn opened'],
    ],
  },
  consul: {
    weight: 2,
    ...cluster(LEAN, withConsul),
    reaches: [
      ...each('consul lock taken: ', 'job/.lock', 'leader', 'bridged:consul/.lock', 'by Redis'),
      ...each('consul ', 'write done', 'write refused', 'query answered', 'query at rest'),
    ],
  },
  tenants: {
    weight: 2,
    ...cluster({ hasTenants: true, hasUpgrade: false, hasCareless: false, restores: 0 }),
    reaches: [
      ...each('tenant ', 'add: done', 'prefixes: done', 'rotation: done'),
      ...each("tenant's command: ", 'done', 'denied', 'no-space'),
      ...each('database tenant: ', 'add', 'write', 'remove'),
    ],
  },
  careless: {
    weight: 2,
    ...cluster({ hasUpgrade: false, hasCareless: true, restores: 0 }),
    reaches: ['flow waits for room in the log', 'silent holder lost its lock'],
  },
  upgrade: {
    weight: 2,
    ...cluster({ hasUpgrade: true, restores: 0 }),
    reaches: ['members rolled back', 'finalize refused', 'upgrade finalized'],
  },
  'quiet-upgrade': {
    weight: 2,
    ...cluster({ ...LEAN, ...FEW_CLIENTS, hasUpgrade: true }, withMajority),
    reaches: ['members rolled back'],
  },
  restores: {
    weight: 2,
    ...cluster({ hasCareless: false }, withRestores),
    reaches: [
      ...each('restored from ', 'the first cluster', 'a restored cluster'),
      ...['recovered from a survivor', 'ZooKeeper session continued in a new cluster'],
      ...['ZooKeeper session', 'etcd lease', 'etcd watch', 'Consul session'].map(
        (kind) => `${kind} ended in a new cluster`,
      ),
    ],
  },
  'lost-term': {
    weight: 2,
    ...cluster(
      { compactsAutomatically: false, hasDatabaseTenant: false },
      withMajority,
      'lost term',
    ),
    reaches: ['term taken from a copy', 'term learned from all members'],
  },
  'quiet-lost-term': {
    weight: 1,
    ...cluster({ ...LEAN, ...FEW_CLIENTS, losesTerms: true }, withMajority, 'lost term'),
    reaches: ['term taken from a copy'],
  },
  'quiet-restores': {
    weight: 1,
    ...focused(['kill'], { members: 3, faultsMs: 4000, restores: 3 }),
    reaches: ['recovered from a survivor'],
  },
  'lost-truncation': {
    weight: 5,
    ...cluster({ compactsAutomatically: false }, withMajority, 'lost truncation'),
    reaches: ['lost truncation'],
  },
  backup: { weight: 2, ...backup(false), reaches: ['claims of safety'] },
  'lasting-damage': { weight: 3, ...backup(true), reaches: ['archive sealed', 'archive cutting'] },
  'older-damage': {
    weight: 1,
    ...backup(false, {
      members: 1,
      kinds: ['lost', 'rotted'],
      schedule: { snapshotIntervalMs: 15_000, retentionMs: 150_000 },
    }),
    reaches: ['archive lost', 'archive rotted'],
  },
  'hung-uploader': {
    weight: 1,
    ...backup(false, { members: 3, kinds: ['hung'] }),
    reaches: ['archive hung'],
  },
  'give-up': {
    weight: 14,
    ...callers(givingUp),
    reaches: ['requests given up', 'writes with a close'],
  },
  patient: {
    weight: 4,
    ...callers((stream) => ({ ...DEFAULT_TIMEOUTS, logEntriesMax: 100_000, ...patient(stream) })),
    reaches: ['pause', ...each('patient rounds: ', ...WAYS)],
  },
  exit: {
    weight: 1,
    ...callers(() => ({ ...DEFAULT_TIMEOUTS, programs: ['exiter'], kinds: ['pause'] })),
    reaches: ['exits in a pause: pop', 'exits in a pause: release'],
  },
  'strict-pop': {
    weight: 2,
    ...callers(() => ({
      ...DEFAULT_TIMEOUTS,
      isStrict: true,
      programs: ['popAndClose'],
      kinds: ['cut and reset'],
    })),
    reaches: ['pops given up in a cut', 'command of a departed caller withdrawn'],
  },
  'shared-status': {
    weight: 1,
    ...callers(() => ({
      ...DEFAULT_TIMEOUTS,
      logEntriesMax: 100_000,
      programs: ['finishAndExit'],
      habits: ['floods'],
      kinds: ['pause'],
    })),
    reaches: each('status increased by ', 'nobody', 'the job', 'the other'),
  },
  unrivalled: {
    weight: 3,
    ...callers((stream) => ({
      ...DEFAULT_TIMEOUTS,
      logEntriesMax: 100_000,
      programs: ['unrivalled'],
      kinds: [
        stream.pick([
          'freeze',
          'freeze the others',
          'cut',
          'cut and reset',
          'mute',
          'failover',
        ] as const),
      ],
    })),
    reaches: ['unrivalled effects', 'incarnation expired'],
  },
  'unrivalled-sentinel': {
    weight: 1,
    ...callers(() => ({
      ...DEFAULT_TIMEOUTS,
      addresses: { 'redis-sentinel': '127.0.0.1:26379' },
      logEntriesMax: 100_000,
      programs: ['unrivalled'],
      kinds: ['freeze the others'],
    })),
    reaches: ['unrivalled commands cut off'],
  },
  'frozen-member': {
    weight: 1,
    ...callers((stream) => ({
      programs: [stream.pick([...QUEUED_LOCKS, ...PROTOCOLS.map((name) => `${name}-writer`)])],
      kinds: ['freeze'],
    })),
    reaches: ['requests dated back to a freeze', 'overtaken command undone'],
  },
  'unseen-close': {
    weight: 1,
    ...callers((stream) => ({
      isStrict: true,
      programs: [stream.pick(['enterAndLeave', 'pipeline', 'writeBehindRead', 'appendAndClose'])],
      kinds: [stream.pick(['freeze', 'cut and reset'] as const)],
    })),
    reaches: ['command of a departed caller withdrawn', 'overtaken command undone'],
  },
  'lasting-cut': {
    weight: 1,
    ...callers((stream) => ({
      ...{ electionMs: 500, requestTimeoutMs: 2000 },
      programs: [stream.pick(['counter', 'sessionLock', 'jobs'])],
      kinds: [stream.pick(['cut', 'deaf'] as const)],
    })),
    reaches: ['requests given up'],
  },
  spread: {
    weight: 3,
    ...callers((stream) => ({
      programs: stream.shuffled([...QUEUED_LOCKS, 'consul']).slice(0, 3),
      habits: ['spreads'],
      kinds: drawKinds(stream),
    })),
    reaches: ['requests given up', ...each('holds by way: ', ...WAYS)],
  },
  backlog: {
    weight: 3,
    ...callers((stream) => ({
      ...DEFAULT_TIMEOUTS,
      programs: [stream.pick([...QUEUED_LOCKS, 'redis-writer', 'etcd-writer'])],
      habits: stream.chance(0.3) ? ['floods', 'spreads'] : ['floods'],
    })),
    reaches: ['backlogs', 'overtaken command undone'],
  },
  'bulk-load': {
    weight: 1,
    ...callers(() => ({ ...DEFAULT_TIMEOUTS, programs: ['loadAndClose'], habits: ['floods'] })),
    reaches: ['half-closed loads', 'loads with an exit'],
  },
  silent: {
    weight: 2,
    ...callers((stream) => ({
      ...DEFAULT_TIMEOUTS,
      programs: [stream.pick(['setNx', 'lockCommand'])],
      habits: ['silent', 'floods'],
      kinds: stream.pick([[], ['freeze', 'cut', 'mute']] as const),
    })),
    reaches: ['silent timeouts', 'overtaken command undone'],
  },
  'closed-pipeline': {
    weight: 3,
    ...callers((stream) => ({
      ...DEFAULT_TIMEOUTS,
      programs: ['closeAndOvertake'],
      habits: ['floods'],
      kinds: stream.pick([[], ['pause'], ['failover'], ['freeze', 'reset', 'failover']] as const),
    })),
    reaches: [
      ...each('command after a hole ', 'skipped in its entry', 'proposed without its body'),
      ...['pipelines cut', 'pipelines cut in a failover'],
    ],
  },
  'open-pipeline': {
    weight: 4,
    ...callers((stream) => ({
      ...DEFAULT_TIMEOUTS,
      ...(stream.chance(0.4) && { addresses: { 'redis-sentinel': '127.0.0.1:26379' } }),
      isStrict: stream.chance(0.15),
      programs: ['prefix'],
      kinds: stream.chance(0.7)
        ? [stream.pick(['freeze', 'freeze the others', 'cut', 'mute'] as const)]
        : drawKinds(stream),
    })),
    reaches: [
      'whole pipelines',
      'pipelines without their end',
      'connection ends after a lost command',
    ],
  },
  'killed-pipeline': { weight: 2, ...killedPipeline(false), reaches: ['pipelines killed'] },
  'strict-pipeline': { weight: 2, ...killedPipeline(true), reaches: ['pipelines killed'] },
  'repeated-pipeline': {
    weight: 1,
    ...callers((stream) => ({
      ...DEFAULT_TIMEOUTS,
      programs: ['replaceList'],
      kinds: [stream.pick(['cut', 'cut and reset', 'deaf', 'freeze', 'failover'] as const)],
    })),
    reaches: ['pipelines repeated'],
  },
  'near-miss': {
    weight: 1,
    ...callers((stream) => ({
      ...DEFAULT_TIMEOUTS,
      programs: [stream.pick(QUEUED_LOCKS)],
      habits: ['just misses', 'spreads'],
      kinds: [stream.pick(['mute', 'mute', 'cut', 'freeze', 'storm'] as const)],
    })),
    reaches: ['requests given up', 'late run waits for news of a close'],
  },
  'long-absence': {
    weight: 1,
    ...callers((stream) => ({
      ...DEFAULT_TIMEOUTS,
      programs: ['longAbsence'],
      kinds: [stream.pick(['mute', 'cut', 'cut and reset'] as const)],
    })),
    reaches: ['locks kept through an absence', 'command outlives its incarnation'],
  },
  'short-freeze': {
    weight: 2,
    ...callers(() => ({ ...DEFAULT_TIMEOUTS, programs: ['shortFreeze'] })),
    reaches: ['locks taken during a short freeze', 'overtaken command undone'],
  },
  failover: {
    weight: 2,
    ...callers((stream) => ({
      ...DEFAULT_TIMEOUTS,
      programs: [`${stream.pick(PROTOCOLS)}-waiters`],
      kinds: ['failover'],
    })),
    reaches: ['patient writes', 'failover'],
  },
  'cut-off': {
    weight: 2,
    ...callers((_, world) => ({
      addresses: { 'redis-sentinel': '127.0.0.1:26379' },
      isStrict: world.stream('strict').chance(0.5),
      programs: [
        'writeBehindRead',
        'appendAndClose',
        'waitAndIdle',
        'writeAfterExpiry',
        'createInSequence',
      ],
      kinds: ['cut and reset'],
    })),
    reaches: ['clients of a lasting cut'],
  },
  jam: {
    weight: 2,
    ...callers((stream) => ({
      ...DEFAULT_TIMEOUTS,
      programs: drawPrograms(stream, true).slice(0, stream.pick([1, 1, 4])),
      kinds: ['jam'],
    })),
    reaches: ['jam', 'requests given up'],
  },
  stranded: {
    weight: 1,
    ...callers((_, { seed }) => ({
      ...DEFAULT_TIMEOUTS,
      members: seed % 2 === 0 ? 3 : 5,
      logEntriesMax: 50,
      programs: ['stranded'],
    })),
    reaches: ['waits skipped'],
  },
  comeback: {
    weight: 1,
    ...callers(() => ({ ...DEFAULT_TIMEOUTS, members: 5, programs: ['comeback'] })),
    reaches: ['patient writes', 'health checks'],
  },
  finalize: {
    weight: 1,
    ...callers(() => ({ heldLevel: FEATURE_LEVEL_FLOOR, programs: ['finalizer'] })),
    reaches: ['finalize refused'],
  },
  jobs: { weight: 6, ...instances('jobs'), reaches: ['attempts of jobs'] },
  'quiet-jobs': {
    weight: 3,
    ...story('jobs', 1, 30_000),
    reaches: ['attempts of 0.11.0', 'order taken back', 'operator: cancel'],
  },
  'job-clocks': {
    weight: 2,
    ...instances('jobs', ['wall jump', 'kill', 'isolate', 'transfer']),
    reaches: ['attempts beside a wrong clock'],
  },
  groups: { weight: 4, ...instances('groups'), reaches: ['partitions taken'] },
  'crash-loop': { weight: 1, ...story('crash-loop'), reaches: ['restart loses its share'] },
  'hung-instance': { weight: 1, ...story('hung-instance'), reaches: ['instance is silent'] },
  'failing-instance': { weight: 1, ...story('failing-instance'), reaches: ['instance is sick'] },
  'failing-partition': {
    weight: 1,
    ...story('failing-partition'),
    reaches: ['failing partition stays'],
  },
  'small-groups': { weight: 1, ...story('small-groups', 3), reaches: ['partitions taken'] },
  replacement: { weight: 1, ...story('replacement'), reaches: ['partitions taken'] },
  'named-restart': { weight: 1, ...story('named-restart'), reaches: ['named instance returns'] },
} satisfies Record<string, Scenario>;

export type ScenarioName = keyof typeof TABLE;
export const SCENARIOS: Readonly<Record<ScenarioName, Scenario>> = TABLE;
export const SCENARIO_NAMES = Object.keys(TABLE) as ScenarioName[];

/** Seeds go round this wheel. A scenario has as many slots as its weight, evenly spread. */
export const WHEEL: readonly ScenarioName[] = SCENARIO_NAMES.flatMap((name, row) => {
  const { weight } = TABLE[name];
  const offset = row / SCENARIO_NAMES.length;
  return Array.from({ length: weight }, (_, slot) => ({ name, angle: (slot + offset) / weight }));
})
  .sort((a, b) => a.angle - b.angle)
  .map(({ name }) => name);

export const scenarioOf = (seed: number): ScenarioName => WHEEL[seed % WHEEL.length]!;
