import type { EtcdServer } from '../local/server.ts';
import { holdStream } from '../services/held-stream.ts';
import {
  CANCELLED,
  type Call,
  type RpcError,
  rpcError,
  type ServerStreamHandler,
  type StreamHandler,
  type UnaryHandler,
} from '../wire/call.ts';
import type { Route } from '../wire/route.ts';

/**
 * Checks that this member may serve a request: it has replayed its log, a learner may answer, and
 * there is a leader if the client requires one. Returns undefined if so.
 * A starting member refuses nothing here: `onceStarted` checks its calls.
 */
export function refusal(
  server: EtcdServer,
  route: Route,
  wantsLeader: boolean,
  request: unknown,
): RpcError | undefined {
  if (server.settings.startGate?.isOpen === false) return undefined;
  return check(server, route, wantsLeader, request);
}

function check(
  server: EtcdServer,
  route: Route,
  wantsLeader: boolean,
  request: unknown,
): RpcError | undefined {
  if (!server.replica.serving && !route.always) {
    // clientv3 ends its watches on "no leader". On other errors it tries another member.
    return rpcError(route.kind === 'bidi' ? 'SERVER_STOPPED' : 'NO_LEADER');
  }
  if (server.isLearner && !route.onLearner(request)) return rpcError('NOT_SUPPORTED_FOR_LEARNER');
  // A stream waits for the first leader, until `LeaderMonitor` ends it.
  if (route.kind === 'bidi' && !server.hadLeader) return undefined;
  if (wantsLeader && server.isLeaderless) return rpcError('NO_LEADER');
  return undefined;
}

/**
 * Holds the calls that a starting member would refuse, and checks them again when its gate opens.
 * Clients do not repeat a write, and etcd would have let their connection wait.
 */
export function onceStarted(server: EtcdServer, route: Route): Route {
  const gate = server.settings.startGate;
  if (gate === undefined) return route;
  const checked = (call: Call, request: unknown): RpcError | undefined =>
    check(server, route, call.metadata('hasleader') === 'true', request);
  const mustWait = (call: Call, request?: unknown): boolean =>
    !gate.isOpen && checked(call, request) !== undefined;
  const hold = (
    call: Call,
    request: unknown,
    start: () => void,
    refuse: (error: RpcError) => void,
  ): void => {
    const cancel = gate.whenOpen(() => {
      const error = checked(call, request);
      if (error === undefined) start();
      else refuse(error);
    });
    call.onCancelled(() => {
      if (gate.isOpen) return;
      cancel();
      refuse(CANCELLED);
    });
  };
  if (route.kind === 'unary') {
    const later: UnaryHandler<unknown, unknown> = (request, call, done) =>
      hold(call, request, () => route.handler(request, call, done), done);
    const handler: UnaryHandler<unknown, unknown> = (request, call, done) =>
      (mustWait(call, request) ? later : route.handler)(request, call, done);
    return { ...route, handler };
  }
  if (route.kind === 'server-stream') {
    const handler: ServerStreamHandler<unknown, unknown> = (request, call) => {
      const failed = (error: RpcError): void => call.end(error);
      if (!mustWait(call, request)) route.handler(request, call);
      else hold(call, request, () => route.handler(request, call), failed);
    };
    return { ...route, handler };
  }
  const handler: StreamHandler<unknown, unknown> = (call) => {
    if (!mustWait(call)) route.handler(call);
    else hold(call, undefined, holdStream(call, route.handler), (error) => call.end(error));
  };
  return { ...route, handler };
}
