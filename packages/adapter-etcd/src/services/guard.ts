import { ADMINISTRATION_REFUSED, mayAdminister } from '@lockstep/listener';
import { ANONYMOUS } from '@lockstep/model';
import { type AlarmRequest, AlarmRequest_AlarmAction } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import type { Access } from '../state/auth/access.ts';
import * as api from '../wire/api.ts';
import {
  type Call,
  type RpcError,
  rpcError,
  type ServerStreamHandler,
  type StreamHandler,
  type UnaryHandler,
} from '../wire/call.ts';
import { CHECK_OFFER } from '../wire/check-offer.ts';
import { type EtcdErrorName, StatusCode } from '../wire/errors.ts';
import { JOIN } from '../wire/join.ts';
import type { Route } from '../wire/route.ts';
import { holdStream } from './held-stream.ts';
import { noteRefusedWrites } from './refused-writes.ts';

/**
 * What a tenant needs, and any caller while authentication is on. `nothing`: no check, or the
 * handler's own. `keys`: permission for the keys and leases, which the handler or procedure checks.
 * `user`: to be any user or tenant. `root`: to be root, which no tenant is.
 */
type Need = 'nothing' | 'keys' | 'user' | 'root';

const alarmNeed = (request: unknown): Need =>
  (request as AlarmRequest).action === AlarmRequest_AlarmAction.GET ? 'user' : 'root';

type Needs = Need | ((request: unknown) => Need);

/** An RPC that is not listed needs root. */
export const NEEDS: ReadonlyMap<string, Needs> = new Map<string, Needs>([
  // Later entries replace earlier ones.
  ...[api.CLUSTER, api.MAINTENANCE, api.AUTH]
    .flatMap((service): { path: string }[] => Object.values(service))
    .map(({ path }) => [path, 'root'] as const),
  [api.KV.compact.path, 'root'],
  [api.KV.range.path, 'keys'],
  [api.KV.rangeStream.path, 'keys'],
  [api.KV.put.path, 'keys'],
  [api.KV.deleteRange.path, 'keys'],
  [api.KV.txn.path, 'keys'],
  [JOIN.path, 'keys'],
  [CHECK_OFFER.path, 'keys'],
  [api.WATCH.watch.path, 'keys'],
  [api.LEASE.grant.path, 'user'],
  [api.LEASE.revoke.path, 'keys'],
  [api.LEASE.keepAlive.path, 'keys'],
  [api.LEASE.timeToLive.path, 'keys'],
  [api.LEASE.leases.path, 'keys'],
  ...Object.values(api.LOCK).map(({ path }) => [path, 'keys'] as const),
  ...Object.values(api.ELECTION).map(({ path }) => [path, 'keys'] as const),
  [api.CLUSTER.memberList.path, 'user'],
  [api.MAINTENANCE.status.path, 'user'],
  [api.MAINTENANCE.alarm.path, alarmNeed],
  [api.AUTH.authenticate.path, 'nothing'],
  [api.AUTH.status.path, 'nothing'],
  [api.AUTH.userGet.path, 'nothing'],
  [api.AUTH.roleGet.path, 'nothing'],
  ...Object.values(api.HEALTH).map(({ path }) => [path, 'nothing'] as const),
  ...Object.values(api.REFLECTION).map(({ path }) => [path, 'nothing'] as const),
]);

/** RPCs that need root but do not administer the cluster. Kubernetes, for one, compacts. */
const NOT_ADMINISTRATIVE: ReadonlySet<string> = new Set(
  [
    api.KV.compact,
    api.MAINTENANCE.defragment,
    api.MAINTENANCE.hash,
    api.MAINTENANCE.hashKV,
    api.AUTH.userList,
    api.AUTH.roleList,
  ].map(({ path }) => path),
);

const DENIED = rpcError('PERMISSION_DENIED').message;

const NOT_AN_ADMINISTRATOR: RpcError = {
  code: StatusCode.PermissionDenied,
  message: `lockstep: ${ADMINISTRATION_REFUSED}`,
};

/** With etcd's authentication off, any client is root, so `mayAdminister` decides instead. */
function administrationGate(
  { settings }: EtcdServer,
  { rpc }: Route,
): (request: unknown, call: Call) => boolean {
  const needs = NEEDS.get(rpc.path) ?? 'root';
  if (NOT_ADMINISTRATIVE.has(rpc.path)) return () => true;
  return (request, call) =>
    (typeof needs === 'string' ? needs : needs(request)) !== 'root' ||
    mayAdminister(call, settings.isProtected);
}

/** Authorizes the caller before the route's handler runs. */
export function guarded(server: EtcdServer, route: Route): Route {
  const admit = gate(server, route);
  const isAllowed = administrationGate(server, route);
  const { identity } = server;
  const isChecked = (request: unknown, call: Call): boolean =>
    identity.enabled ||
    call.connection?.refusal !== undefined ||
    identity.principalOf(call) !== ANONYMOUS ||
    !isAllowed(request, call);
  if (route.kind === 'unary') {
    const checked: UnaryHandler<unknown, unknown> = (request, call, done) => {
      const noted: typeof done = (error, response) => {
        if (error?.message === DENIED) noteRefusedWrites(identity.accessOf(call), route, request);
        done(error, response);
      };
      admit(request, call, done, () => route.handler(request, call, noted));
    };
    const handler: UnaryHandler<unknown, unknown> = (request, call, done) =>
      (isChecked(request, call) ? checked : route.handler)(request, call, done);
    return { ...route, handler };
  }
  if (route.kind === 'server-stream') {
    const handler: ServerStreamHandler<unknown, unknown> = (request, call) => {
      const refused = (error: RpcError): void => call.end(error);
      if (isChecked(request, call))
        admit(request, call, refused, () => route.handler(request, call));
      else route.handler(request, call);
    };
    return { ...route, handler };
  }
  const handler: StreamHandler<unknown, unknown> = (call) => {
    const refused = (error: RpcError): void => call.end(error);
    if (isChecked(undefined, call))
      admit(undefined, call, refused, holdStream(call, route.handler));
    else route.handler(call);
  };
  return { ...route, handler };
}

type Gate = (
  request: unknown,
  call: Call,
  refused: (error: RpcError) => void,
  admitted: () => void,
) => void;

function gate(server: EtcdServer, route: Route): Gate {
  const { identity } = server;
  const needs = NEEDS.get(route.rpc.path) ?? 'root';
  const isAllowed = administrationGate(server, route);
  const isHealthCheck = Object.values(api.HEALTH).some(({ path }) => path === route.rpc.path);
  return (request, call, refused, admitted) => {
    const closed = call.connection?.refusal;
    if (closed !== undefined && !isHealthCheck) {
      refused({ code: StatusCode.PermissionDenied, message: `lockstep: ${closed}` });
      return;
    }
    const need = typeof needs === 'string' ? needs : needs(request);
    identity.settle(call, () => {
      const caller = identity.principalOf(call);
      const hasRoom = typeof caller !== 'number' || identity.enter(call, caller);
      const error = hasRoom ? refusalOf(need, identity.accessOf(call)) : 'TOO_MANY_REQUESTS';
      if (error !== undefined) refused(rpcError(error));
      // Authentication may have been turned off while the token was checked.
      else if (caller !== ANONYMOUS || isAllowed(request, call)) admitted();
      else refused(NOT_AN_ADMINISTRATOR);
    });
  };
}

function refusalOf(need: Need, access: Access): EtcdErrorName | undefined {
  if (need === 'user') return access.any();
  return need === 'root' ? access.root() : undefined;
}
