import type { Tuning } from '@lockstep/replica';
import { CLOCK_RATE_MAX, CLOCK_RATE_MIN } from './clock.ts';
import type { Weather } from './network.ts';
import type { AimedKind, BackupKind, Habit, Schedule, Story } from './plan-terms.ts';
import type { Stream } from './seed.ts';
import type { World } from './world.ts';

const MIB = 1024 * 1024;

/** Whether disk damage stays within what the cluster can repair. See `Atlas`. */
export type Damage = 'within' | 'beyond';

/** Everything except faults that a seed draws before the run. Replay files store it as JSON. */
export interface Settings {
  readonly members: number;
  /** Virtual time with faults; the liveness phase follows. */
  readonly faultsMs: number;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly requestTimeoutMs: number;
  /** Deferral needs `deferralMs`, `checkpointFlushIntervalsMax` or `renewalsFlushMs`. */
  readonly tuning: Partial<Tuning>;
  readonly segmentBytes: number;
  /** By default a start copies the last segment, because simulated segments are small. */
  readonly copiedBytesMax?: number;
  readonly logCacheBytes: number;
  readonly diskMeanUs: number;
  readonly weather: Weather;
  readonly clockRates: readonly number[];
  /** Timers go off at whole multiples of this; 0: exactly. */
  readonly timerGranularityMs: number;
  readonly damage: Damage;
  /** Faults destroy whole terms and files, and writing a term's copies takes time and can fail. */
  readonly losesTerms?: boolean;
  readonly clientsPerNode: number;
  /** The number of clients of each kind that connect through the adapters. */
  readonly adapterClients: number;
  /** Clients that only run scripts, each with a subscriber at the first member. */
  readonly scriptClients: number;
  /** The most requests that an adapter's client pipelines. */
  readonly pipeline: number;
  /** Mean pause of a client between two requests. */
  readonly thinkMs: number;
  /** The client addresses that every member publishes. Default: none. */
  readonly addresses?: Record<string, string>;
  /** The cluster option of that name. By default no member is preferred. */
  readonly preferredLeaders?: string;
  /** Clients that abandon lock requests and repeat them at another member. Default: none. */
  readonly repeatingClients?: number;
  /** Size of the checkpoint store's log file, see `MemoryCheckpointDisk`. Default: LevelDB's. */
  readonly checkpointLogBytes?: number;
  /**
   * If set, the cluster is a ZooKeeper ensemble with this many observers besides `members`. It
   * starts without peer addresses, and members join as if added by `reconfig`.
   */
  readonly observers?: number;
  /** Clients of each protocol that contend for bridged locks. Default: none. */
  readonly bridgedClients?: number;
  /** Bridged locks have two Redis keys, slow pollers and unknown recipes, and are often removed. */
  readonly hasVariedBridges?: boolean;
  /** Members report that they are idle even while clients watch, which causes more deferral. */
  readonly isAlwaysIdle?: boolean;
  /** Share of all commands that are submitted as deferred. By default the adapters decide. */
  readonly unhurriedShare?: number;
  /** Consul clients of each kind. Default: none. */
  readonly consulClients?: number;
  /** The first entry sets the feature level, and adapters wait until their member has joined. */
  readonly setsFirstLevel?: boolean;
  /** Clients that flood a member. With any, work takes virtual time. Default: none. */
  readonly carelessClients?: number;
  /** Adds a silent holder to the careless clients, and checks the scheduler's promises. */
  readonly checksSharing?: boolean;
  /** The first part of `faultsMs`, in which no fault strikes. Default: 0. */
  readonly calmMs?: number;
  /** An operator divides the names between two tenants, and some clients act for them. */
  readonly hasTenants?: boolean;
  /** With `hasTenants`: a further tenant owns a Redis database. */
  readonly hasDatabaseTenant?: boolean;
  /** An operator upgrades members with the level held, rolls them back, and finalizes. */
  readonly hasUpgrade?: boolean;
  /** Most compactions are of the kind that quiet watchers can pass. */
  readonly compactsAutomatically?: boolean;
  /** How often a backup is restored into a new cluster, after the run. Default: never. */
  readonly restores?: number;
  /** Clients live through the restores, and some clusters are recovered instead. */
  readonly hasLastingClients?: boolean;
  /** If set, these programs run instead of the clients, and the faults are aimed at them. */
  readonly callers?: {
    readonly programs: readonly string[];
    readonly kinds?: readonly AimedKind[] | undefined;
    readonly habits?: readonly Habit[] | undefined;
    readonly heldLevel?: number | undefined;
    /** The option `late-requests` is `strict`. */
    readonly isStrict?: boolean | undefined;
  };
  /** If set, the members run the controller, and instances of jobs or groups act out this story. */
  readonly work?: Story;
  /** If set, the members run the archiver instead of serving clients. */
  readonly backup?: {
    readonly schedule: Schedule;
    readonly kinds: readonly BackupKind[];
    readonly writesUntilMs: number;
  };
}

/** What a scenario does not leave to the seed. */
export type Fixed = Partial<Settings> & {
  readonly defers?: boolean;
  readonly hasCareless?: boolean;
};

export const isCalm = (world: World, { calmMs = 0 }: Settings): boolean => world.nowMs < calmMs;

/** With one small append in flight at a time, a cluster can serve only a few clients. */
export const isNarrow = ({
  inflightBytesMax = MIB,
  inflightAppendsMax,
}: Partial<Tuning>): boolean => inflightBytesMax < MIB || inflightAppendsMax === 1;

/** Ids of the initial observers, which follow those of the initial voters. */
export const observersOf = ({ members, observers = 0 }: Settings): number[] =>
  Array.from({ length: observers }, (_, at) => members + at + 1);

/** Each part has its own stream, so that fixing one does not change the others. */
export function drawSettings(
  world: World,
  { defers = true, hasCareless, ...fixed }: Fixed = {},
): Settings {
  const basics = drawBasics(world);
  const narrow = isNarrow(basics.tuning);
  const drawn = {
    ...basics,
    ...(defers && drawDeferral(world, basics.tuning)),
    preferredLeaders: drawPreferred(world, basics.members),
    bridgedClients: drawClients(world, 'bridged clients', narrow),
    consulClients: drawClients(world, 'consul clients', narrow),
    setsFirstLevel: world.stream('first level').chance(0.75),
    hasTenants: world.stream('tenants').chance(1 / 3),
    restores: world.stream('restores').pick([0, 0, 0, 0, 2, 3]),
    ...{ losesTerms: true, hasLastingClients: true, hasVariedBridges: true },
    ...{ hasDatabaseTenant: true, compactsAutomatically: true },
    ...fixed,
  };
  if (fixed.hasUpgrade ?? world.stream('upgrade').chance(1 / 3)) return withUpgrade(drawn);
  const isCareless = hasCareless ?? world.stream('careless clients').chance(0.25);
  return isCareless ? withSharingChecks(drawn) : drawn;
}

/** Sizes are deliberately small, so that segments roll, logs compact and snapshots are needed. */
function drawBasics(world: World): Settings {
  const stream = world.stream('settings');
  const members = stream.pick([1, 2, 3, 3, 3, 3, 3, 3, 3, 3, 5, 5]);
  const skewed = stream.chance(0.5);
  const rate = () =>
    skewed ? CLOCK_RATE_MIN + stream.fraction() * (CLOCK_RATE_MAX - CLOCK_RATE_MIN) : 1;
  const tuning = drawTuning(stream);
  const narrow = isNarrow(tuning);
  return {
    members,
    faultsMs: stream.between(5_000, 18_000),
    heartbeatMs: 100,
    electionMs: stream.pick([500, 1000]),
    requestTimeoutMs: stream.pick([2000, 4000]),
    tuning,
    segmentBytes: stream.pick([4_096, 16_384, 131_072]),
    logCacheBytes: stream.pick([1_000, 20_000, 16 * 1024 * 1024]),
    diskMeanUs: stream.pick([50, 500, 3_000]),
    weather: {
      meanUs: stream.pick([100, 500, 5_000]),
      tailShare: stream.pick([0, 0.01, 0.1]),
      tailUs: stream.pick([20_000, 200_000]),
      lossShare: stream.pick([0, 0, 0, 0.002, 0.05]),
      ghostShare: stream.pick([0, 0, 0, 0.002, 0.05]),
      bytesPerMs: stream.pick([0, 0, 0, 2_000]),
      damageShare: 0,
    },
    clockRates: Array.from({ length: members }, rate),
    timerGranularityMs: stream.pick([0, 0, 1, 10, 50]),
    damage: stream.chance(0.05) ? 'beyond' : 'within',
    clientsPerNode: stream.between(1, members > 3 ? 2 : 4),
    adapterClients: narrow ? 1 : stream.between(1, 3),
    thinkMs: stream.pick([40, 100, 300]),
    scriptClients: 0,
    repeatingClients: narrow ? 0 : world.stream('repeating clients').pick([0, 3]),
    pipeline: narrow ? 1 : stream.pick([1, 4, 16]),
    checkpointLogBytes: world.stream('image log').pick([0, 1_000, 10_000, 4 * MIB]),
  };
}

function drawDeferral(
  world: World,
  tuning: Settings['tuning'],
): Pick<Settings, 'tuning' | 'isAlwaysIdle' | 'unhurriedShare'> {
  const stream = world.stream('deferral');
  return {
    tuning: {
      ...tuning,
      deferralMs: stream.pick([1, 5, 5, 5, 20]),
      checkpointFlushIntervalsMax: 5,
      flushGrowthBytes: 1,
      renewalsFlushMs: world.stream('renewals flush').pick([1000, 60_000]),
    },
    isAlwaysIdle: stream.chance(0.6),
    unhurriedShare: stream.pick([0, 0, 0.3, 1]),
  };
}

const CALM_MS = 10_000;
/** Further calm, in which a silent holder's session must end. */
const SILENCE_MS = 3000;

function drawClients(world: World, kind: string, narrow: boolean): number {
  const stream = world.stream(kind);
  if (!stream.chance(1 / 3)) return 0;
  return narrow ? 1 : stream.between(1, 3);
}

export const withRestores = (settings: Settings): Settings => ({
  ...settings,
  restores: settings.restores || 3,
  hasLastingClients: true,
});

export function withUpgrade(settings: Settings): Settings {
  return { ...settings, hasUpgrade: true, setsFirstLevel: true };
}

/** Turns the bridged workload on, whatever the seed has drawn. */
export function withBridge(settings: Settings): Settings {
  return { ...settings, bridgedClients: settings.bridgedClients || 2 };
}

export function withConsul(settings: Settings): Settings {
  return { ...settings, consulClients: settings.consulClients || 2 };
}

export const withTenants = (settings: Settings): Settings => ({ ...settings, hasTenants: true });

/**
 * Adds careless clients, and a calm period before the faults. The network, disks and limits are
 * healthy, so that only the careless clients can cost another client its lease in that period.
 */
export function withCareless(settings: Settings): Settings {
  if (settings.carelessClients) return settings;
  const { deferralMs = 0, checkpointFlushIntervalsMax = 1 } = settings.tuning;
  const perfect = { tailShare: 0, lossShare: 0, ghostShare: 0, bytesPerMs: 0 };
  return {
    ...settings,
    carelessClients: 2,
    calmMs: CALM_MS,
    requestTimeoutMs: 7000,
    faultsMs: CALM_MS + Math.ceil(settings.faultsMs / 2),
    tuning: { deferralMs, checkpointFlushIntervalsMax },
    // Real segments have 4 MiB or more. With tiny ones, most commits wait for a new file.
    segmentBytes: 131_072,
    weather: { ...settings.weather, ...perfect, meanUs: Math.min(settings.weather.meanUs, 500) },
    diskMeanUs: Math.min(settings.diskMeanUs, 500),
    preferredLeaders: '',
  };
}

export function withSharingChecks(drawn: Settings): Settings {
  const settings = withCareless(drawn);
  const [calmMs, faultsMs] = [CALM_MS + SILENCE_MS, settings.faultsMs + SILENCE_MS];
  return { ...settings, checksSharing: true, calmMs, faultsMs };
}

function drawPreferred(world: World, members: number): string {
  const stream = world.stream('preferred leaders');
  if (!stream.chance(0.25)) return '';
  const [first, second] = [stream.between(1, members), stream.between(1, members)];
  return first === second ? `n${first}` : `n${first},n${second}`;
}

/** Draws the member's limits. Some are occasionally set to their minimum ("buggify"). */
function drawTuning(stream: Stream): Settings['tuning'] {
  const small = stream.chance(0.7);
  const tiny = <T>(least: T, usual: T): T => (stream.chance(0.15) ? least : usual);
  return {
    logEntriesMax: tiny(3, small ? stream.between(20, 150) : 100_000),
    logEntriesTrailing: small ? stream.pick([0, 1, 5, 20]) : 10_000,
    checkpointFlushMs: stream.pick([20, 100]),
    checkpointSyncMs: stream.pick([100, 300, 1000]),
    checkpointFlushBytes: stream.pick([2_000, 4 * MIB]),
    checkpointBacklogBytesMax: stream.pick([20_000, 64 * MIB]),
    snapshotChunkBytes: stream.pick([300, 2_000, 20_000]),
    snapshotChunksInFlight: stream.pick([1, 4]),
    renewalIntervalMs: stream.pick([0, 50]),
    forwardBytesMax: stream.pick([500, 16 * MIB]),
    hashCheckEntries: stream.pick([5, 50, 100_000]),
    // Constant, because an extra draw would change the run of every seed.
    scrubBytesPerSecond: 1024 * 1024,
    scrubIntervalMs: 2000,
    appendEntriesMax: tiny(1, 1024),
    appendBytesMax: tiny(64, MIB),
    inflightAppendsMax: tiny(1, 256),
    inflightBytesMax: tiny(256, 16 * MIB),
    uncommittedBytesMax: tiny(4_096, 64 * MIB),
    committedBytesMax: tiny(1, 4 * MIB),
  };
}
