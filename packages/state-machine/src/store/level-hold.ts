import { LockstepError } from '@lockstep/model';
import type { StateReader } from '../contract.ts';

type Levels = Pick<StateReader, 'featureLevel' | 'members'>;

export interface LevelHold {
  /** The cluster does not rise above this level by itself. Never below the cluster's level. */
  readonly level: number;
  /** Names of the members that support a higher level, but were started with a lower limit. */
  readonly members: readonly string[];
}

/** Undefined if no member holds the level, as after a finalized upgrade. */
export function levelHold(state: Levels): LevelHold | undefined {
  const holders = state.members().flatMap(({ name, featureLevel, heldLevel = featureLevel }) => {
    const level = Math.max(heldLevel, state.featureLevel);
    return level < featureLevel ? { name, level } : [];
  });
  if (holders.length === 0) return undefined;
  const level = Math.min(...holders.map((holder) => holder.level));
  return { level, members: holders.map(({ name }) => name) };
}

/** The refusal of something that needs the level `wanted`, with the step that leads there. */
export function levelError(state: Levels, wanted: number): LockstepError {
  const held = levelHold(state)?.level ?? wanted;
  return held < wanted
    ? new LockstepError('FEATURE_LEVEL_HELD', wanted, held)
    : new LockstepError('FEATURE_LEVEL', wanted, state.featureLevel);
}
