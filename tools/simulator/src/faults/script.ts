import type { Stream } from '../seed.ts';
import type { Settings } from '../settings.ts';
import type { World } from '../world.ts';
import { FAULT_KINDS, type Fault, type FaultKind, weightOf } from './fault.ts';

/** Coverage probes at which a fault is most likely to expose a bug. */
export const TRIGGERS = [
  'became leader',
  'lost leadership',
  'configuration proposed',
  'snapshot stream begun',
  'snapshot receive begun',
  'snapshot installed',
  'checkpoint set aside',
  'incarnation expired',
  'leader link lost',
  'hand-over',
  'proposals held',
  'log space',
  'log segment begun',
  'joint configuration proposed',
] as const;

/** Kinds that may wait for a coverage probe, because their effect depends on exact timing. */
const AT_PROBES: readonly FaultKind[] = [
  'power loss',
  'power loss at a disk call',
  'kill',
  'pause',
  'isolate',
  'mute',
  'deaf',
  'reset',
  'slow disk',
  'orderly stop',
  'transfer',
];

/** Kinds with a random stream of their own, so that they do not shift the rest of a script. */
const STORIES: readonly FaultKind[] = ['older copy', 'leader in a minority'];
const LOSSES: readonly FaultKind[] = ['lost term', 'lost files', 'lost truncation'];
/** A loss that strikes every few seconds. Some lost terms are lost files instead. */
export type Loss = 'lost term' | 'lost truncation';

/**
 * Draws the script before the run. Unless the kinds are given, each kind is omitted with
 * probability one half (swarm testing).
 */
export function drawFaults(
  world: World,
  settings: Settings,
  given: readonly FaultKind[] | undefined,
  loss?: Loss,
): Fault[] {
  const { calmMs = 0, faultsMs } = settings;
  const troubled = { ...settings, faultsMs: faultsMs - calmMs };
  const script = drawScript(world, troubled, given);
  const mayLose = given === undefined && settings.losesTerms && settings.members >= 3;
  const faults = mayLose ? withLosses(world, troubled, script, loss) : script;
  return faults.map((fault) => ({ ...fault, atMs: calmMs + fault.atMs }));
}

function drawScript(
  world: World,
  settings: Settings,
  given: readonly FaultKind[] | undefined,
): Fault[] {
  const stream = world.stream('nemesis');
  const apart = [...STORIES, ...LOSSES];
  const drawn = FAULT_KINDS.filter((kind) => !apart.includes(kind) && stream.chance(0.5));
  const kinds = given ?? drawn;
  const weighted = kinds.flatMap((kind) => Array<FaultKind>(weightOf(kind)).fill(kind));
  const probeShare = stream.pick([0, 0, 0.2, 0.5]);
  const leaderShare = stream.pick([0, 0.3, 0.6]);
  const meanMs = stream.pick([300, 1000, 3000]);
  const faults: Fault[] = [];
  let atMs = 500;
  while (weighted.length > 0) {
    atMs += stream.exponential(meanMs);
    if (atMs >= settings.faultsMs) break;
    const node = stream.between(1, settings.members);
    const step = 1 + stream.below(Math.max(1, settings.members - 1));
    const other = 1 + ((node - 1 + step) % settings.members);
    const kind = stream.pick(weighted);
    const forMs = Math.round(durationMs(stream, kind));
    const amount = stream.fraction();
    const aim = stream.chance(leaderShare) ? 'leader' : 'member';
    const isAtProbe = stream.chance(probeShare) && AT_PROBES.includes(kind);
    const trigger = isAtProbe ? { mark: stream.pick(TRIGGERS) } : {};
    const id = faults.length + 1;
    faults.push({ id, atMs: Math.round(atMs), kind, aim, node, other, forMs, amount, ...trigger });
  }
  if (kinds.includes('unheard candidate')) faults.push(lastOf(settings, faults.length + 1));
  if (given === undefined) faults.push(...drawStories(world, settings, faults.length + 1));
  return faults;
}

/**
 * In a quarter of the seeds, a member loses a term or files every few seconds. That takes a working
 * majority, so most other faults are left out.
 */
function withLosses(world: World, { faultsMs }: Settings, faults: Fault[], loss?: Loss): Fault[] {
  const stream = world.stream('losses');
  const losesTruncations = loss === 'lost truncation';
  if (!(losesTruncations || stream.chance(loss ? 1 : 0.25))) return faults;
  const kept = stream.shuffled(faults).slice(0, stream.pick([0, 2, 8]));
  for (let atMs = 1200, id = faults.length + 1; atMs < faultsMs; id++) {
    const other = stream.chance(0.8) ? 'lost term' : 'lost files';
    const kind = losesTruncations ? 'lost truncation' : other;
    const who = { aim: 'member', node: 1, other: 1 } as const;
    kept.push({
      id,
      atMs,
      kind,
      ...who,
      forMs: durationMs(stream, kind),
      amount: stream.fraction(),
    });
    atMs += stream.between(3000, 5000);
  }
  return kept.sort((a, b) => a.atMs - b.atMs);
}

/** Up to three of each. Few clusters have a minority of two, so every seed tries that. */
function drawStories(world: World, { faultsMs, members }: Settings, firstId: number): Fault[] {
  const stream = world.stream('scenarios');
  const kinds = STORIES.filter((kind) => kind === 'leader in a minority' || stream.chance(0.5));
  return kinds
    .flatMap((kind) => Array<FaultKind>(stream.between(1, 3)).fill(kind))
    .map((kind, at) => ({
      id: firstId + at,
      atMs: stream.between(1500, Math.max(1500, faultsMs - 2000)),
      kind,
      aim: stream.chance(0.3) ? 'leader' : 'member',
      node: stream.between(1, members),
      other: 1,
      forMs: durationMs(stream, kind),
      amount: stream.fraction(),
    }));
}

/**
 * Any later election frees a member that is stuck in a higher term. So the last fault strands one,
 * and the healed cluster must take it back.
 */
function lastOf({ faultsMs }: Settings, id: number): Fault {
  const who = { kind: 'unheard candidate', aim: 'leader', node: 1, other: 1 } as const;
  return { id, atMs: faultsMs - 1200, ...who, forMs: 600, amount: 0 };
}

function durationMs(stream: Stream, kind: FaultKind): number {
  switch (kind) {
    case 'pause':
    case 'suspend':
      return stream.pick([20, 200, 1500, 6000, 20_000]) * (0.5 + stream.fraction());
    case 'power loss':
    case 'power loss at a disk call':
    case 'power loss in recovery':
    case 'kill':
    case 'power loss everywhere':
    case 'sync error':
    case 'write error':
    case 'read error':
    case 'orderly stop':
    case 'bit rot':
      return stream.pick([5, 300, 2500]) * (0.5 + stream.fraction());
    case 'exchange':
    case 'lost term':
    case 'older copy':
    case 'leader in a minority':
      return stream.between(500, 2500);
    default:
      return stream.between(100, 5000);
  }
}
