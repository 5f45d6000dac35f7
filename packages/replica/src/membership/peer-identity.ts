import {
  FEATURE_LEVEL_FLOOR,
  LockstepError,
  type MemberId,
  NO_MEMBER,
  probe,
} from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import type { Handshake } from '@lockstep/transport';
import type { Replica } from '../contract.ts';

/**
 * The reason to refuse a peer of this cluster, if any, for the mesh's `verify`: it was removed, it
 * is bound to another data directory, or its directory is a removed member's.
 *
 * `isPeer`: the configuration has it, so its vote may be needed although its record is gone. An
 * unknown member is accepted if it may have been added after this state and no other leader is
 * followed (`isLed`): it may be the leader, or need this member's vote.
 */
export function peerRefusal(
  state: Pick<StateReader, 'members' | 'removedMembers' | 'lastMember'>,
  theirs: Pick<Handshake, 'member' | 'dataDirectory'>,
  isPeer: boolean,
  isLed: boolean,
): string | undefined {
  const { member, dataDirectory } = theirs;
  const removed = state.removedMembers();
  const tombstone = removed.find(({ id }) => id === member);
  if (tombstone !== undefined) {
    // Its vote may still be needed, but only from its own disk, not from an empty replacement.
    const known = tombstone.dataDirectory === '' || tombstone.dataDirectory === dataDirectory;
    if (isPeer && known) return undefined;
    probe('removed member refused');
    return `member ${member} was removed from the cluster: add it again with an empty directory`;
  }
  const record = state.members().find(({ id }) => id === member);
  if (!isPeer && (isLed || (record === undefined && member <= state.lastMember))) {
    probe('unknown member refused');
    return `member ${member} is not known here`;
  }
  const bound = record?.dataDirectory ?? '';
  if (bound !== '' && bound !== dataDirectory) {
    probe('other data directory refused');
    return `member ${member} is bound to another data directory: check the members' volumes`;
  }
  const former = removed.find((each) => each.dataDirectory === dataDirectory);
  if (former === undefined || dataDirectory === '') return undefined;
  return `the data directory belongs to the removed member ${former.id}: use an empty one`;
}

/** The error with which `member` stops, if a line of the mesh's log refuses it for good. */
export function finalRefusalIn(line: string, member: MemberId): LockstepError | undefined {
  if (!line.includes(`: member ${member} is bound to another data directory`)) return undefined;
  return new LockstepError('MEMBER_HAS_OTHER_DIRECTORY');
}

/** True if this member follows a leader other than `member`, with a live quorum. */
export function isLedByAnother(
  replica: Pick<Replica, 'inContact' | 'status'>,
  member: MemberId,
): boolean {
  const { leader } = replica.status();
  return replica.inContact && leader !== NO_MEMBER && leader !== member;
}

const STOP_ALL =
  'or stop all members and start them with the new release (docs/operations/upgrade.md)';

/**
 * The reason to refuse a peer that does not support the feature level, or that keeps the cluster
 * below the floor, for the mesh's `verify`. Both members log it.
 */
export function levelRefusal(
  featureLevel: number,
  { member, levels }: Pick<Handshake, 'member' | 'levels'>,
  name = `member ${member}`,
): string | undefined {
  const { oldest, newest, held = newest } = levels;
  const clusterLevel = `the cluster is at ${featureLevel}`;
  if (newest < featureLevel) {
    probe('older software refused');
    return `${name} supports feature level ${newest}, ${clusterLevel}: upgrade it`;
  }
  const needed = `the new release needs ${FEATURE_LEVEL_FLOOR}`;
  if (newest < FEATURE_LEVEL_FLOOR) {
    const stepwise = 'upgrade one release at a time';
    return `${name} supports feature level ${newest}, ${needed}: ${stepwise}, ${STOP_ALL}`;
  }
  if (Math.max(held, featureLevel) < FEATURE_LEVEL_FLOOR) {
    // A peer names its hold until it restarts, and an empty member cannot see that it is over.
    const finish = `finalize the last upgrade and restart ${name} without --max-feature-level`;
    return `${name} holds feature level ${held}, ${needed}: ${finish}, ${STOP_ALL}`;
  }
  if (oldest <= Math.max(featureLevel, FEATURE_LEVEL_FLOOR)) return undefined;
  return `${name} needs feature level ${oldest}, ${clusterLevel}: upgrade the others first`;
}
