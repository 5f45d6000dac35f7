// Reads and writes of plain keys, outside any hold.
import { inspect } from 'node:util';
import type { Entry, WriteOptions } from '../api.ts';
import { checkName } from '../arguments.ts';
import type { Signal } from '../async/trigger.ts';
import type { Connection } from '../connection/connection.ts';
import { ConflictError } from '../errors.ts';
import { type KeyRange, modifiedAt, type Operation, TXN, type TxnResponse } from '../etcd.ts';
import { readSnapshot } from '../streams/key-cache.ts';

export type Change = Exclude<Operation, { range: unknown }>;

export const keyOf = (key: unknown): Buffer => Buffer.from(checkName('key', key));

export function bytesOf(value: unknown): Buffer {
  if (typeof value === 'string' || value instanceof Uint8Array) return Buffer.from(value);
  throw new TypeError(`value must be a string or bytes, not ${typeof value}`);
}

export async function readEntries(
  connection: Connection,
  range: KeyRange,
  signal: Signal,
): Promise<Entry[]> {
  const { kvs } = await readSnapshot(connection, range, signal);
  return kvs.map((kv) => ({
    key: kv.key.toString(),
    value: kv.value,
    revision: kv.modRevision,
    lease: kv.lease === 0n ? null : kv.lease.toString(16),
  }));
}

export async function write(
  connection: Connection,
  operation: Change,
  ifRevision: WriteOptions['ifRevision'],
  signal: Signal,
): Promise<TxnResponse> {
  if (ifRevision !== undefined && !(Number.isSafeInteger(ifRevision) && ifRevision >= 0)) {
    throw new RangeError(`ifRevision must be an entry's revision or 0, not ${inspect(ifRevision)}`);
  }
  const { key } = 'put' in operation ? operation.put : operation.delete;
  const compare = ifRevision === undefined ? [] : [modifiedAt(key, ifRevision)];
  // An unanswered write is not repeated, so a probe looks for a member that answers.
  if (!connection.isConnected) await connection.probe(signal);
  const request = { compare, success: [operation] };
  const reply = await connection.call(TXN, request, { signal, once: true });
  if (reply.succeeded) return reply;
  throw new ConflictError(key.toString(), ifRevision!);
}
