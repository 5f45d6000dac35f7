// An RPC that etcd does not have. docs/internals/locks.md describes its messages.
import { TxnRequest, TxnResponse } from '../gen/rpc.ts';
import { unary } from './rpc.ts';

export const JOIN = unary('/lockstep.Client/Join', TxnRequest, TxnResponse);
