import type { IncomingMessage } from 'node:http';
import type { Clock, LockstepError, MemberId, Random } from '@lockstep/model';
import {
  auditMembership,
  type ChangeRefusal,
  changeMembership,
  isPeerAddress,
  type MembershipChange,
  newEtcdId,
  type Replica,
} from '@lockstep/replica';
import { hasStarted, type MemberRecord } from '@lockstep/state-machine';
import { type Audit, auditOf, type RecordAct, reasonOf } from './audit.ts';
import { type Answer, readJsonBody } from './json-body.ts';

/** One member as `/members` shows it. */
export interface MemberRow {
  readonly id: MemberId;
  /** The 64-bit etcd member id, in hex as etcdctl prints it. */
  readonly etcdId: string;
  /** '' before it has started, unless it was added with a name. */
  readonly name: string;
  readonly peerAddress: string;
  readonly started: boolean;
  /** `joining`: becomes a voter once it has caught up. */
  readonly role: 'leader' | 'voter' | 'learner' | 'joining';
  /** A learner that may be promoted. */
  readonly caughtUp: boolean;
  readonly addresses: Readonly<Record<string, string>>;
}

/** The response of `GET /members` and of every membership change. */
export interface MemberTable {
  readonly members: readonly MemberRow[];
  /** Whether members need peer certificates. */
  readonly secured: boolean;
  /** The member that was changed. */
  readonly changed?: MemberId;
}

/** Body of `POST /members`. `reason` goes to the audit log. */
export type MemberAction = { readonly reason?: string | undefined } & (
  | {
      readonly action: 'add';
      readonly peerAddress: string;
      readonly learner: boolean;
      /** Lets the member be named in commands before it has started. */
      readonly name?: string;
    }
  | { readonly action: 'promote' | 'remove'; readonly member: MemberId }
  | { readonly action: 'update'; readonly member: MemberId; readonly peerAddress: string }
  /** Without `member`: to the most suitable other voter. `changed` is the new leader. */
  | { readonly action: 'transfer-leader'; readonly member?: MemberId }
);

export interface MemberPorts {
  readonly clock: Clock;
  readonly random: Random;
}

interface Surroundings {
  readonly replica: Replica;
  readonly ports: MemberPorts;
  readonly peersSecured?: boolean;
  readonly audit?: Audit;
}

const REFUSALS: Readonly<Record<ChangeRefusal, string>> = {
  'unknown-member': 'there is no such member',
  'no-learner': 'the member is already a voter',
  'address-taken':
    'another member has this peer address; choose another, or remove that member first',
  'id-taken': 'another member has this id; try again',
  'too-many-learners': 'the cluster already has a learner; promote or remove it first',
  'too-few-started': 'too few voters would be running; start the members added earlier',
  'not-in-sync': 'the learner has not caught up with the leader yet; try again later',
  unhealthy: 'too few voters can be reached; bring them back, or remove them first',
};

/** Lists the members and their roles. The read is linearizable. */
export function showMembers(surroundings: Surroundings, answer: Answer): void {
  surroundings.replica.readIndex({
    reached: () => answer(200, tableOf(surroundings)),
    failed: failed(answer),
  });
}

/** Applies a `MemberAction` and responds once it has taken effect. A refusal is a 409. */
export function changeMembers(
  surroundings: Surroundings,
  request: IncomingMessage,
  answer: Answer,
): void {
  const { replica, ports } = surroundings;
  readJsonBody(request, answer, (body) => {
    const audit = auditOf(request, surroundings.audit);
    const record: RecordAct = (act) => audit({ ...act, reason: reasonOf(body.reason) });
    const done = (changed: MemberId): void => answer(200, { ...tableOf(surroundings), changed });
    if (body.action === 'transfer-leader') {
      transferLeader(replica, body.member, answer, record, done);
      return;
    }
    const change = changeOf(body, ports.random);
    if (change === undefined) {
      answer(400, { error: 'unknown action or missing field' });
      return;
    }
    const name = change.kind === 'add' ? change.name : undefined;
    if (name && replica.state.members().some((member) => member.name === name)) {
      answer(409, { error: `a member is named ${name} already`, hint: 'choose another name' });
      return;
    }
    const recordResult = auditMembership(replica.state, change, record);
    changeMembership(replica, ports.clock, change, (result) => {
      recordResult(result);
      if (result.kind === 'failed') failed(answer)(result.error);
      else if (result.kind === 'refused') answer(409, { error: REFUSALS[result.reason] });
      else done(result.member);
    });
  });
}

function transferLeader(
  replica: Replica,
  target: unknown,
  answer: Answer,
  record: RecordAct,
  done: (leader: MemberId) => void,
): void {
  if (target !== undefined && !Number.isSafeInteger(target)) {
    answer(400, { error: 'member must be the numeric id from GET /members' });
    return;
  }
  const member = target as MemberId | undefined;
  const transfer = (): void => {
    const refusal = transferRefusal(replica, member);
    if (refusal !== undefined) {
      answer(409, { error: refusal });
      return;
    }
    replica.transferLeadership(member, (error) => {
      const heir = error === undefined ? replica.status().leader : member;
      const subject = replica.state.members().find(({ id }) => id === heir)?.name ?? '';
      record({ action: 'transfer leadership to', subject, outcome: error && 'unknown' });
      if (error === undefined) done(replica.status().leader);
      else if (error.code !== 'NO_LEADER') failed(answer)(error);
      else answer(503, TRANSFER_FAILED);
    });
  };
  replica.readIndex({ reached: transfer, failed: failed(answer) });
}

const TRANSFER_FAILED = {
  error: 'no other member took over within two election timeouts',
  hint: 'check with `lockstep status` that the new leader is running and has caught up',
  outcome: 'unknown',
};

function transferRefusal(replica: Replica, target: MemberId | undefined): string | undefined {
  const { configuration, member, peers } = replica.status();
  const { voters } = configuration;
  if (target === undefined) return voters.length > 1 ? undefined : 'there is no other voter';
  if (!replica.state.members().some(({ id }) => id === target)) return REFUSALS['unknown-member'];
  if (!voters.includes(target)) return 'the member is a learner; promote it first';
  const isConnected = target === member || peers.some((one) => one.id === target && one.connected);
  return isConnected ? undefined : 'the member is unreachable; start it, or choose another';
}

function changeOf(
  body: Readonly<Record<string, unknown>>,
  random: Random,
): MembershipChange | undefined {
  const { action: kind, member, peerAddress, learner, name = '' } = body;
  const isMember = Number.isSafeInteger(member);
  const isAddress = typeof peerAddress === 'string' && isPeerAddress(peerAddress);
  const isName = typeof name === 'string' && /^[\w.-]{0,64}$/.test(name);
  if (kind === 'add' && isAddress && typeof learner === 'boolean' && isName) {
    return { kind, etcdId: newEtcdId(random), peerAddress, learner, name };
  }
  if (kind === 'update' && isMember && isAddress) {
    return { kind, member: member as MemberId, peerAddress };
  }
  if ((kind === 'promote' || kind === 'remove') && isMember) {
    return { kind, member: member as MemberId };
  }
  return undefined;
}

function tableOf({ replica, peersSecured = false }: Surroundings): MemberTable {
  const { configuration, leader, peers } = replica.status();
  const roleOf = ({ id, learner }: MemberRecord): MemberRow['role'] => {
    if (id === leader) return 'leader';
    if (learner) return 'learner';
    return configuration.voters.includes(id) ? 'voter' : 'joining';
  };
  return {
    secured: peersSecured,
    members: replica.state.members().map((record) => ({
      id: record.id,
      etcdId: record.etcdId.toString(16),
      name: record.name,
      peerAddress: record.peerAddress,
      started: hasStarted(record),
      role: roleOf(record),
      caughtUp: peers.some(({ id, caughtUp }) => id === record.id && caughtUp),
      addresses: record.addresses,
    })),
  };
}

const failed = (answer: Answer) => (error: LockstepError) =>
  answer(503, { error: error.message, hint: error.hint, outcome: error.outcome });
