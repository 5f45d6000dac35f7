import type { ByteString, ClusterTimeMs, LeaseHandle, Revision } from '@lockstep/model';
import type {
  AnyKeyspace,
  ChangeEvent,
  LiveRecord,
  Setting,
  StateView,
} from '@lockstep/state-machine';

export type { Setting };

/** Administrative access to a protocol's keys, bypassing its access rules. */
export interface KeyStore {
  /** The adapter's name, with a suffix if it has several stores. */
  readonly name: string;
  readonly keyspace: AnyKeyspace;
  /** Tenants may write: with a tenant's principal, its commands obey the protocol's rules. */
  readonly enforcesTenants?: true;
  /** Each of these characters ends a folder. */
  readonly separators: string;
  /**
   * For an unordered keyspace: at least the keys with the prefix, in any order. Unless `deep`, a
   * folder may replace the keys in it. The state can change during the iteration. A store with
   * ACLs leaves out the children of each key that fails `mayList`.
   */
  candidates?(
    state: StateView,
    prefix: ByteString,
    deep: boolean,
    mayList?: (key: ByteString) => boolean,
  ): Iterable<ByteString>;
  read(state: StateView, key: ByteString): KeyContent | undefined;
  /**
   * What each key counts against the quota, if the keyspace's own keys and records do not show it.
   * A key may appear several times. Yields undefined after work that has no result yet.
   */
  sizes?(state: StateView): Iterable<readonly [key: ByteString, bytes: number] | undefined>;
  /** For a keyspace with history: what a stored version held. */
  contentOf?(record: LiveRecord): KeyContent;
  /** The key that clients see put or deleted, if any. Defaults to the record's own key. */
  changedKey?(event: ChangeEvent): ByteString | undefined;
  /** Returns the command for a change, or the reason to refuse it. */
  encode(state: StateView, change: KeyWrite): Uint8Array | KeyRefusal;
  /** Interprets the result of the command from `encode`. */
  outcomeOf(result: unknown): 'changed' | 'absent' | 'conflict' | KeyRefusal;
  /** Without it, no prefix of this store can be tracked. */
  readonly settings?: Settings;
}

/** A store's keys as `lockstep changes` records them and `lockstep rollback` restores them. */
export interface Settings {
  /** Says why a rollback from `present` to `old` could free or revive a lock, if it could. */
  lockDoubt?(old: SettingValue | undefined, present: SettingValue | undefined): string | undefined;
  /** The key that a record belongs to. Defaults to the record's own key. */
  keyOf?(recordKey: ByteString): ByteString;
  /** `get` has the records from before or after a transaction. Undefined if the key is absent. */
  read(
    get: (recordKey: ByteString) => LiveRecord | undefined,
    key: ByteString,
    state: StateView,
  ): Setting | undefined;
  /** One transaction for all the writes, in their order. `outcomeOf` interprets its result. */
  encode(writes: readonly SettingWrite[]): Uint8Array;
  /** A setting's `access` as users know it, without secrets. */
  describeAccess?(access: Uint8Array): string;
  /** Tells whether a setting's `access` lets this caller read it. Without it, any does. */
  readCheckFor?(caller: CallerProofs): (access: Uint8Array) => boolean;
  /** A sentence that says why the protocol's usual clients write no key with this prefix. */
  warningFor?(prefix: ByteString): string | undefined;
}

/** What a caller of the admin port has shown, if it is no administrator. */
interface CallerProofs {
  readonly address: string;
  readonly tenant: string | undefined;
  /** Absent if the tenant has sent a certificate or the console's cookie instead. */
  readonly secret: string | undefined;
  /** A verified client certificate, in DER. */
  readonly certificate: Uint8Array | undefined;
}

export interface SettingWrite extends Pick<Setting, 'form' | 'access' | 'counter'> {
  readonly key: ByteString;
  /** Undefined deletes the key. */
  readonly value: Uint8Array | undefined;
  /** As in `KeyWrite`. */
  readonly ifRevision: Revision;
}

export interface KeyContent {
  readonly value: Uint8Array;
  readonly createRevision: Revision;
  readonly modRevision: Revision;
  /** 0: none. */
  readonly lease: LeaseHandle;
  readonly deadline: ClusterTimeMs;
  readonly facts: Readonly<Record<string, string>>;
}

export interface KeyWrite {
  readonly key: ByteString;
  /** Undefined deletes the key. */
  readonly value: Uint8Array | undefined;
  /** The key's present `modRevision`, 0 if it must be absent. Undefined: any. */
  readonly ifRevision: Revision | undefined;
  /** The key stays attached to its lease. */
  readonly keepsLease: boolean;
  readonly byTenant?: boolean;
}

export interface KeyRefusal {
  readonly refused: string;
}

/** A lease as its protocol's tools show it. */
export interface LeaseName {
  readonly id: string;
  /** The protocol's word, such as `lease` or `session`. */
  readonly kind: string;
}

type SettingValue = Pick<Setting, 'value' | 'form'>;
