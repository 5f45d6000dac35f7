import type { LinkInfo } from '@lockstep/model';
import {
  encodeInitialFeatureLevel,
  FEATURE_LEVEL,
  INITIAL_LEVEL_SINCE,
  type StateMachine,
} from '@lockstep/state-machine';

/**
 * The highest level that all members support, learners included. A member that has not said hello
 * supports none. Undefined if the cluster is at that level already.
 */
export function dueFeatureLevel(
  machine: Pick<StateMachine, 'members' | 'featureLevel'>,
): number | undefined {
  const records = machine.members();
  if (records.length === 0) return undefined;
  const level = Math.min(FEATURE_LEVEL, ...records.map((record) => record.featureLevel));
  return level > machine.featureLevel ? level : undefined;
}

/**
 * The command with which a cluster's first leader sets the level, before any client's command. The
 * connected members have elected it, so a majority can apply the command. There is none while one
 * of them is too old for that: such a cluster waits for `dueFeatureLevel`.
 */
export function initialLevelCommands(
  ownLevel: number | undefined,
  links: Iterable<LinkInfo>,
): Uint8Array[] {
  const level = Math.min(ownLevel ?? 0, ...[...links].map((link) => link.featureLevel ?? 0));
  return level >= INITIAL_LEVEL_SINCE ? [encodeInitialFeatureLevel(level)] : [];
}
