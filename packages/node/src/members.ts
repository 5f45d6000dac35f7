// The replicated table of members. Every member applies the same changes, with the same results.
import type { MemberId } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import { MEMBERS_MAX } from './options.ts';

export interface MemberRecord {
  readonly id: MemberId;
  readonly address: string;
  /** The UUID of the first directory with which it ran. With another, it could vote twice. */
  readonly directory?: string;
  /** The record stays, so that no id is used twice. */
  readonly isRemoved?: boolean;
}

export type Members = Map<MemberId, MemberRecord>;

/**
 * A voter is demoted before it is removed. Once the removal is committed, a majority therefore
 * knows of the demotion, and never needs that member's vote or log again.
 */
export type Change =
  | { readonly kind: 'add'; readonly id: MemberId; readonly address: string }
  | { readonly kind: 'bind'; readonly id: MemberId; readonly directory: string }
  | { readonly kind: 'promote' | 'demote' | 'remove'; readonly id: MemberId };

export function configurationOf(
  voters: readonly MemberId[],
  learners: readonly MemberId[] = [],
): Configuration {
  return { voters, votersOutgoing: [], learners, learnersNext: [], autoLeave: false };
}

export function present(members: Members): MemberRecord[] {
  return [...members.values()].filter(({ isRemoved }) => !isRemoved);
}

function additionRefusal(members: Members, id: MemberId, address: string): string | undefined {
  if (members.has(id)) return `id ${id} has been used; choose a new one`;
  const others = present(members);
  const owner = others.find((other) => other.address === address);
  if (owner !== undefined) return `${address} is the address of member ${owner.id}`;
  return others.length < MEMBERS_MAX ? undefined : `a cluster has at most ${MEMBERS_MAX} members`;
}

const KINDS: readonly Change['kind'][] = ['add', 'bind', 'promote', 'demote', 'remove'];

/**
 * Returns the next configuration, the reason for a refusal, or undefined for a change of a newer
 * release. A repeated change is harmless.
 */
export function applyChange(
  members: Members,
  current: Configuration,
  change: Change,
): Configuration | string | undefined {
  if (!KINDS.includes(change.kind)) return undefined;
  const { id } = change;
  const record = members.get(id);
  const voters = current.voters.filter((other) => other !== id);
  const learners = current.learners.filter((other) => other !== id);
  if (change.kind === 'add') {
    if (record?.address === change.address && !record.isRemoved) return current;
    const refusal = additionRefusal(members, id, change.address);
    if (refusal !== undefined) return refusal;
    members.set(id, { id, address: change.address });
    return configurationOf(voters, [...learners, id]);
  }
  if (record === undefined) return `${id} is not a member`;
  if (record.isRemoved) return change.kind === 'promote' ? `member ${id} was removed` : current;
  switch (change.kind) {
    case 'bind':
      members.set(id, { directory: change.directory, ...record });
      return current;
    case 'promote':
      return configurationOf([...voters, id], learners);
    case 'demote':
      if (voters.length === 0) return `member ${id} is the last voter; promote another first`;
      return configurationOf(voters, [...learners, id]);
    case 'remove':
      if (current.voters.includes(id)) return `member ${id} was promoted meanwhile`;
      members.set(id, { ...record, isRemoved: true });
      return configurationOf(voters, learners);
  }
}
