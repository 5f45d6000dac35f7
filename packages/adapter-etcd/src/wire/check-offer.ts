// An RPC that etcd does not have. docs/internals/controller.md describes its messages.
import { TxnRequest, TxnResponse } from '../gen/rpc.ts';
import { unary } from './rpc.ts';

export const CHECK_OFFER = unary('/lockstep.Client/CheckOffer', TxnRequest, TxnResponse);
