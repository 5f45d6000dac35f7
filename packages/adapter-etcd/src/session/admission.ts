import type { EtcdServer } from '../local/server.ts';
import { type RpcError, rpcError } from '../wire/call.ts';
import type { Route } from '../wire/route.ts';

/**
 * What every request is asked before its handler runs: has this member replayed its log, may a
 * learner answer, must there be a leader. Undefined when it may pass.
 */
export function refusal(
  server: EtcdServer,
  route: Route,
  wantsLeader: boolean,
  request: unknown,
): RpcError | undefined {
  if (!server.replica.serving && !route.always) {
    // clientv3 ends its watches for good at "no leader"; at any other word it goes elsewhere.
    return rpcError(route.kind === 'bidi' ? 'SERVER_STOPPED' : 'NO_LEADER');
  }
  if (server.isLearner && !route.onLearner(request)) return rpcError('NOT_SUPPORTED_FOR_LEARNER');
  if (wantsLeader && server.isLeaderless) return rpcError('NO_LEADER');
  return undefined;
}
