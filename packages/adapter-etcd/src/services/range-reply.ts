// Some clients send every read as a transaction. One that only reads a range is selected in steps,
// as a `Range` is, so that listing many keys does not block the member. Only the reply differs.
import type { Sliced } from '@lockstep/model';
import type {
  RangeRequest,
  RangeResponse,
  ResponseHeader,
  TxnRequest,
  TxnResponse,
} from '../gen/rpc.ts';
import type { TxnResult } from '../procedures/txn.ts';
import type { Selection } from '../state/selection.ts';
import { longRange, longTxn } from './long-reply.ts';
import { rangeResponse, txnResponse } from './replies.ts';

/** Makes a selection's reply at once, or in steps. */
export interface RangeReply<T> {
  small(header: ResponseHeader, selection: Selection): T;
  long(header: ResponseHeader, selection: Selection): Sliced<T>;
}

export const RANGE_REPLY: RangeReply<RangeResponse> = { small: rangeResponse, long: longRange };

const asTxn = (selection: Selection): TxnResult => ({
  kind: 'txn',
  succeeded: true,
  results: [{ kind: 'range', selection }],
});

export const TXN_REPLY: RangeReply<TxnResponse> = {
  small: (header, selection) => txnResponse(header, asTxn(selection)),
  long: (header, selection) => longTxn(header, asTxn(selection)),
};

/** Undefined if the transaction does anything but read one range of keys. */
export function loneRangeOf({ compare, success, failure }: TxnRequest): RangeRequest | undefined {
  if (compare.length > 0 || failure.length > 0 || success.length !== 1) return undefined;
  const range = success[0]!.requestRange;
  return range?.rangeEnd.length ? range : undefined;
}
