// What a seed draws before a run of the continuous backup.
import { BACKUP_KINDS, type BackupKind, LASTING, type Schedule } from '../plan-terms.ts';
import type { Pinned } from '../seed.ts';
import { drawSettings, type Settings } from '../settings.ts';
import type { World } from '../world.ts';

const FAULTS_MS = 120_000;
const HOUR_MS = 3_600_000;

/** A fault draws its target when it strikes, and also its kind if it has none. */
export interface BackupFault extends Pinned {
  readonly id: number;
  readonly atMs: number;
  kind?: BackupKind | (typeof LASTING)[number];
}

/** What a scenario does not leave to the seed. */
export interface FixedBackup {
  readonly members?: number;
  readonly kinds?: readonly BackupKind[];
  readonly schedule?: Partial<Schedule>;
}

export function drawBackup(
  world: World,
  hasLastingFault: boolean,
  fixed: FixedBackup = {},
): { settings: Settings; faults: BackupFault[] } {
  const stream = world.stream('archive');
  const drawn = drawSettings(world);
  const members = fixed.members ?? stream.pick([1, 1, 3]);
  const tuning = { logEntriesMax: stream.pick([15, 100_000]), logEntriesTrailing: 5 };
  const kinds = stream.shuffled(fixed.kinds ?? BACKUP_KINDS).slice(0, stream.pick([1, 2, 4, 8]));
  const lasting = hasLastingFault && world.stream('lasting').pick([...LASTING, 'sealed'] as const);
  const schedule = {
    snapshotIntervalMs: stream.pick([15_000, 50_000, HOUR_MS, HOUR_MS]),
    retentionMs: stream.pick([60_000, 150_000]),
    // A frequent read-back would hide what the listing misses.
    readWithinMs: kinds.includes('rotted') || lasting ? 150_000 : HOUR_MS,
    // A scheduled snapshot would hide that no repair comes.
    ...(lasting === 'sealed' &&
      world.stream('lasting schedule').chance(0.7) && {
        snapshotIntervalMs: HOUR_MS,
        retentionMs: HOUR_MS,
      }),
    ...fixed.schedule,
  };
  const length = stream.between(1, 3 * kinds.length);
  const faults = Array.from(
    { length },
    (_, at): BackupFault => ({ id: at + 1, atMs: stream.below(FAULTS_MS) }),
  );
  const writesUntilMs = stream.pick([0.5, 1, 1.5]) * FAULTS_MS;
  stream.pin(faults.sort((a, b) => a.atMs - b.atMs)[0]!);
  if (lasting) {
    const own = world.stream('lasting fault');
    faults.push({ id: length + 1, atMs: own.below(FAULTS_MS), kind: lasting });
    own.pin(faults.at(-1)!);
  }
  // Raft is tested by the other scenarios. Here it runs slowly, so that minutes are cheap.
  const settings = {
    ...drawn,
    ...{ members, tuning, heartbeatMs: 500, electionMs: 2500, faultsMs: FAULTS_MS },
    ...{ clientsPerNode: 0, adapterClients: 0, bridgedClients: 0, consulClients: 0 },
    ...{ carelessClients: 0, preferredLeaders: '', setsFirstLevel: true },
    weather: { ...drawn.weather, tailShare: 0, lossShare: 0, ghostShare: 0 },
    backup: { schedule, kinds, writesUntilMs },
  };
  return { settings, faults };
}
