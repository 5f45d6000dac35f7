import { FEATURE_LEVEL, FEATURE_LEVEL_FLOOR, type Term } from '@lockstep/model';
import {
  encodeForcedFeatureLevel,
  encodeInitialFeatureLevel,
  encodeRaiseFeatureLevel,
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

/** Whether the state is older data, which a member replays but does not serve. */
export const isBelowFloor = (
  machine: Pick<StateMachine, 'appliedIndex' | 'featureLevel'>,
): boolean => machine.featureLevel < FEATURE_LEVEL_FLOOR && machine.appliedIndex > 0;

/**
 * The command that the leader of `term` proposes to raise the level, if one is due.
 *
 * Older data goes to the floor without waiting for absent members or for holds, because nothing is
 * served until then. That is safe: older members are refused, so a majority can apply it.
 */
export function dueLevelCommand(
  machine: Pick<StateMachine, 'members' | 'featureLevel' | 'appliedIndex' | 'appliedTerm'>,
  term: Term,
  running: readonly LevelSupport[],
): Uint8Array | undefined {
  const level = dueFeatureLevel(machine, running) ?? 0;
  if (level >= FEATURE_LEVEL_FLOOR) return encodeRaiseFeatureLevel(level);
  // Entries of earlier terms may still raise the level.
  if (!isBelowFloor(machine) || machine.appliedTerm < term) return undefined;
  // The previous release cannot read the forced command, and its members may still be there.
  const isForced = machine.members().some((one) => one.featureLevel < FEATURE_LEVEL_FLOOR);
  return (isForced ? encodeForcedFeatureLevel : encodeRaiseFeatureLevel)(FEATURE_LEVEL_FLOOR);
}

/**
 * The command with which a cluster's first leader sets the level, before any client's command.
 * `met` has the leader and the peers that have connected to it. They have elected it, so a majority
 * can apply the command.
 */
export const initialLevelCommand = (met: readonly LevelSupport[]): Uint8Array =>
  encodeInitialFeatureLevel(Math.max(FEATURE_LEVEL_FLOOR, allowedLevel(met, 0)));
