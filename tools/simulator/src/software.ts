import { FEATURE_LEVEL } from '@lockstep/state-machine';

/** The release that a process runs, and its `--max-feature-level`. */
export interface Software {
  readonly featureLevel: number;
  readonly heldLevel?: number;
}

export const OLD_LEVEL = FEATURE_LEVEL - 1;

export const CURRENT: Software = { featureLevel: FEATURE_LEVEL };
export const HOLDING: Software = { featureLevel: FEATURE_LEVEL, heldLevel: OLD_LEVEL };
/** This code, announcing the previous level and stopping at a higher one. */
export const OLDER: Software = { featureLevel: OLD_LEVEL };
