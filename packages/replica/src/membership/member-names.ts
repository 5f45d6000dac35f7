// How logs and the audit name members and their changes.
import type { MemberId } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import type { MembershipChange, MembershipResult } from './membership-change.ts';

type Members = Pick<StateReader, 'members' | 'removedMembers'>;

/** A member that has not started has no name yet, and goes by its peer address. */
export function memberName(state: Members, member: MemberId): string {
  const isIt = ({ id }: { readonly id: MemberId }): boolean => id === member;
  const record = state.members().find(isIt) ?? state.removedMembers().find(isIt);
  return record?.name || record?.peerAddress || `member ${member}`;
}

interface MembershipAct {
  readonly action: string;
  readonly subject: string;
  readonly outcome: 'unknown' | undefined;
}

/**
 * Call it before the change, while the member still has its record. The returned function takes
 * the result, and calls `record` unless the change certainly had no effect.
 */
export function auditMembership(
  state: Members,
  change: MembershipChange,
  record: (act: MembershipAct) => void,
): (result: MembershipResult) => void {
  const action = `${change.kind} ${change.kind === 'add' && change.learner ? 'learner' : 'member'}`;
  const name = change.kind === 'add' ? change.peerAddress : memberName(state, change.member);
  const subject = change.kind === 'update' ? `${name}=${change.peerAddress}` : name;
  return (result) => {
    if (result.kind === 'changed') record({ action, subject, outcome: undefined });
    else if (result.kind === 'failed' && result.error.outcome === 'unknown') {
      record({ action, subject, outcome: 'unknown' });
    }
  };
}
