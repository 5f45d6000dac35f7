import { clientOn, countRefusal, type LimitName } from '@lockstep/listener';
import { type RpcError, rpcError } from '../wire/call.ts';

const LIMITS = new Map<RpcError, LimitName>([
  [rpcError('OVER_BUDGET'), 'transaction-steps'],
  [rpcError('REQUEST_TOO_LARGE'), 'request-size'],
  [rpcError('TOO_MANY_OPERATIONS'), 'request-size'],
]);
const OVERSIZED = /^(grpc: received message|Received message that .*) larger than|--max-txn-ops$/;

/** Call with each error that a client gets. */
export function reportLimit(error: RpcError): void {
  const limit = OVERSIZED.test(error.message) ? 'request-size' : LIMITS.get(error);
  if (limit !== undefined) countRefusal(limit, clientOn('etcd'));
}
