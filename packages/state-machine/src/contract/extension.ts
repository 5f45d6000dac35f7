import type { BinaryReader, ByteString, LeaseKind } from '@lockstep/model';
import type { Lease, WaiterKind } from './coordination.ts';
import type { PlaceKind } from './place.ts';
import type { StateReader } from './reading.ts';
import type { AnyKeyspace, LiveRecord } from './record.ts';
import type { Setting } from './setting.ts';
import type { Transaction } from './writing.ts';

/**
 * A named, versioned function that a command runs at apply. It may depend only on the log and the
 * state, never on Map or Set order. It must decide every branch and error before its first write.
 */
export interface Procedure<A = unknown, R = unknown> {
  /** See ProcedureFamily; (id, version) is unique and never reused. */
  readonly id: number;
  readonly version: number;
  readonly name: string;
  /** Writes nothing: runs only on the member whose client waits, takes no revision. */
  readonly readOnly: boolean;
  /** The feature level that it needs. Default: 1. */
  readonly since?: number;
  /** Applied only to the state of a stopped member. A leader never accepts it into the log. */
  readonly offline?: boolean;
  /** Bytes are views on the log entry, so copy any that are stored. Do not keep the reader. A
   * BinaryFormatError voids the command on every member, since all members decode alike. */
  decode(reader: BinaryReader): A;
  /** The result goes to the origin's adapter. Return errors that a client can cause. */
  run(tx: Transaction, args: A): R;
  /** For the report if `run` throws. It is logged, so it must hold no value or secret. */
  describe?(args: A): { readonly name?: string; readonly keys: readonly ByteString[] };
}

// biome-ignore lint/suspicious/noExplicitAny: tables hold procedures of mixed argument types.
export type AnyProcedure = Procedure<any, unknown>;

/** Thrown by `Transaction.spend` over budget; the machine undoes the transaction. */
export class BudgetExceeded extends Error {
  override name = 'BudgetExceeded';
}

/** A replicated option that changes what apply does. Its initial value is set at bootstrap. */
export interface ClusterOption<T extends number | string | boolean = number | string | boolean> {
  readonly name: string;
  readonly default: T;
  readonly doc: string;
  /** The feature level that it needs. Default: 1. */
  readonly since?: number;
  /** The inclusive range of a number option. Numbers must be integers. */
  readonly min?: number;
  readonly max?: number;
  /** The only texts that are accepted. */
  readonly choices?: readonly string[];
  /** The only characters that a text may be made of. */
  readonly alphabet?: string;
  /** A custom check for a text. `words` describes the accepted form in error messages. */
  readonly form?: { readonly fits: (text: string) => boolean; readonly words: string };
}

/** How the state machine treats the leases of one kind. */
export interface LeaseKindRules {
  readonly kind: LeaseKind;
  /** After an unplanned election, its leases get time for their clients to find the new leader. */
  readonly graceAfterElection: boolean;
  /** Its leases end with the member process through which they were granted. */
  readonly endsWithIncarnation: boolean;
}

/** Reads a keyspace's records as settings. Apply calls it, so a change needs a feature level. */
export interface SettingReader {
  /** The key that a record belongs to. Defaults to the record's own key. */
  keyOf?(recordKey: ByteString): ByteString;
  /** `get` has the records from before or after a transaction. Undefined if the key is absent. */
  read(
    get: (recordKey: ByteString) => LiveRecord | undefined,
    key: ByteString,
    state: StateReader,
  ): Setting | undefined;
}

/** What an adapter adds to the state machine. */
export interface Extension {
  readonly name: string;
  readonly keyspaces: readonly AnyKeyspace[];
  readonly procedures: readonly AnyProcedure[];
  /** Other extensions that the state machine must have. Each is added once. */
  readonly uses?: readonly Extension[];
  /** Its keyspace whose index is the `Tenancy`. At most one extension has it. */
  readonly tenancy?: AnyKeyspace;
  /** Runs in the transaction that gives a tenant a prefix of the `NameSpace` with that name. */
  prefixAdded?(tx: Transaction, space: string, prefix: ByteString): void;
  readonly waiters?: readonly WaiterKind[];
  readonly options?: readonly ClusterOption[];
  /** How its clients take part in bridged locks. */
  readonly places?: readonly PlaceKind[];
  /** The keyspaces whose changes the state keeps under a tracked prefix. */
  readonly settings?: ReadonlyMap<AnyKeyspace, SettingReader>;
  /** The kinds of leases that its procedures grant. */
  readonly leaseKinds?: readonly LeaseKindRules[];
  /**
   * A hook by lease kind that must delete the attached records. It runs in the transaction that
   * ends the lease, before the lease is removed. Default: delete them in (keyspace, key) order.
   */
  readonly leaseEnded?: ReadonlyMap<LeaseKind, (tx: Transaction, lease: Lease) => void>;
}
