import type { RequestOp, TxnRequest } from '../gen/rpc.ts';
import type { Access } from '../state/auth/access.ts';
import { KV } from '../wire/api.ts';
import { keyRange } from '../wire/key-range.ts';
import type { Route } from '../wire/route.ts';

interface Keys {
  readonly key: Buffer;
  readonly rangeEnd?: Buffer;
}

/**
 * Writes are refused at apply, which notes nothing for `doctor`. This repeats the check with the
 * member's access of the tenant, which notes the first key that it refuses.
 */
export function noteRefusedWrites(access: Access, { rpc }: Route, request: unknown): void {
  if (access.tenant === undefined) return;
  const refuses = (use: 'read' | 'write', keys: Keys | undefined): boolean => {
    if (keys === undefined) return false;
    const range = keyRange(keys.key.toString('latin1'), keys.rangeEnd?.toString('latin1') ?? '');
    return access[use](range) !== undefined;
  };
  const inOperation = (one: RequestOp): boolean =>
    refuses('read', one.requestRange) ||
    refuses('write', one.requestPut ?? one.requestDeleteRange) ||
    (one.requestTxn !== undefined && inTxn(one.requestTxn));
  const inTxn = ({ compare, success, failure }: TxnRequest): boolean =>
    compare.some((one) => refuses('read', one)) || [...success, ...failure].some(inOperation);
  if (rpc === KV.txn) inTxn(request as TxnRequest);
  else if (rpc === KV.put || rpc === KV.deleteRange) refuses('write', request as Keys);
}
