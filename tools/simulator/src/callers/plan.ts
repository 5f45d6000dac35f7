// What a seed draws before a run of callers.

import { AIMED_KINDS, type AimedKind } from '../plan-terms.ts';
import type { Stream } from '../seed.ts';
import { drawSettings, type Settings } from '../settings.ts';
import { PROTOCOLS } from '../workload/plain-connection.ts';
import type { World } from '../world.ts';
import { RECIPES } from './recipes.ts';

/** A scenario's programs and faults, and the settings that it does not leave to the seed. */
type Choices = NonNullable<Settings['callers']> &
  Partial<Pick<Settings, 'members' | 'electionMs' | 'requestTimeoutMs' | 'addresses'>> & {
    readonly logEntriesMax?: number;
  };

export type DrawCallers = (stream: Stream, world: World) => Choices;

/** Between the faults, a request takes far less than any caller's time limit. */
export function drawCallers(world: World, draw: DrawCallers): Settings {
  const stream = world.stream('callers');
  const { weather, clockRates, electionMs, diskMeanUs, logCacheBytes } = drawSettings(world);
  const perfect = { tailShare: 0, lossShare: 0, ghostShare: 0, bytesPerMs: 0 };
  const drawn = {
    members: stream.pick([3, 3, 3, 5]),
    requestTimeoutMs: stream.pick([2000, 7000, 7000]),
    weather: { ...weather, ...perfect, meanUs: stream.pick([100, 500, 2000]) },
    logEntriesMax: stream.pick([50, 100_000, 100_000]),
  };
  const chosen = { ...drawn, ...draw(stream, world) };
  const { programs, kinds, habits, heldLevel, isStrict, logEntriesMax, ...settings } = chosen;
  return {
    ...{ clockRates, electionMs, diskMeanUs, logCacheBytes },
    ...{ clientsPerNode: 0, adapterClients: 0, scriptClients: 0, pipeline: 1, thinkMs: 0 },
    ...{ faultsMs: 25_000, heartbeatMs: 100, segmentBytes: 131_072, timerGranularityMs: 0 },
    ...settings,
    tuning: { deferralMs: 5, logEntriesMax, logEntriesTrailing: 5 },
    damage: 'within',
    setsFirstLevel: true,
    callers: { programs, kinds, habits, heldLevel, isStrict },
  };
}

export const drawKinds = (stream: Stream): AimedKind[] =>
  stream.shuffled(AIMED_KINDS).slice(0, stream.pick([1, 3, 11]));

/** The programs whose callers give up, in a random order. */
export const drawPrograms = (stream: Stream, hasValues: boolean): string[] =>
  stream.shuffled([
    ...Object.keys(RECIPES),
    ...(hasValues ? PROTOCOLS : []).map((protocol) => `${protocol}-writer`),
    ...['counter', 'pipeline', 'jobs'],
  ]);

export function givingUp(stream: Stream): Choices {
  const isCrowded = stream.chance(0.1);
  const kinds = drawKinds(stream);
  const habits = stream.chance(0.2) ? (['spreads'] as const) : [];
  const isStrict = stream.chance(0.25);
  // A slow network, or a second fault, can keep a caller's departure from the leader.
  const hasValues = isStrict || (kinds.length === 1 && kinds[0] !== 'storm');
  const closer = `${stream.pick(PROTOCOLS)}-closer`;
  const others = drawPrograms(stream, hasValues).slice(0, isCrowded ? 6 : stream.between(1, 4));
  const programs = [closer, ...others];
  return { programs, kinds, isStrict, habits };
}

export function patient(stream: Stream): Choices {
  if (stream.chance(0.6)) return { programs: ['patient', 'exiter'], kinds: ['pause'] };
  return { programs: ['patient'], kinds: drawKinds(stream) };
}
