import { type ByteString, EMPTY_BYTES, NO_LEASE } from '@lockstep/model';
import type { AnyKeyspace, LiveRecord, StateReader, Transaction } from '../contract.ts';

/**
 * Keeps a lock closed after its holder was lost, since that holder may still be working (Chubby's
 * and Consul's lock-delay). The record stays, with a `value` that names no owner. Every kind of
 * request therefore finds the lock taken, and the queue is served when the record expires.
 */
export function closeLock(
  tx: Transaction,
  keyspace: AnyKeyspace,
  name: ByteString,
  value: unknown,
  delayMs: number,
): LiveRecord {
  const deadline = tx.time + delayMs;
  const record = tx.put(keyspace, name, value, { lease: NO_LEASE, deadline, token: 'new' });
  tx.setLockNote(keyspace, name, {
    token: record.token,
    acquiredAt: tx.time,
    acquiredWall: tx.wall,
    origin: tx.origin,
    holds: 0,
    meta: EMPTY_BYTES,
  });
  return record;
}

export function isClosed(reader: StateReader, keyspace: AnyKeyspace, name: ByteString): boolean {
  return reader.lockNote(keyspace, name)?.holds === 0;
}
