import type { Credentials } from '@lockstep/listener';
import type { LockstepError } from '@lockstep/model';
import { every } from '@lockstep/model/internal';
import type { MemberReplica } from '@lockstep/replica';
import { nodeClock } from '@lockstep/replica/node';
import type { InitialCluster } from './initial-cluster.ts';
import { askPeers, type DescribedMember } from './introduction.ts';
import { membershipRefusal } from './joining.ts';

/**
 * A member without a leader may have been removed while it was away, or its id may be bound to
 * another data directory. Peers then refuse its connections, and it would wait forever. So it polls
 * them, and calls `ended` if it must stop. `heard` receives each peer's member list.
 */
export function watchMembership(
  replica: MemberReplica,
  initial: InitialCluster,
  dataDirectory: string,
  intervalMs: number,
  credentials: Credentials | undefined,
  ended: (reason: LockstepError) => void,
  heard: (members: readonly DescribedMember[]) => void = () => {},
): { close(done: () => void): void } {
  const { member } = replica;
  const look = async (): Promise<void> => {
    const known = replica.state.members().map(({ id, peerAddress }) => ({ id, peerAddress }));
    const listed = initial.members.map(({ id, dialAddress }) => ({
      id,
      peerAddress: dialAddress,
    }));
    const others = [...listed, ...known].filter(({ id }) => id !== member);
    const addresses = new Set(others.map(({ peerAddress }) => peerAddress).filter(Boolean));
    for (const description of await askPeers([...addresses], credentials)) {
      const { cluster } = description;
      if (BigInt(`0x${cluster}`) !== initial.clusterId) continue;
      heard(description.members);
      const reason = membershipRefusal(description, member, dataDirectory);
      if (reason !== undefined) ended(reason);
      // Peers also refuse an incarnation that is lower than one they have seen.
      const record = description.members.find(({ id }) => id === member);
      replica.checkIncarnation?.(record?.incarnation ?? 0);
    }
  };
  let asking = false;
  const timer = every(nodeClock, intervalMs, () => {
    if (asking || replica.inContact) return;
    asking = true;
    void look().finally(() => {
      asking = false;
    });
  });
  return {
    close(done) {
      timer.cancel();
      done();
    },
  };
}
