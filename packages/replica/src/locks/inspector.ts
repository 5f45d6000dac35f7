import type { ByteString, LeaseHandle, Sliced, Token } from '@lockstep/model';
import type { BoundPlace } from '@lockstep/state-machine';
import { type AppliedTransaction, ForcedRelease, type StateView } from '@lockstep/state-machine';

/**
 * One adapter's locks as the admin port sees them. A lock is identified by a `key` of the adapter's
 * choice, and `clusterMs` is the present cluster time. A new inspector is made whenever a snapshot
 * replaces the state.
 */
export interface LockInspector {
  /** Indexes the existing locks. `applied` is also called while this runs. */
  load?(): Sliced<void>;
  /** Reports what a transaction did to locks. It runs for every write, so it must be cheap. */
  applied(transaction: AppliedTransaction): void;
  /** Every key that may be a lock, in any order. Yields undefined for each skipped record. */
  keys(withPlainKeys: boolean, clusterMs?: number): Iterable<ByteString | undefined>;
  /** Every key whose queue may have waiters. Only these are searched for deadlocks. */
  contended?(): Iterable<ByteString>;
  /** The display name, which must be unique per key. Defaults to the key itself. */
  nameOf?(key: ByteString): ByteString;
  /** The inverse of `nameOf`. */
  keyOf?(name: ByteString): ByteString;
  /** Undefined when the lock is free. A plain key has a TTL but no other sign of being a lock. */
  summary(key: ByteString, clusterMs: number, withPlainKeys: boolean): LockSummary | undefined;
  holders(key: ByteString, clusterMs: number): LockParty[];
  /** The first `limit` waiters, in order. */
  queue(key: ByteString, clusterMs: number, limit: number): LockParty[];
  /** Further fields of the lock's row in `/locks`. */
  rowFields?(key: ByteString, clusterMs: number): object | undefined;
  counts(): { readonly held: number; readonly waiters: number };
  /** The command of a `forcedReleaseProcedure` that removes the holders with these tokens. */
  releaseCommand(key: ByteString, tokens: readonly Token[], by: string, reason: string): Uint8Array;
  /** Where a bridge would bind this lock. Defaults to the key in the adapter's first keyspace. */
  placeOf?(key: ByteString): BoundPlace;
  /** The inverse of `placeOf`. Defaults to the location, with the suffix of the place's kind. */
  keyAt?(place: BoundPlace): ByteString;
  /** What one place adds to `counts`. Defaults to the summary of the key at its location. */
  countsAt?(place: BoundPlace): { readonly held: number; readonly waiters: number };
  /** Whether this inspector lists another protocol's lock as its own row, hiding the original. */
  represents?(protocol: string, key: ByteString): boolean;
}

/** A lock that has only waiters has an empty `owner` and the token 0. */
export interface LockSummary {
  readonly owner: ByteString;
  readonly token: Token;
  readonly leaseMsLeft: number | undefined;
  readonly waiters: number;
  readonly closed?: boolean;
  /** A record that is no contender, and that the waiters' recipe waits for all the same. */
  readonly blockedBy?: ByteString | undefined;
  /** `blockedBy` belongs to no other lock either, so it may stay for ever. */
  readonly isBlockedByData?: boolean | undefined;
  /** A waiter needs only one of the holders to leave. */
  readonly isSemaphore?: boolean;
}

/** A holder or a waiter. */
export interface LockParty {
  readonly owner: ByteString;
  readonly token?: Token | undefined;
  readonly ageMs?: number | undefined;
  /** The id of its lease or session, as the protocol's tools print it. */
  readonly lease?: string | undefined;
  readonly leaseMsLeft?: number | undefined;
  /** The lease's whole time, from which listings tell whether a renewal is overdue. */
  readonly leaseTtlMs?: number | undefined;
  /** For a lock that writes renew: the time since the last one that gave it more time. */
  readonly renewedMsAgo?: number | undefined;
  /** Listings find the client that renews this lease. */
  readonly leaseHandle?: LeaseHandle | undefined;
  /** What the recipe stored to name its holder, if that is not the `owner`. */
  readonly identifier?: ByteString | undefined;
  /** An ACL keeps some clients from reading the identifier. */
  readonly isRestricted?: boolean | undefined;
  /** The stored data does not show whether it holds or waits. It is listed as the likelier. */
  readonly uncertain?: boolean;
  /** A candidate of an election, which goes on working while it waits. */
  readonly isCandidate?: boolean;
  /**
   * Set if the owner is a key's value, which programs also use for secrets. It says what the key's
   * use has shown so far. The history keeps only a digest of an `unknown` one.
   */
  readonly valueUse?: 'lock' | 'unknown' | undefined;
}

/** Receives an inspector's reports during `applied`. A time is undefined when it is not known. */
export interface LockObserver {
  /** True while changes of plain keys must be reported through `changed`. */
  readonly wantsPlainKeys: boolean;
  /** `identifier` is as in `LockParty`. `address` is the client's, if the lock itself stores it. */
  granted(
    key: ByteString,
    owner: ByteString,
    token: Token,
    waitedMs: number | undefined,
    identifier?: ByteString,
    address?: ByteString,
    valueUse?: LockParty['valueUse'],
    isRestricted?: boolean,
  ): void;
  /** A write has set the lock's lifetime again. Renewals of a lease are not reported. */
  renewed?(
    key: ByteString,
    owner: ByteString,
    token: Token,
    isShortened: boolean,
    valueUse?: LockParty['valueUse'],
  ): void;
  queued(key: ByteString, owner: ByteString, token: Token | undefined): void;
  ended(
    key: ByteString,
    owner: ByteString,
    token: Token,
    heldMs: number | undefined,
    ending: LockEnding,
    valueUse?: LockParty['valueUse'],
  ): void;
  /** The holder keeps its record, but that is no longer this lock. */
  dissolved?(
    key: ByteString,
    owner: ByteString,
    token: Token,
    valueUse?: LockParty['valueUse'],
  ): void;
  /** The summary changed in something other than its time left. */
  changed(key: ByteString): void;
  /** Too many locks changed to report each. `cleared`: all in that keyspace of `placeOf` ended. */
  reset(cleared?: { readonly keyspace: number; readonly ending: LockEnding }): void;
}

export type InspectLocks = (state: StateView, observer: LockObserver) => LockInspector;

/** How a holder lost its lock. */
export interface LockEnding {
  readonly kind: 'released' | 'expired' | 'forced';
  /** One word. `unlock` is an administrator's release. */
  readonly cause?: string;
  readonly by?: string;
  readonly reason?: string;
}

export const RELEASED: LockEnding = { kind: 'released' };
export const EXPIRED: LockEnding = { kind: 'expired' };

/** Recognizes an expiry or a forced release in any protocol. Undefined for a client's command. */
export function commonEnding({ args, origin }: AppliedTransaction): LockEnding | undefined {
  if (!(args instanceof ForcedRelease)) return origin === 0 ? EXPIRED : undefined;
  const { by, reason } = args;
  return { kind: 'forced', cause: 'unlock', by, ...(reason !== '' && { reason }) };
}
