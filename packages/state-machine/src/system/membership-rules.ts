import type { MemberId } from '@lockstep/model';
import type { MemberRecord } from '../contract.ts';
import type { UpdateMember } from './membership.ts';

/** Each learner costs the leader a copy of the whole log. The limit is also etcd's default. */
export const LEARNERS_MAX = 1;
/** Observers that may be added. Each costs the leader as much as a learner does. */
export const OBSERVERS_MAX = 64;

/** Why a membership change is refused. A refused change has no effect. */
export type MembershipRefusal =
  | 'unknown-member'
  | 'no-learner'
  | 'address-taken'
  | 'id-taken'
  | 'too-many-learners'
  | 'too-few-started';

/** Whether the member has sent a hello at least once. */
export const hasStarted = (record: MemberRecord): boolean => record.incarnation > 0;

const votersOf = (records: readonly MemberRecord[]): MemberRecord[] =>
  records.filter((record) => !record.learner);

function enoughStarted(voters: readonly MemberRecord[]): boolean {
  const started = voters.filter(hasStarted).length;
  return started >= Math.floor(voters.length / 2) + 1;
}

/**
 * etcd's strict reconfiguration check: the started voters must still be a majority after a voter is
 * added. A cluster of one may always add its second member, once the first has started.
 */
export function addRefusal(
  records: readonly MemberRecord[],
  added: Pick<MemberRecord, 'etcdId' | 'peerAddress' | 'learner' | 'zookeeperServer'>,
): MembershipRefusal | undefined {
  if (records.some(({ etcdId }) => etcdId === added.etcdId)) return 'id-taken';
  if (isTaken(records, added.peerAddress, 0)) return 'address-taken';
  const voters = votersOf(records);
  if (added.learner) {
    const isObserver = added.zookeeperServer !== undefined;
    const alike = records.filter(
      ({ learner, observer = false }) => learner && observer === isObserver,
    );
    const limit = isObserver ? OBSERVERS_MAX : LEARNERS_MAX;
    return alike.length >= limit ? 'too-many-learners' : undefined;
  }
  const started = voters.filter(hasStarted).length;
  if (voters.length === 1 && started === 1) return undefined;
  return started >= Math.floor((voters.length + 1) / 2) + 1 ? undefined : 'too-few-started';
}

/** A majority of the voters after the promotion must have started. */
export function promoteRefusal(
  records: readonly MemberRecord[],
  member: MemberId,
): MembershipRefusal | undefined {
  const promoted = records.find(({ id }) => id === member);
  if (promoted === undefined) return 'unknown-member';
  if (!promoted.learner) return 'no-learner';
  return enoughStarted([...votersOf(records), promoted]) ? undefined : 'too-few-started';
}

/** A majority of the remaining voters must have started, so the last voter is never removed. */
export function removeRefusal(
  records: readonly MemberRecord[],
  member: MemberId,
): MembershipRefusal | undefined {
  const removed = records.find(({ id }) => id === member);
  if (removed === undefined) return 'unknown-member';
  if (removed.learner) return undefined;
  const staying = votersOf(records).filter(({ id }) => id !== member);
  return enoughStarted(staying) ? undefined : 'too-few-started';
}

/** Checks a change of address, a promotion or a demotion. */
export function updateRefusal(
  records: readonly MemberRecord[],
  { member, peerAddress, learner }: UpdateMember,
): MembershipRefusal | undefined {
  if (!records.some(({ id }) => id === member)) return 'unknown-member';
  if (peerAddress !== undefined && isTaken(records, peerAddress, member)) return 'address-taken';
  if (learner === undefined) return undefined;
  return learner ? removeRefusal(records, member) : promoteRefusal(records, member);
}

function isTaken(records: readonly MemberRecord[], address: string, by: MemberId): boolean {
  return records.some(({ id, peerAddress }) => peerAddress === address && id !== by);
}
