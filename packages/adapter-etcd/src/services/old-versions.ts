// A range at an old revision selects its rows in memory. The values that have changed since are
// then read from disk.
import type { Replica } from '@lockstep/replica';
import type { EtcdServer } from '../local/server.ts';
import type { TxnResult } from '../procedures/txn.ts';
import type { EtcdRecord } from '../state/keyspace.ts';
import { arrange, isUnread, needsRecords, type Row, type Selection } from '../state/selection.ts';
import { type Call, type RpcError, rpcError } from '../wire/call.ts';
import { etcdErrorOf } from '../wire/errors.ts';

type Failed = (error: RpcError) => void;

/** Gives each of these unread rows its record. */
export function readVersions(
  replica: Replica,
  unread: readonly Row[],
  done: (error?: RpcError) => void,
): void {
  const versions = unread.map((row) => row.superseded!);
  replica.readHistory(versions, (error, records) => {
    if (error !== undefined) return done(rpcError(etcdErrorOf(error)));
    for (const [at, row] of unread.entries()) row.record = records[at] as EtcdRecord;
    return done();
  });
}

/** Calls `next` when all rows have their records: at once if they already do. */
export function withRecords(
  server: EtcdServer,
  call: Call,
  rows: readonly Row[],
  failed: Failed,
  next: () => void,
): void {
  const unread = rows.filter(isUnread);
  if (unread.length === 0) next();
  else {
    readVersions(server.replica, unread, (error) =>
      error === undefined ? server.step(call, failed, next) : failed(error),
    );
  }
}

const lacksRecords = ({ operation, rows }: Selection): boolean =>
  operation.revision !== 0 && rows.some(isUnread);

/** The selections inside a transaction's results that have unread rows. */
export function incomplete(result: TxnResult, found: Selection[] = []): Selection[] {
  for (const one of result.results) {
    if (one.kind === 'txn') incomplete(one, found);
    else if (one.kind === 'range' && lacksRecords(one.selection)) found.push(one.selection);
  }
  return found;
}

/** Calls `next` when the selections are ready to be encoded: at once if they already are. */
export function withHistory(
  server: EtcdServer,
  call: Call,
  selections: readonly Selection[],
  failed: Failed,
  next: () => void,
): void {
  if (!selections.some(lacksRecords)) {
    next();
    return;
  }
  const lacking = selections.filter(lacksRecords);
  const rows = lacking.flatMap((selection) => selection.rows);
  withRecords(server, call, rows, failed, () => {
    for (const selection of lacking) if (needsRecords(selection.operation)) arrange(selection);
    next();
  });
}
