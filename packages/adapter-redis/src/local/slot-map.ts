import { type MemberId, NO_MEMBER } from '@lockstep/model';
import {
  guessServingMember,
  type ModeContext,
  type PublishedMember,
  publishedMembers,
  servingMembers,
} from './modes.ts';

export interface Shard {
  /** It is shown as owning all slots. */
  readonly master: PublishedMember;
  readonly replicas: readonly PublishedMember[];
  /** False if this member cannot confirm the map. */
  readonly isCurrent: boolean;
}

/**
 * The one shard that the Cluster port reports. Its master is the leader.
 *
 * Without a leader it reports the last map, as Redis does: given an empty one, node-redis forgets
 * every node for good. There is one exception. A member that has lost its quorum never names
 * itself, because its clients would stay while the other members serve.
 */
export class SlotMap {
  #lastLeader: MemberId = NO_MEMBER;

  /** Call it when the leader may have changed. */
  changed({ replica }: ModeContext): void {
    const { leader } = replica.status();
    if (leader !== NO_MEMBER) this.#lastLeader = leader;
  }

  /** Undefined if no voter has published a Cluster port. */
  shard(server: ModeContext): Shard | undefined {
    this.changed(server);
    const status = server.replica.status();
    const serving = servingMembers(server, 'redis-cluster', status);
    const leader = serving.find(({ member }) => member === status.leader);
    const members = leader ? serving : publishedMembers(server, 'redis-cluster');
    const master = leader ?? this.#lastMaster(server, members) ?? serving[0] ?? members[0];
    if (master === undefined) return undefined;
    const replicas = members.filter(({ member }) => member !== master.member);
    return { master, replicas, isCurrent: leader !== undefined };
  }

  #lastMaster(server: ModeContext, members: PublishedMember[]): PublishedMember | undefined {
    const last = members.find(({ member }) => member === this.#lastLeader);
    const isOther = last !== undefined && last.member !== server.replica.member;
    return isOther || !server.quorum.isLost ? last : guessServingMember(server, 'redis-cluster');
  }
}
