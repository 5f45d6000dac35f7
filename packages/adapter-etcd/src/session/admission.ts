import type { Door } from '../local/door.ts';
import { type RpcError, rpcError } from '../wire/call.ts';
import type { Route } from '../wire/route.ts';

/**
 * What every request is asked before its handler runs: has this member replayed its log, may a
 * learner answer, must there be a leader. Undefined when it may pass.
 */
export function refusal(
  door: Door,
  route: Route,
  wantsLeader: boolean,
  request: unknown,
): RpcError | undefined {
  if (!door.replica.serving && !route.always) {
    // clientv3 ends its watches for good at "no leader"; at any other word it goes elsewhere.
    return rpcError(route.kind === 'bidi' ? 'SERVER_STOPPED' : 'NO_LEADER');
  }
  if (door.isLearner && !route.onLearner(request)) return rpcError('NOT_SUPPORTED_FOR_LEARNER');
  if (wantsLeader && door.isLeaderless) return rpcError('NO_LEADER');
  return undefined;
}
