import type { ByteString, ClusterTimeMs, LeaseHandle, Sliced, Token } from '@lockstep/model';
import type { StateReader } from './reading.ts';
import type { AnyKeyspace, LiveRecord } from './record.ts';
import type { Transaction } from './writing.ts';

/** How the clients of one keyspace take part in bridged locks. See docs/internals/bridge.md. */
export type PlaceKind = QueuePlace | KeyPlace;

/** How operators spell and protect a kind of place. Only the admin port uses it, never apply. */
export interface PlaceAddress {
  /** The location for a lock's name if the binding names no places. If omitted, there is none. */
  defaultLocation?(name: ByteString): ByteString;
  /** Converts a location as an operator typed it to its stored form. Default: unchanged. */
  normalize?(typed: ByteString, isPattern?: boolean): ByteString;
  /** What clients add to a location to name their key. Shown to people. */
  readonly suffix?: string;
  /** What a client passes to its library, and the protocol's word for it. Default: a key. */
  usage?(location: ByteString): { readonly what: string; readonly key: ByteString };
  /** Why clients would not contend at a location that is written like this. */
  misspelling?(location: ByteString): Misspelling | undefined;
  /** Whether rules that are stored with the data keep some clients from this location. */
  isRestricted?(reader: StateReader, location: ByteString, isPattern: boolean): boolean;
  /** The same for the records below the location, which can be many. */
  isRestrictedBelow?(
    reader: StateReader,
    location: ByteString,
    isPattern: boolean,
  ): Sliced<boolean>;
}

export interface Misspelling {
  readonly why: string;
  /** The location that was probably meant. */
  readonly instead?: ByteString;
  /** Clients can use the location as it is written. */
  readonly mayBeMeant?: boolean;
}

interface Place extends PlaceAddress {
  /** Its name in `lockstep bridge` and the lock listings. */
  readonly name: string;
  /** A keyspace has at most one kind of place. */
  readonly keyspace: AnyKeyspace;
  /** False where no client can contend. */
  isLocation(location: ByteString): boolean;
  /** Why no lock can be bridged to this place now. */
  closedBecause?(reader: StateReader): string | undefined;
  /** A record's key as its client wrote it. Default: the key and the `suffix`. */
  clientKey?(key: ByteString): ByteString;
  /** The owner of a contender's record, for display. */
  ownerOf(reader: StateReader, key: ByteString): ByteString;
  /** Deletes a mirror, or a contender's record. False if that is impossible. */
  remove(tx: Transaction, key: ByteString): boolean;
  /**
   * For `doctor`: up to `limit` existing records that show a client whose next claim the strict
   * rules refuse. It gives the same answer below their feature level, as a warning ahead.
   * With `isPattern`, `location` is a prefix of locations.
   */
  unserved?(
    reader: StateReader,
    location: ByteString,
    isPattern: boolean,
    limit: number,
  ): UnservedClaim[];
}

/** `unserved` looks at no more records than this. */
export const UNSERVED_VISITS_MAX = 20_000;

/** A claim on a bridged lock that the bridge cannot queue. */
export interface UnservedClaim {
  /** The name of the bridged lock. */
  readonly lock: ByteString;
  /** The name of the kind of place. */
  readonly place: string;
  /** The key or path, as the client wrote it. */
  readonly key: ByteString;
  /** One fixed sentence for an operator: what the client did, and which libraries do so. */
  readonly cause: string;
}

/** Refusals of one cause at one place of a lock. `key` is the latest. */
export interface RefusedClaims extends UnservedClaim {
  readonly count: number;
  readonly lastAt: ClusterTimeMs;
}

/** Each contender has a record there, whose token is its ticket. Clients wait for older ones. */
export interface QueuePlace extends Place {
  readonly form: 'queue';
  readonly joint?: JointQueue;
  /**
   * Undefined for a key that is neither a contender nor a mirror. In an ordered keyspace, a key
   * begins with its location.
   */
  locate(key: ByteString, reader?: StateReader): Located | undefined;
  /** The holder's record is gone, but its mirror stays while the lock is closed. */
  holderLost?(tx: Transaction, location: ByteString): void;
  /** Contenders of different recipes exclude each other only through the bridge. */
  recipeOf?(key: ByteString): string | undefined;
  /** Whether clients will sort this new contender after all others. Default: always. */
  isNewest?(reader: StateReader, key: ByteString): boolean;
  /**
   * Shows a contender at a location, and returns the key of the mirror: '' if none is needed,
   * undefined if none can be made.
   */
  addMirror(tx: Transaction, location: ByteString, contender: Mirrored): ByteString | undefined;
}

export interface Located {
  readonly location: ByteString;
  readonly isMirror: boolean;
}

export interface Mirrored {
  readonly ticket: Token;
  readonly owner: ByteString;
  /** The contender's own record, if that is at this location. */
  readonly ownKey: ByteString | undefined;
  /** The own record is gone and the lock stays closed: the mirror takes its position. */
  readonly isLost?: boolean;
}

/** The location is one key, and the client that owns its record holds the lock. */
export interface KeyPlace extends Place {
  readonly form: 'key';
  readonly joint?: JointKey;
  /**
   * Creates the record, which must not look like any client's own. A mirror of a turn that is
   * reserved for another claimant has that turn's `deadline`.
   */
  putMirror(tx: Transaction, key: ByteString, owner: ByteString, deadline?: ClusterTimeMs): void;
  /**
   * The key is free for a turn, until `deadline`: wakes the clients that wait for a message. If
   * the turn has a claimant, waking just any one of them is not enough.
   */
  turnBegins?(
    tx: Transaction,
    key: ByteString,
    deadline: ClusterTimeMs,
    hasClaimant: boolean,
  ): void;
  /** Whether clients sleep until `turnBegins` wakes them. */
  isAwaited?(reader: StateReader, key: ByteString): boolean;
  /** The cause for refusing a record that a client has written, if it is not one holder's. */
  objection?(record: LiveRecord, before: LiveRecord | undefined): string | undefined;
  /** Whether a record is a lock-delay of the protocol's own. Default: the lock table knows. */
  isDelay?(record: LiveRecord): boolean;
  /** Given if this place can keep the lock closed after any place's holder was lost. */
  readonly delays?: {
    /** 0 if no rule applies to the key. */
    ruleMs(reader: StateReader, key: ByteString): number;
    /** Replaces whatever is at the key with a closed lock. */
    close(tx: Transaction, key: ByteString, delayMs: number): void;
  };
}

/** The first contender of a bridged lock, as seen from one of the lock's keys. */
export type BridgeHead =
  /** The queue is empty. */
  | { readonly kind: 'none' }
  /** A contender of another place. The key shows its mirror. */
  | { readonly kind: 'elsewhere' }
  /** A turn of the clients that poll this key. */
  | { readonly kind: 'turn' }
  /** A request in the lock table's queue of this key. */
  | { readonly kind: 'waiter'; readonly claimant: ByteString }
  /** The owner of this key's record. */
  | { readonly kind: 'holder'; readonly isAlone: boolean };

/** What a procedure can ask of the bridge. It happens at the end of the transaction. */
export interface BridgeRequests {
  /** Whether any name is bridged. */
  readonly isActive: boolean;
  /** Whether any name is bridged, under the rules of `SINCE.strictBridges`. */
  readonly isStrict: boolean;
  /**
   * A client is about to try this key. Call it before the transaction's first write: if the key
   * is free for another claimant's turn, it gets a mirror at once, for this transaction only.
   * `claimant` is what the client will repeat if it tries again, or empty.
   */
  attempts(keyspace: AnyKeyspace, key: ByteString, claimant: ByteString): void;
  /**
   * A client failed to take this key. If the key is bridged, the client gets or shares a turn. A
   * command that `mayBeRelease` does not show that its claimant will come again.
   */
  refused(keyspace: AnyKeyspace, key: ByteString, mayBeRelease?: boolean): void;
  /** A client waits for this key and needs no turn. The bridge is not removed while it waits. */
  watched(keyspace: AnyKeyspace, key: ByteString): void;
  /** The holder of this key is about to write it. A new value keeps the ticket. */
  renews(keyspace: AnyKeyspace, key: ByteString): void;
  /**
   * Takes the lock at this bridged key from its holder, whatever the holder's place. It then stays
   * closed for `delayMs`, if the key's place has `delays`.
   */
  evict(keyspace: AnyKeyspace, key: ByteString, delayMs?: number): void;
  /**
   * Undoes a client's command, which gets its protocol's permission error. It throws, so call it
   * only from a procedure, never from an expiry.
   */
  reject(claim: UnservedClaim): never;
  /** As `reject` under the strict rules. Before, it only notes the claim for `doctor`. */
  rejectIfStrict(claim: UnservedClaim): void;
}

/**
 * A joint hold has one name at a key place and at a queue place; see docs/internals/locks.md. This
 * is the record that its grant adds to the queue.
 */
export interface JointClaim {
  /** Empty if the request came to the key place. The queue place then chooses a key. */
  readonly key: ByteString;
  readonly value: ByteString;
  readonly lease: LeaseHandle;
}

/** A key place's part in joint holds. Its keyspace defines `lock`. */
export interface JointKey {
  /** As in `TenantRights.database`. Clients without a database of their own use 0. */
  readonly database: number;
  /** True for a record that is no lock, and that does not end by itself. */
  isData(reader: StateReader, key: ByteString, record: LiveRecord): boolean;
  /** The `meta` of the lock note, for a hold with this value. */
  metaOf(value: ByteString): Uint8Array;
  queueMax(reader: StateReader): number;
  /** A client of the queue place has begun to wait for this key. */
  queued(tx: Transaction, key: ByteString, owner: ByteString): void;
}

/** The queue place's part in joint holds. At most one kind of place has it. */
export interface JointQueue {
  /** Returns the record's key. */
  enqueue(tx: Transaction, location: ByteString, claim: JointClaim): ByteString;
  /** The name of a bridged lock whose clients would wait for a record at this location. */
  bridgedAbove(reader: StateReader, location: ByteString): ByteString | undefined;
  /** An older record that this one must wait for. A contender comes before any other kind. */
  blockerOf(reader: StateReader, location: ByteString, record: LiveRecord): Blocker | undefined;
}

export interface Blocker {
  readonly key: ByteString;
  /** `data` never leaves by itself. `leased` is named like no contender, and may be data too. */
  readonly kind: 'contender' | 'leased' | 'data';
}

/** What the lock table asks for a request with a `JointClaim`. */
export interface JointRequests {
  /** False if a waiter can no longer get the hold. Its client learns why when it asks again. */
  isPossible(keyspace: AnyKeyspace, name: ByteString, claim: JointClaim): boolean;
  /** Adds the record to the queue. The lock's own record must be put next. */
  enqueue(keyspace: AnyKeyspace, name: ByteString, claim: JointClaim): void;
}
