import type { Alarm } from '@lockstep/admin/api';
import type { Credentials } from '@lockstep/listener';
import type { LockstepError, MemberId, Revision } from '@lockstep/model';
import { every } from '@lockstep/model';
import { type MemberReplica, memberName, submitted } from '@lockstep/replica';
import { nodeClock } from '@lockstep/replica/node';
import { encodeAdvanceRevision } from '@lockstep/state-machine';
import type { InitialCluster } from './initial-cluster.ts';
import { askPeers, type ClusterDescription, type DescribedMember } from './introduction.ts';
import { membershipRefusal } from './joining.ts';
import { clockFloor } from './revision-floor.ts';
import { startedEmptyAlarm, twoClusters } from './started-empty.ts';

/** A member that has a quorum is in no hurry, and asks only after so many intervals. */
const INTERVALS_IN_CONTACT = 3;

export interface MembershipWatch {
  readonly replica: MemberReplica;
  readonly initial: InitialCluster;
  readonly dataDirectory: string;
  readonly intervalMs: number;
  readonly credentials: Credentials | undefined;
  /** What this member answers when a peer asks. */
  describe(): ClusterDescription;
  /** The member must stop. */
  ended(reason: LockstepError): void;
  /** Receives each peer's member list. */
  heard(members: readonly DescribedMember[]): void;
}

/**
 * Peers refuse the connections of a member that was removed while it was away, or whose id is bound
 * to another data directory, or if they have formed another cluster. The member would wait forever,
 * so it polls them.
 */
export function watchMembership(watch: MembershipWatch): {
  alarms(): Alarm[];
  close(done: () => void): void;
} {
  const { replica, initial } = watch;
  const { member } = replica;
  /** By the peer that runs in the other cluster. It stays while that peer is stopped. */
  const alarms = new Map<MemberId, Alarm>();
  /** The first revision of a later cluster, whose tokens this one must exceed if it goes on. */
  let laterFloor: Revision = 0;

  function judge(peer: MemberId, description: ClusterDescription): void {
    const two = twoClusters(watch.describe(), description);
    if (two !== undefined) {
      const isKeeper = two.later === description;
      alarms.set(peer, startedEmptyAlarm(two, memberName(replica.state, isKeeper ? member : peer)));
      if (isKeeper) laterFloor = Math.max(laterFloor, description.floor ?? 0);
      return;
    }
    if (replica.inContact || BigInt(`0x${description.cluster}`) !== initial.clusterId) return;
    watch.heard(description.members);
    const reason = membershipRefusal(description, member, watch.dataDirectory);
    if (reason !== undefined) watch.ended(reason);
    // Peers also refuse an incarnation that is lower than one they have seen.
    const record = description.members.find(({ id }) => id === member);
    replica.checkIncarnation(record?.incarnation ?? 0);
  }

  const isAbsent = (peer: MemberId): boolean =>
    replica.status().peers.some(({ id, connected }) => id === peer && !connected);

  async function look(): Promise<void> {
    const listed = initial.members.map(({ id, dialAddress }) => [dialAddress, id] as const);
    const known = replica.state.members().map(({ id, peerAddress }) => [peerAddress, id] as const);
    const peers = new Map([...listed, ...known].filter(([at, id]) => at !== '' && id !== member));
    const asked = [...peers].filter(([, id]) => !replica.inContact || isAbsent(id));
    const answers = await Promise.all(asked.map(([at]) => askPeers([at], watch.credentials)));
    for (const [i, [description]] of answers.entries()) {
      if (description !== undefined) judge(asked[i]![1], description);
    }
  }

  let [asking, intervals] = [false, 0];
  const timer = every(nodeClock, watch.intervalMs, () => {
    if (replica.inContact && replica.state.revision < laterFloor) {
      // If it fails, the next interval tries again.
      const floor = Math.max(laterFloor, clockFloor().revision);
      submitted(replica, encodeAdvanceRevision(floor)).catch(() => {});
    }
    if (asking || (replica.inContact && ++intervals % INTERVALS_IN_CONTACT !== 0)) return;
    asking = true;
    void look().finally(() => {
      asking = false;
    });
  });
  return {
    alarms() {
      for (const peer of alarms.keys()) if (!isAbsent(peer)) alarms.delete(peer);
      return [...new Map([...alarms.values()].map((alarm) => [alarm.member, alarm])).values()];
    },
    close(done) {
      timer.cancel();
      done();
    },
  };
}
