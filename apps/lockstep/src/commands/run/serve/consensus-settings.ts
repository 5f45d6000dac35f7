import { parseDuration } from '../../../settings/option-value.ts';
import type { Settings } from '../../../settings/settings.ts';

export const heldLevelOf = (settings: Settings): number | undefined =>
  Number(settings['max-feature-level']) || undefined;

export const electionMsOf = (settings: Settings): number =>
  parseDuration(settings['election-timeout']) ?? 1000;
