import {
  BinaryReader,
  BinaryWriter,
  type ByteString,
  EMPTY_BYTES,
  type LeaseHandle,
  LeaseKind,
} from '@lockstep/model';
import type { ClusterOption, Lease, StateReader, Transaction } from '@lockstep/state-machine';
import type { ClientIdentity } from './command.ts';

export const sessionLockTtl: ClusterOption<number> = {
  name: 'redis-session-lock-ttl',
  default: 10_000,
  doc: 'Milliseconds until SESSION locks expire after their member stops renewing them.',
  min: 1000,
  max: 3_600_000,
};

export function connectionLease(reader: StateReader, connection: number): Lease | undefined {
  return reader.leaseById(LeaseKind.RedisConnection, BigInt(connection));
}

/** Returns the connection's lease, and grants one if there is none. */
export function openConnectionLease(tx: Transaction, connection: number): LeaseHandle {
  const present = connectionLease(tx, connection);
  if (present !== undefined) return present.handle;
  const ttlMs = tx.option(sessionLockTtl);
  const id = BigInt(connection);
  return tx.grantLease(LeaseKind.RedisConnection, id, ttlMs, EMPTY_BYTES).handle;
}

/** The adapter's part of a lock note: the META argument and the client that acquired the lock. */
export interface LockDetails {
  readonly meta: ByteString;
  readonly client: ClientIdentity | undefined;
}

const writer = new BinaryWriter(4096);

/** The bytes share a buffer. The lock table copies those that it keeps. */
export function encodeLockDetails({ meta, client }: LockDetails): Uint8Array {
  writer.reset().byteString(meta);
  if (client !== undefined) writer.f64(client.id).byteString(client.address);
  if (client?.library !== undefined) writer.byteString(client.library);
  return writer.cut();
}

/** The id of the client in encoded details. */
export function lockClientId(bytes: Uint8Array): number | undefined {
  if (bytes.length === 0) return undefined;
  const reader = new BinaryReader(bytes);
  reader.skip(reader.varint());
  return reader.remaining === 0 ? undefined : reader.f64();
}

/** A lock taken by a plain SET has empty bytes. */
export function decodeLockDetails(bytes: Uint8Array): LockDetails {
  if (bytes.length === 0) return { meta: '', client: undefined };
  const reader = new BinaryReader(bytes);
  const meta = reader.byteString();
  if (reader.remaining === 0) return { meta, client: undefined };
  const client = { id: reader.f64(), address: reader.byteString() };
  if (reader.remaining === 0) return { meta, client };
  return { meta, client: { ...client, library: reader.byteString() } };
}
