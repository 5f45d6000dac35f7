import { SINCE } from '@lockstep/model';
import {
  encodeInitialFeatureLevel,
  FEATURE_LEVEL,
  type StateMachine,
} from '@lockstep/state-machine';

/** What a member says about itself: in its options, its handshake or its record. */
export interface LevelSupport {
  readonly featureLevel?: number | undefined;
  readonly heldLevel?: number | undefined;
}

/** The highest level that all of them support and none holds back. */
function allowedLevel(members: readonly LevelSupport[], ifUnknown: number): number {
  const levels = members.map(({ featureLevel = ifUnknown, heldLevel = featureLevel }) =>
    Math.min(featureLevel, heldLevel),
  );
  return Math.min(FEATURE_LEVEL, ...levels);
}

/**
 * The highest level that all members allow, learners included. A member that has not said hello
 * allows none. `running` has the leader and its connected peers, whose records may be from an
 * earlier process. Undefined if the cluster is at that level already.
 */
export function dueFeatureLevel(
  machine: Pick<StateMachine, 'members' | 'featureLevel'>,
  running: readonly LevelSupport[] = [],
): number | undefined {
  const records = machine.members();
  if (records.length === 0) return undefined;
  const level = allowedLevel([...records, ...running], FEATURE_LEVEL);
  return level > machine.featureLevel ? level : undefined;
}

/**
 * The command with which a cluster's first leader sets the level, before any client's command.
 * `met` has the leader and the peers that have connected to it. They have elected it, so a majority
 * can apply the command. There is none if one of them is too old for that, or holds an older level:
 * such a cluster waits for `dueFeatureLevel`.
 */
export function initialLevelCommands(met: readonly LevelSupport[]): Uint8Array[] {
  const level = allowedLevel(met, 0);
  return level >= SINCE.initialLevel ? [encodeInitialFeatureLevel(level)] : [];
}
