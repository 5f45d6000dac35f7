import type { EtcdServer } from '../local/server.ts';
import { type RpcError, rpcError } from '../wire/call.ts';
import type { Route } from '../wire/route.ts';

/**
 * Checks that this member may serve a request: it has replayed its log, a learner may answer, and
 * there is a leader if the client requires one. Returns undefined if so.
 */
export function refusal(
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
