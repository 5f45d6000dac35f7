import { encodeSetOption, QUOTA_OPTION } from '@lockstep/state-machine';
import {
  type DefragmentResponse,
  type DowngradeRequest,
  DowngradeRequest_DowngradeAction,
  type DowngradeResponse,
  type MoveLeaderRequest,
  type MoveLeaderResponse,
  type StatusRequest,
  type StatusResponse,
} from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { ALARM_NAMES, raisedAlarms } from '../state/alarms.ts';
import { downgradeTarget } from '../state/options.ts';
import { type Call, type Done, rpcError } from '../wire/call.ts';
import { ETCD_ERRORS, type EtcdErrorName, etcdErrorOf } from '../wire/errors.ts';
import { storageVersion } from './snapshot.ts';

export class MaintenanceService {
  readonly #server: EtcdServer;

  constructor(server: EtcdServer) {
    this.#server = server;
  }

  /** Reads local state, so it answers without a quorum. */
  status(_request: StatusRequest, _call: Call, done: Done<StatusResponse>): void {
    const server = this.#server;
    const status = server.replica.status();
    const { state } = server.replica;
    const leader = state.members().find((record) => record.id === status.leader);
    const { version } = server.settings;
    const target = state.option(downgradeTarget);
    const alarms = raisedAlarms(state).map(
      ({ memberID, alarm }) => `memberID:${memberID} alarm:${ALARM_NAMES[alarm]} `,
    );
    done(undefined, {
      header: { ...server.header(), raftTerm: status.term },
      version,
      // Clients divide by the size, so it is at least 1.
      dbSize: Math.max(1, status.checkpointBytes, state.liveBytes),
      leader: leader?.etcdId ?? 0n,
      raftIndex: status.commitIndex,
      raftTerm: status.term,
      raftAppliedIndex: status.appliedIndex,
      errors: [...(leader === undefined ? [ETCD_ERRORS.NO_LEADER.message] : []), ...alarms],
      dbSizeInUse: Math.max(1, state.liveBytes),
      isLearner: server.isLearner,
      storageVersion: storageVersion(version),
      dbSizeQuota: state.option(QUOTA_OPTION),
      downgradeInfo: { enabled: target !== '', targetVersion: target },
    });
  }

  /** The checkpoint store compacts itself in the background, so this does nothing. */
  defragment(_request: unknown, _call: Call, done: Done<DefragmentResponse>): void {
    done(undefined, { header: undefined });
  }

  moveLeader(request: MoveLeaderRequest, _call: Call, done: Done<MoveLeaderResponse>): void {
    const { replica } = this.#server;
    if (replica.status().role !== 'leader') {
      done(rpcError('NOT_LEADER'));
      return;
    }
    const target = replica.state.members().find(({ etcdId }) => etcdId === request.targetID);
    if (target === undefined || target.learner) {
      done(rpcError('BAD_LEADER_TRANSFEREE'));
      return;
    }
    if (target.id === replica.member) {
      done(undefined, { header: undefined });
      return;
    }
    replica.transferLeadership(target.id, (error) => {
      if (error !== undefined) done(rpcError('TRANSFER_TIMED_OUT'));
      else done(undefined, { header: undefined });
    });
  }

  /**
   * As in etcd, the target must be one minor release back. A downgrade changes nothing here except
   * what Status reports.
   */
  downgrade(request: DowngradeRequest, _call: Call, done: Done<DowngradeResponse>): void {
    const server = this.#server;
    const { action } = request;
    if (!DOWNGRADE_ACTIONS.includes(action)) {
      done(rpcError('UNKNOWN_METHOD'));
      return;
    }
    const version = minorOf(server.settings.version);
    const answer = (): void => done(undefined, { header: server.header(), version });
    const set = (target: string): void =>
      void server.replica.submit(encodeSetOption(downgradeTarget.name, target), {
        applied: answer,
        failed: (error) => done(rpcError(etcdErrorOf(error))),
      });
    server.readIndex(() => {
      const present = server.replica.state.option(downgradeTarget);
      if (action === CANCEL) {
        if (present === '') answer();
        else set('');
        return;
      }
      const target = minorOf(request.version);
      const refused = downgradeRefusal(target, version, present);
      if (refused !== undefined) done(rpcError(refused));
      else if (action === VALIDATE) answer();
      else set(`${target}.0`);
    }, done);
  }
}

const { VALIDATE, ENABLE, CANCEL } = DowngradeRequest_DowngradeAction;
const DOWNGRADE_ACTIONS: readonly number[] = [VALIDATE, ENABLE, CANCEL];

/** `3.6` for `3.6.14` or `3.6`. Empty if the text is not a version. */
function minorOf(version: string): string {
  return /^(\d+\.\d+)(\.\d+)?$/.exec(version)?.[1] ?? '';
}

function downgradeRefusal(
  target: string,
  version: string,
  present: string,
): EtcdErrorName | undefined {
  if (target === '') return 'DOWNGRADE_VERSION_FORMAT';
  const [major, minor] = version.split('.').map(Number);
  if (target !== `${major}.${minor! - 1}`) return 'INVALID_DOWNGRADE_VERSION';
  return present === '' ? undefined : 'DOWNGRADE_IN_PROCESS';
}
