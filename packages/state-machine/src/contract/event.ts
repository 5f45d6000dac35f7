import type {
  ByteString,
  ClusterTimeMs,
  CommandSession,
  MemberId,
  Revision,
  Sequence,
  WallTimeMs,
} from '@lockstep/model';
import type { Lease, LockNote, Waiter } from './coordination.ts';
import type { AnyKeyspace, LiveRecord } from './record.ts';

/** A put or delete in an adapter's keyspace. */
export interface ChangeEvent {
  readonly kind: 'change';
  readonly keyspace: AnyKeyspace;
  readonly key: ByteString;
  readonly revision: Revision;
  /** Position among the changes of its revision: 0, 1, 2 … */
  readonly sub: number;
  /** Undefined when deleted. */
  readonly record: LiveRecord | undefined;
  readonly previous: LiveRecord | undefined;
  /** The lock note that `previous` had. */
  readonly previousNote?: LockNote | undefined;
}

/** A whole keyspace was emptied (FLUSHDB). Its keys get no change events. */
export interface ClearEvent {
  readonly kind: 'clear';
  readonly keyspace: AnyKeyspace;
  readonly revision: Revision;
}

/** A lease has ended. The changes of its keys are earlier events of the same transaction. */
export interface LeaseEndedEvent {
  readonly kind: 'lease-ended';
  readonly lease: Lease;
  readonly cause: 'expired' | 'revoked';
}

/** A message from a procedure or hook to its adapter on every member, such as a watch event. */
export interface AdapterEvent {
  readonly kind: 'adapter';
  readonly protocol: string;
  readonly payload: unknown;
  /** Not every member or release emits it, so apply must not depend on its presence. */
  readonly isOptional?: true;
}

/** A waiter has left its queue. Only its origin replies to the client. */
export interface WaiterEvent {
  readonly kind: 'waiter';
  readonly waiter: Waiter;
  /** `replaced`: another command has taken over its position. */
  readonly outcome: 'served' | 'timed-out' | 'cancelled' | 'replaced';
  /** Result of `serve`; undefined unless served. */
  readonly result: unknown;
  /** Cancelled because the leader could not reach its origin, which may queue it again. */
  readonly isPassedOver?: true;
}

export type StateEvent = ChangeEvent | ClearEvent | LeaseEndedEvent | AdapterEvent | WaiterEvent;

/** One transaction as subscribers see it. They get it before the command's callback runs. */
export interface AppliedTransaction {
  /** Last revision taken by it; 0 when it took none. */
  readonly revision: Revision;
  readonly time: ClusterTimeMs;
  readonly wall: WallTimeMs;
  /** The command's origin and sequence. Origin 0 means expiry or the leader's own command. */
  readonly origin: MemberId;
  readonly sequence: Sequence;
  readonly events: readonly StateEvent[];
  /** The command's decoded arguments and its session; undefined for expiry. Do not keep them. */
  readonly args?: unknown;
  readonly session?: CommandSession | undefined;
}
