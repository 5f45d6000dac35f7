import type { MemberId } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { MemberRecord } from '@lockstep/state-machine';

/**
 * The next step towards the configuration that the member records describe, if one is possible.
 * - A new member starts as a learner, and votes only once it `isReady` (thesis §4.2.1).
 * - Adding one voter is a simple change. Adding several or removing any uses a joint configuration
 *   (§4.3), which the next step leaves.
 * - A leaving voter first becomes a learner, so it stays while its vote may be needed.
 * - The last voter stays.
 */
export function nextConfiguration(
  configuration: Configuration,
  records: readonly MemberRecord[],
  isReady: (id: MemberId) => boolean,
): Configuration | undefined {
  const { voters, votersOutgoing, learners } = configuration;
  if (votersOutgoing.length > 0) return leaveJoint(configuration);
  if (records.length === 0) return undefined;
  const wanted = new Map(
    records.map(({ id, learner }) => [id, learner ? 'learner' : 'voter'] as const),
  );
  const newcomers = [...wanted.keys()].filter((id) => !isMember(configuration, id));
  if (newcomers.length > 0) {
    return { ...configuration, learners: sorted([...learners, ...newcomers]) };
  }
  const promoted = learners.filter((id) => wanted.get(id) === 'voter' && isReady(id));
  const leaving = voters.filter((id) => wanted.get(id) !== 'voter');
  const staying = sorted([...without(voters, leaving), ...promoted]);
  if (promoted.length + leaving.length > 0 && staying.length > 0) {
    const rest = without(learners, promoted);
    if (promoted.length === 1 && leaving.length === 0) {
      return { ...configuration, voters: staying, learners: rest };
    }
    return {
      voters: staying,
      votersOutgoing: voters,
      learners: rest,
      learnersNext: leaving,
      autoLeave: true,
    };
  }
  const gone = learners.filter((id) => !wanted.has(id));
  return gone.length === 0 ? undefined : { ...configuration, learners: without(learners, gone) };
}

function leaveJoint({ voters, learners, learnersNext }: Configuration): Configuration {
  return {
    voters,
    votersOutgoing: [],
    learners: sorted([...learners, ...learnersNext]),
    learnersNext: [],
    autoLeave: false,
  };
}

export function wantedConfiguration(records: readonly MemberRecord[]): Configuration {
  const ids = (learners: boolean): MemberId[] =>
    records.filter(({ learner }) => learner === learners).map(({ id }) => id);
  const [voters, learners] = [ids(false), ids(true)];
  return { voters, votersOutgoing: [], learners, learnersNext: [], autoLeave: false };
}

export function isMember(configuration: Configuration, id: MemberId): boolean {
  const { voters, votersOutgoing, learners } = configuration;
  return voters.includes(id) || votersOutgoing.includes(id) || learners.includes(id);
}

export const membersOf = ({ voters, votersOutgoing, learners }: Configuration): Set<MemberId> =>
  new Set([...voters, ...votersOutgoing, ...learners]);

/** If so, no other member is sure to have the state. */
export function isOnlyVoter({ voters, votersOutgoing }: Configuration, id: MemberId): boolean {
  return [...voters, ...votersOutgoing].every((voter) => voter === id);
}

export function isVoter({ voters, votersOutgoing }: Configuration, id: MemberId): boolean {
  return voters.includes(id) || votersOutgoing.includes(id);
}

const sorted = (ids: readonly MemberId[]): MemberId[] => [...ids].sort((a, b) => a - b);
const without = (ids: readonly MemberId[], gone: readonly MemberId[]): MemberId[] =>
  ids.filter((id) => !gone.includes(id));
