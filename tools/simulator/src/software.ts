import { FEATURE_LEVEL } from '@lockstep/state-machine';

/** The release that a process runs, and its `--max-feature-level`. */
export interface Software {
  readonly featureLevel: number;
  readonly heldLevel?: number;
}

export const CURRENT: Software = { featureLevel: FEATURE_LEVEL };

export const holding = (heldLevel: number): Software => ({ ...CURRENT, heldLevel });

/** An older release is this code, announcing a lower level and stopping at a higher one. */
export const isOlder = ({ featureLevel }: Software): boolean => featureLevel < FEATURE_LEVEL;
