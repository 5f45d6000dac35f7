import { type AlarmRequest, AlarmRequest_AlarmAction } from '../gen/rpc.ts';
import type { Door } from '../local/door.ts';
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
import type { EtcdErrorName } from '../wire/errors.ts';
import type { Route } from '../wire/route.ts';

/**
 * What a caller needs while authentication is on:
 * - `nothing`: everybody may ask, or the handler judges by itself;
 * - `keys`: permission for the keys it touches, which its handler or procedure checks;
 * - `user`: to be any user;
 * - `root`: to be root.
 */
type Need = 'nothing' | 'keys' | 'user' | 'root';

const alarmNeed = (request: unknown): Need =>
  (request as AlarmRequest).action === AlarmRequest_AlarmAction.GET ? 'user' : 'root';

type Needs = Need | ((request: unknown) => Need);

/** Needs of RPCs; one that is not named here needs root. */
const NEEDS: ReadonlyMap<string, Needs> = new Map<string, Needs>([
  [api.KV.range.path, 'keys'],
  [api.KV.rangeStream.path, 'keys'],
  [api.KV.put.path, 'keys'],
  [api.KV.deleteRange.path, 'keys'],
  [api.KV.txn.path, 'keys'],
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

/** The route as callers meet it: its handler runs for who may ask for it. */
export function guarded(door: Door, route: Route): Route {
  const admit = gate(door, route);
  const { identity } = door;
  if (route.kind === 'unary') {
    const handler: UnaryHandler<unknown, unknown> = (request, call, done) => {
      if (!identity.enabled) route.handler(request, call, done);
      else admit(request, call, done, () => route.handler(request, call, done));
    };
    return { ...route, handler };
  }
  if (route.kind === 'server-stream') {
    const handler: ServerStreamHandler<unknown, unknown> = (request, call) => {
      const refused = (error: RpcError): void => call.end(error);
      if (!identity.enabled) route.handler(request, call);
      else admit(request, call, refused, () => route.handler(request, call));
    };
    return { ...route, handler };
  }
  const handler: StreamHandler<unknown, unknown> = (call) => {
    const refused = (error: RpcError): void => call.end(error);
    if (!identity.enabled) route.handler(call);
    else admit(undefined, call, refused, () => route.handler(call));
  };
  return { ...route, handler };
}

type Gate = (
  request: unknown,
  call: Call,
  refused: (error: RpcError) => void,
  admitted: () => void,
) => void;

function gate({ identity }: Door, { rpc }: Route): Gate {
  const needs = NEEDS.get(rpc.path) ?? 'root';
  return (request, call, refused, admitted) => {
    const need = typeof needs === 'string' ? needs : needs(request);
    identity.settle(call, () => {
      const error = refusalOf(need, identity.accessOf(call));
      if (error === undefined) admitted();
      else refused(rpcError(error));
    });
  };
}

function refusalOf(need: Need, access: Access): EtcdErrorName | undefined {
  if (need === 'user') return access.any();
  return need === 'root' ? access.root() : undefined;
}
