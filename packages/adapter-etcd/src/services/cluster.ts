import {
  type ChangeRefusal,
  changeMembership,
  isPeerAddress,
  type MembershipChange,
  newEtcdId,
} from '@lockstep/replica';
import type {
  Member,
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  MemberPromoteRequest,
  MemberPromoteResponse,
  MemberRemoveRequest,
  MemberRemoveResponse,
  MemberUpdateRequest,
  MemberUpdateResponse,
  ResponseHeader,
} from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { type Call, type Done, rpcError } from '../wire/call.ts';
import { type EtcdErrorName, etcdErrorOf, StatusCode } from '../wire/errors.ts';
import { memberMessage } from '../wire/member-message.ts';

const REFUSALS: Readonly<Record<ChangeRefusal, EtcdErrorName>> = {
  'unknown-member': 'MEMBER_NOT_FOUND',
  'no-learner': 'MEMBER_NOT_LEARNER',
  'address-taken': 'PEER_URL_EXISTS',
  'id-taken': 'MEMBER_EXISTS',
  'too-many-learners': 'TOO_MANY_LEARNERS',
  'too-few-started': 'NOT_ENOUGH_STARTED',
  'not-in-sync': 'LEARNER_NOT_READY',
  unhealthy: 'UNHEALTHY',
};

/** Accepts exactly one URL, without a path. Its scheme must be the cluster's peer scheme. */
function peerAddressOf(urls: readonly string[], peerScheme: string): string | undefined {
  const [only = '', ...others] = urls;
  const [scheme, address = ''] = only.split('://');
  if (others.length > 0 || scheme !== peerScheme || !isPeerAddress(address)) return undefined;
  return address;
}

interface MembersResponse {
  readonly header: ResponseHeader | undefined;
  readonly members: Member[];
}

/** The Cluster service. Its headers carry no revision. */
export class ClusterService {
  readonly #server: EtcdServer;

  constructor(server: EtcdServer) {
    this.#server = server;
  }

  memberList(request: MemberListRequest, _call: Call, done: Done<MemberListResponse>): void {
    const answer = (): void => done(undefined, this.#members());
    if (request.linearizable) this.#server.readIndex(answer, done);
    else answer();
  }

  memberAdd(request: MemberAddRequest, call: Call, done: Done<MemberAddResponse>): void {
    const peerAddress = peerAddressOf(request.peerURLs, this.#server.settings.peerScheme);
    if (peerAddress === undefined) {
      done(rpcError('BAD_MEMBER_URLS'));
      return;
    }
    if (!this.#mayPlace(call, peerAddress, done)) return;
    const etcdId = newEtcdId(this.#server.ports.random);
    const add = { kind: 'add', etcdId, peerAddress, learner: request.isLearner } as const;
    this.#change(add, done, (response) => ({
      ...response,
      member: response.members.find(({ ID }) => ID === etcdId),
    }));
  }

  memberRemove(request: MemberRemoveRequest, _call: Call, done: Done<MemberRemoveResponse>): void {
    this.#changeOne(request.ID, (member) => ({ kind: 'remove', member }), done);
  }

  memberPromote(
    request: MemberPromoteRequest,
    _call: Call,
    done: Done<MemberPromoteResponse>,
  ): void {
    this.#changeOne(request.ID, (member) => ({ kind: 'promote', member }), done);
  }

  memberUpdate(request: MemberUpdateRequest, call: Call, done: Done<MemberUpdateResponse>): void {
    const peerAddress = peerAddressOf(request.peerURLs, this.#server.settings.peerScheme);
    if (peerAddress !== undefined && !this.#mayPlace(call, peerAddress, done)) return;
    const change = (member: number): MembershipChange | undefined =>
      peerAddress === undefined ? undefined : { kind: 'update', member, peerAddress };
    this.#changeOne(request.ID, change, done);
  }

  /** Answers the call if not. While authentication is on, only root gets this far. */
  #mayPlace<S>({ connection }: Call, peerAddress: string, done: Done<S>): boolean {
    const refusal = connection?.admitPlacement?.(peerAddress, this.#server.identity.enabled);
    if (refusal === undefined) return true;
    done({ code: StatusCode.PermissionDenied, message: `lockstep: ${refusal}` });
    return false;
  }

  /**
   * Looks up the member after a read index. `changeOf` returns undefined for invalid URLs, but an
   * unknown member is reported first.
   */
  #changeOne(
    etcdId: bigint,
    changeOf: (member: number) => MembershipChange | undefined,
    done: Done<MembersResponse>,
  ): void {
    const find = (): void => {
      const records = this.#server.replica.state.members();
      const record = records.find((each) => each.etcdId === etcdId);
      const change = record && changeOf(record.id);
      if (record === undefined) done(rpcError('MEMBER_NOT_FOUND'));
      else if (change === undefined) done(rpcError('BAD_MEMBER_URLS'));
      else this.#change(change, done, (response) => response);
    };
    this.#server.readIndex(find, done);
  }

  #change<S>(
    change: MembershipChange,
    done: Done<S>,
    answer: (response: MembersResponse) => S,
  ): void {
    const { replica, ports } = this.#server;
    changeMembership(replica, ports.clock, change, (result) => {
      if (result.kind === 'failed') done(rpcError(etcdErrorOf(result.error)));
      else if (result.kind === 'refused') done(rpcError(REFUSALS[result.reason]));
      else done(undefined, answer(this.#members()));
    });
  }

  #members(): MembersResponse {
    const records = [...this.#server.replica.state.members()];
    records.sort((a, b) => (a.etcdId < b.etcdId ? -1 : 1));
    const { peerScheme } = this.#server.settings;
    const members = records.map((record) => memberMessage(record, peerScheme));
    return { header: this.#server.header(0), members };
  }
}
