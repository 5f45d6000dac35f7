// What the transaction needs from the layers above it. `machine.ts` supplies the implementations.
import type { ByteString, ClusterTimeMs, LeaseHandle, LeaseKind, Token } from '@lockstep/model';
import type {
  AnyKeyspace,
  BridgeRequests,
  JointRequests,
  Lease,
  LiveRecord,
  LockNote,
  Waiter,
} from '../contract.ts';
import type { KeyspaceTable } from '../records/keyspace.ts';
import type { WaiterRow } from '../records/wait-queue.ts';
import type { LeaseRow } from '../store/lease-table.ts';
import type { MachineTransaction } from './transaction.ts';

export interface TransactionParts {
  leases(tx: MachineTransaction): LeasePart;
  waiters(tx: MachineTransaction): WaiterPart;
  bridge(tx: MachineTransaction): BridgePart;
  joint(tx: MachineTransaction): JointPart;
  raiseFence(tx: MachineTransaction, resource: ByteString, token: Token): void;
  removeFence(tx: MachineTransaction, resource: ByteString): boolean;
  setLockNote(
    tx: MachineTransaction,
    keyspace: AnyKeyspace,
    key: ByteString,
    note?: LockNote,
  ): void;
  dropStaleNote(
    tx: MachineTransaction,
    table: KeyspaceTable,
    key: ByteString,
    record?: LiveRecord,
  ): LockNote | undefined;
}

export interface LeasePart {
  grant(kind: LeaseKind, id: bigint, ttlMs: number, payload: Uint8Array): Lease;
  renew(handle: LeaseHandle): void;
  attach(handle: LeaseHandle, ttlMs: number | undefined): Lease;
  end(lease: LeaseRow, cause: 'expired' | 'revoked'): void;
}

export interface WaiterPart {
  enqueue(
    kind: string,
    keyspace: AnyKeyspace,
    keys: readonly ByteString[],
    deadline: ClusterTimeMs,
    args: Uint8Array,
  ): Waiter;
  replace(id: number, deadline: ClusterTimeMs, args: Uint8Array): Waiter;
  remove(waiter: WaiterRow, outcome: 'cancelled', result: undefined): void;
  expire(waiter: WaiterRow): void;
  touch(table: KeyspaceTable, key: ByteString): void;
  serve(): void;
  forget(): void;
}

export interface JointPart extends JointRequests {
  /** There are joint holds, and changes that `settle` has not seen. */
  readonly isBehind: boolean;
  begin(): void;
  /** Ends each joint hold that has lost one of its records. */
  settle(): void;
}

export interface BridgePart extends BridgeRequests {
  readonly isActive: boolean;
  readonly isStrict: boolean;
  begin(): void;
  /** Also serves the lock table's waiters, in ticket order. Throws BridgeRefusal. */
  finish(mayRefuse: boolean): void;
  /** The token for a record that is about to be created, if it represents the head of a queue. */
  ticketFor(keyspace: AnyKeyspace, key: ByteString): Token | undefined;
  /** Whether a record keeps its token although it gets another owner's value. */
  keepsTicket(keyspace: AnyKeyspace, key: ByteString): boolean;
  /** A waiter has joined or left a key's queue. */
  waiterChanged(waiter: Waiter): void;
  revisionJumped(): void;
}
