import { protocolCaller } from '@lockstep/listener';
import { memberName } from '@lockstep/replica';
import { type AlarmRequest, AlarmRequest_AlarmAction, AlarmType } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { textOf } from '../state/auth/records.ts';
import * as api from '../wire/api.ts';
import type { Call, Output, RpcError } from '../wire/call.ts';
import { ETCD_ERRORS } from '../wire/errors.ts';
import type { Route } from '../wire/route.ts';

/** The fields of administrative requests that name their subject. Passwords are not among them. */
interface Named {
  readonly ID?: bigint;
  readonly targetID?: bigint;
  readonly peerURLs?: readonly string[];
  readonly name?: string;
  readonly user?: string;
  readonly role?: string;
  readonly version?: string;
}

const { AUTH, CLUSTER, MAINTENANCE } = api;

const ACTIONS: ReadonlyMap<string, string> = new Map([
  [CLUSTER.memberAdd.path, 'add member'],
  [CLUSTER.memberRemove.path, 'remove member'],
  [CLUSTER.memberUpdate.path, 'update member'],
  [CLUSTER.memberPromote.path, 'promote member'],
  [MAINTENANCE.moveLeader.path, 'transfer leadership to'],
  [MAINTENANCE.snapshot.path, 'download snapshot'],
  [MAINTENANCE.downgrade.path, 'request etcd downgrade'],
  [MAINTENANCE.alarm.path, 'change etcd alarm'],
  [AUTH.enable.path, 'enable etcd authentication'],
  [AUTH.disable.path, 'disable etcd authentication'],
  [AUTH.userAdd.path, 'add etcd user'],
  [AUTH.userDelete.path, 'delete etcd user'],
  [AUTH.userChangePassword.path, 'change password of etcd user'],
  [AUTH.userGrantRole.path, 'grant etcd role'],
  [AUTH.userRevokeRole.path, 'revoke etcd role'],
  [AUTH.roleAdd.path, 'add etcd role'],
  [AUTH.roleDelete.path, 'delete etcd role'],
  [AUTH.roleGrantPermission.path, 'grant permission to etcd role'],
  [AUTH.roleRevokePermission.path, 'revoke permission of etcd role'],
]);

/** After a timeout the request may still be applied. */
const isUnknown = ({ message }: RpcError): boolean =>
  message.startsWith(ETCD_ERRORS.TIMED_OUT.message);

/** Adds an audit record to an administrative route. Apply it inside `guarded`. */
export function audited(server: EtcdServer, route: Route): Route {
  const { audit } = server.settings;
  const action = ACTIONS.get(route.rpc.path);
  if (audit === undefined || action === undefined || route.kind === 'bidi') return route;
  if (route.kind === 'server-stream') {
    return {
      ...route,
      handler: (request: unknown, call: Output<unknown>) => {
        audit({ action, subject: '', caller: callerOf(server, call) });
        route.handler(request, call);
      },
    };
  }
  const isAlarm = route.rpc.path === MAINTENANCE.alarm.path;
  return {
    ...route,
    handler: (request, call, done) => {
      // Look these up first: the request may remove the member, or the caller's own user.
      const subject = isAlarm
        ? alarmOf(request as AlarmRequest)
        : subjectOf(server, request as Named);
      const caller = callerOf(server, call);
      route.handler(request, call, (error, response) => {
        if (subject !== undefined && (error === undefined || isUnknown(error))) {
          audit({ action, subject, caller, outcome: error && 'unknown' });
        }
        done(error, response);
      });
    },
  };
}

function callerOf({ identity }: EtcdServer, call: Call): string {
  const user = identity.enabled ? identity.userOf(call) : undefined;
  const name = user && identity.nameOf(user.principal);
  return protocolCaller('etcd', name && textOf(name), call.origin);
}

function subjectOf({ replica: { state } }: EtcdServer, request: Named): string {
  const { ID, targetID, peerURLs = [], name, user, role, version } = request;
  const record = state.members().find(({ etcdId }) => etcdId === (ID ?? targetID));
  const member = record && memberName(state, record.id);
  return [member, ...peerURLs, name, user, role, version].filter(Boolean).join(' ');
}

/** Undefined for a request that only lists alarms. */
function alarmOf({ action, alarm }: AlarmRequest): string | undefined {
  if (action === AlarmRequest_AlarmAction.GET) return undefined;
  const name = alarm === AlarmType.CORRUPT ? 'CORRUPT' : 'NOSPACE';
  return `${action === AlarmRequest_AlarmAction.ACTIVATE ? 'activate' : 'disarm'} ${name}`;
}
