import { type Clock, LockstepError, type MemberId, type Random } from '@lockstep/model';
import {
  addRefusal,
  encodeAddMember,
  encodeRemoveMember,
  encodeUpdateMember,
  type MembershipOutcome,
  type MembershipRefusal,
  promoteRefusal,
  removeRefusal,
  updateRefusal,
} from '@lockstep/state-machine';
import type { Replica, ReplicaStatus } from '../contract.ts';
import { isMember, isVoter } from './next-configuration.ts';

/** A random member id for etcd clients. Never 0, which they read as "none". */
export function newEtcdId(random: Random): bigint {
  return (BigInt(random.u32()) << 32n) | BigInt(random.u32() || 1);
}

const PEER_ADDRESS = /^(?:\[[0-9a-fA-F:.]{2,45}\]|[A-Za-z0-9._-]{1,253}):(\d{1,5})$/;

/** Accepts `host:port` and `[v6]:port`, the forms that members can connect to. */
export function isPeerAddress(text: string): boolean {
  const port = Number(PEER_ADDRESS.exec(text)?.[1] ?? 0);
  return port >= 1 && port <= 65_535 && URL.canParse(`ws://${text}`);
}

/** What an operator may change of the members. `zookeeperServer` makes a learner an observer. */
export type MembershipChange =
  | {
      readonly kind: 'add';
      readonly etcdId: bigint;
      readonly peerAddress: string;
      readonly learner: boolean;
      readonly name?: string;
      readonly zookeeperServer?: string;
    }
  | { readonly kind: 'promote'; readonly member: MemberId; readonly zookeeperServer?: string }
  | { readonly kind: 'demote'; readonly member: MemberId; readonly zookeeperServer?: string }
  | { readonly kind: 'describe'; readonly member: MemberId; readonly zookeeperServer?: string }
  | { readonly kind: 'remove'; readonly member: MemberId }
  | { readonly kind: 'update'; readonly member: MemberId; readonly peerAddress: string };

/** `not-in-sync`: the learner lags too far. `unhealthy`: too few voters are connected. */
export type ChangeRefusal = MembershipRefusal | 'not-in-sync' | 'unhealthy';

export type MembershipResult =
  | { readonly kind: 'changed'; readonly member: MemberId }
  | { readonly kind: 'refused'; readonly reason: ChangeRefusal }
  | { readonly kind: 'failed'; readonly error: LockstepError };

/** After this time the change continues, but its outcome is reported as unknown. */
const SETTLE_MS_MAX = 10_000;

/**
 * Changes the membership through the log, and calls `done` once when the change has taken effect. A
 * removed member may then be switched off, and an added one started. Refuses a change that is
 * unsafe now. Fails with UNKNOWN_OUTCOME if a committed change has no effect within ten seconds.
 */
export function changeMembership(
  replica: Replica,
  clock: Clock,
  change: MembershipChange,
  done: (result: MembershipResult) => void,
): void {
  const failed = (error: LockstepError): void => done({ kind: 'failed', error });
  replica.readIndex({
    reached: () => {
      const reason = refusalOf(replica, change);
      if (reason !== undefined) {
        done({ kind: 'refused', reason });
        return;
      }
      replica.submit(encode(change), {
        applied: (outcome) => {
          if (outcome.kind === 'void') {
            failed(new LockstepError('NO_LEADER'));
            return;
          }
          const result = outcome.result as MembershipOutcome;
          if (result.kind === 'refused') done(result);
          else settle(replica, clock, change, result.member, done);
        },
        failed,
      });
    },
    failed,
  });
}

function encode(change: MembershipChange): Uint8Array {
  switch (change.kind) {
    case 'add':
      return encodeAddMember({ name: '', ...change });
    case 'promote':
      return encodeUpdateMember({ ...change, learner: false });
    case 'demote':
      return encodeUpdateMember({ ...change, learner: true });
    case 'remove':
      return encodeRemoveMember(change.member);
    case 'describe':
    case 'update':
      return encodeUpdateMember(change);
  }
}

/** Rules on member records are checked again at apply. Connectivity is checked only here. */
function refusalOf(replica: Replica, change: MembershipChange): ChangeRefusal | undefined {
  const records = replica.state.members();
  const status = replica.status();
  // Only current voters matter: future voters do not affect the majority yet.
  const { voters } = status.configuration;
  const linked = (id: MemberId): boolean =>
    id === status.member || status.peers.some((peer) => peer.id === id && peer.connected);
  switch (change.kind) {
    case 'add': {
      const refusal = addRefusal(records, change);
      // A learner does not affect the majority, so it may be added to replace a dead member.
      if (refusal !== undefined || change.learner) return refusal;
      return voters.every(linked) ? undefined : 'unhealthy';
    }
    case 'promote': {
      const refusal = promoteRefusal(records, change.member);
      if (refusal === 'unknown-member' || refusal === 'no-learner') return refusal;
      const peer = status.peers.find(({ id }) => id === change.member);
      return peer?.caughtUp === true ? refusal : 'not-in-sync';
    }
    case 'demote':
    case 'remove': {
      const { member } = change;
      const refusal = removeRefusal(records, member);
      // A disconnected member is in no majority, so removing it loses nothing.
      if (refusal !== undefined || !linked(member)) return refusal;
      const staying = voters.filter((id) => id !== member);
      const live = staying.filter(linked).length;
      return staying.length === 0 || live > Math.floor(staying.length / 2)
        ? undefined
        : 'unhealthy';
    }
    case 'describe':
    case 'update':
      return updateRefusal(records, change);
  }
}

/** Waits until the applied configuration reflects the change. */
function settle(
  replica: Replica,
  clock: Clock,
  change: MembershipChange,
  member: MemberId,
  done: (result: MembershipResult) => void,
): void {
  const isSettled = (): boolean => hasTakenEffect(replica.status(), change.kind, member);
  if (isSettled()) {
    done({ kind: 'changed', member });
    return;
  }
  const end = (result: MembershipResult): void => {
    timer.cancel();
    unsubscribe();
    done(result);
  };
  const unsubscribe = replica.subscribe({
    transaction: () => {},
    skipped: () => {},
    changed: () => {
      if (isSettled()) end({ kind: 'changed', member });
    },
  });
  const timer = clock.setTimer(SETTLE_MS_MAX, () =>
    end({ kind: 'failed', error: new LockstepError('UNKNOWN_OUTCOME') }),
  );
}

function hasTakenEffect(
  { configuration, member: self }: ReplicaStatus,
  kind: MembershipChange['kind'],
  member: MemberId,
): boolean {
  switch (kind) {
    case 'add':
      return isMember(configuration, member);
    case 'promote':
      return configuration.votersOutgoing.length === 0 && configuration.voters.includes(member);
    case 'remove':
      // A leaving member may never see the last step, which does not need its vote.
      return member === self ? !isVoter(configuration, member) : !isMember(configuration, member);
    case 'demote':
      return !isVoter(configuration, member);
    case 'describe':
    case 'update':
      return true;
  }
}
