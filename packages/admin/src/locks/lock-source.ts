import { Kind } from '@lockstep/journal';
import type { ByteString, Sliced, Token } from '@lockstep/model';
import type {
  InspectLocks,
  LockEnding,
  LockInspector,
  LockObserver,
  LockParty,
} from '@lockstep/replica';
import { keyBytes, keyText } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import type { HolderOrWaiter, Lock, LockEvent } from '../api.ts';
import type { LockAuthors } from '../clients/authors.ts';
import type { Recorder } from '../history/recorder.ts';
import { restricted } from '../history/restricted.ts';
import type { LockChange } from './change-ring.ts';
import type { LockLog } from './lock-log.ts';
import { LockStatistics } from './statistics.ts';

export type LockCounts = ReturnType<LockInspector['counts']>;

export const WAITERS_SHOWN = 1000;

/** The holder of a plain key is its value, which can be megabytes long. */
const OWNER_BYTES_MAX = 1024;

export const ownerText = (owner: ByteString): string =>
  owner.length > OWNER_BYTES_MAX ? `${keyText(owner.slice(0, OWNER_BYTES_MAX))}…` : keyText(owner);

/** One adapter's locks: it records what the inspector reports, and converts to the API's types. */
export class LockSource implements LockObserver {
  readonly protocol: string;
  readonly number: number;
  readonly statistics = new LockStatistics();
  /** `LockJournal.counts`. */
  readonly recorded = {
    grants: 0,
    renewals: 0,
    releases: 0,
    expiries: 0,
    disconnects: 0,
    unlocks: 0,
  };
  /** Set if the adapter reads the journal: its own history includes its part of bridged locks. */
  recordsBridged = false;
  /** For an inspector that reports grants without an identifier. */
  identifierOf: ((key: ByteString) => ByteString | undefined) | undefined;
  inspector: LockInspector;
  wantsPlainKeys = false;
  authors: LockAuthors | undefined;
  /** Inspectors that may show some of these locks under their own rows. */
  representatives: readonly LockInspector[] = [];
  readonly #inspect: InspectLocks;
  readonly #log: LockLog;
  readonly #recorder: Recorder;

  constructor(
    protocol: string,
    number: number,
    inspect: InspectLocks,
    log: LockLog,
    recorder: Recorder,
    state: StateView,
  ) {
    this.#recorder = recorder;
    this.protocol = protocol;
    this.number = number;
    this.#inspect = inspect;
    this.#log = log;
    this.inspector = inspect(state, this);
  }

  /** Replaces the inspector after a snapshot is installed. */
  restart(state: StateView): void {
    this.inspector = this.#inspect(state, this);
  }

  granted(
    key: ByteString,
    owner: ByteString,
    token: Token,
    waitedMs: number | undefined,
    identifier = this.identifierOf?.(key),
    address?: ByteString,
    valueUse?: LockParty['valueUse'],
    isRestricted = false,
  ): void {
    const isHidden = this.isHidden(key);
    if (isHidden && !this.recordsBridged) return;
    const author = isHidden ? undefined : this.authors?.granted(key, owner, waitedMs);
    const details = this.#recorder.describe(author, identifier, address);
    this.#recorder.append(
      Kind.Granted,
      this,
      isHidden,
      key,
      owner,
      token,
      waitedMs,
      isRestricted ? restricted(details) : details,
      valueUse,
    );
    this.recorded.grants++;
    if (isHidden) return;
    this.statistics.granted(waitedMs);
    this.#log.append(this.number, key, 'granted', owner, token, waitedMs);
  }

  renewed(
    key: ByteString,
    owner: ByteString,
    token: Token,
    isShortened: boolean,
    valueUse?: LockParty['valueUse'],
  ): void {
    const kind = isShortened ? Kind.Shortened : Kind.Extended;
    this.#recorder.append(
      kind,
      this,
      this.isHidden(key),
      key,
      owner,
      token,
      -1,
      undefined,
      valueUse,
    );
    this.recorded.renewals++;
  }

  dissolved(
    key: ByteString,
    owner: ByteString,
    token: Token,
    valueUse?: LockParty['valueUse'],
  ): void {
    this.#recorder.append(Kind.Dissolved, this, false, key, owner, token, -1, undefined, valueUse);
  }

  queued(key: ByteString, owner: ByteString, token: Token | undefined): void {
    if (this.isHidden(key)) return;
    this.authors?.queued(key, owner);
    this.#recorder.append(Kind.Queued, this, false, key, owner, token);
    this.#log.append(this.number, key, 'queued', owner, token, undefined);
  }

  ended(
    key: ByteString,
    owner: ByteString,
    token: Token,
    heldMs: number | undefined,
    ending: LockEnding,
    valueUse?: LockParty['valueUse'],
  ): void {
    const isHidden = this.isHidden(key);
    if (isHidden && !this.recordsBridged) return;
    this.#recorder.ended(this, isHidden, key, owner, token, heldMs, ending, valueUse);
    if (ending.cause === 'unlock') this.recorded.unlocks++;
    else if (ending.cause === 'disconnect') this.recorded.disconnects++;
    else if (ending.kind === 'expired') this.recorded.expiries++;
    else this.recorded.releases++;
    if (isHidden) return;
    this.statistics.ended(ending, heldMs);
    this.authors?.ended(key, owner);
    const shownMs = heldMs && this.#recorder.wallSpanOf(heldMs);
    this.#log.append(this.number, key, ending, owner, token, shownMs);
  }

  changed(key: ByteString): void {
    this.authors?.changed(key);
    this.#log.append(this.number, key, 'changed', '', undefined, undefined);
  }

  reset(cleared?: { readonly keyspace: number; readonly ending: LockEnding }): void {
    if (cleared !== undefined) this.#recorder.cleared(cleared.keyspace, cleared.ending);
    this.#log.interrupt();
  }

  *sweepAuthors(clusterMs: number): Sliced<void> {
    yield* this.authors?.sweep((key) => {
      const waiters = this.inspector.queue(key, clusterMs, WAITERS_SHOWN);
      return [...this.inspector.holders(key, clusterMs), ...waiters].map(({ owner }) => owner);
    }) ?? [];
  }

  nameOf(key: ByteString): string {
    return keyText(this.inspector.nameOf?.(key) ?? key);
  }

  keyOf(name: string): ByteString {
    const bytes = keyBytes(name);
    return this.inspector.keyOf?.(bytes) ?? bytes;
  }

  /** Undefined when the lock is free. */
  lock(key: ByteString, clusterMs: number, withPlainKeys: boolean): Lock | undefined {
    const summary = this.inspector.summary(key, clusterMs, withPlainKeys);
    if (summary === undefined || this.isHidden(key)) return undefined;
    const { owner, token, leaseMsLeft, waiters, closed, blockedBy } = summary;
    return {
      protocol: this.protocol,
      name: this.nameOf(key),
      holder: ownerText(owner),
      token,
      ...(leaseMsLeft !== undefined && { leaseMsLeft: Math.round(leaseMsLeft) }),
      waiters,
      ...(closed === true && { closed }),
      ...(blockedBy && { blockedBy: keyText(blockedBy) }),
    };
  }

  /** Undefined for a `changed` entry. */
  event({ key, kind, owner, token, ms, position, at }: LockChange): LockEvent | undefined {
    if (kind === 'changed') return undefined;
    const duration = ms === undefined ? undefined : Math.round(ms);
    return {
      protocol: this.protocol,
      name: this.nameOf(key),
      ...(typeof kind === 'string' ? { kind } : kind),
      revision: Math.floor(position),
      at,
      owner: ownerText(owner),
      ...(token !== undefined && { token }),
      ...(duration !== undefined &&
        (kind === 'granted' ? { waitedMs: duration } : { heldMs: duration })),
    };
  }

  /** Whether another source shows this lock under a row of its own. */
  isHidden(key: ByteString): boolean {
    for (const other of this.representatives) {
      if (other.represents?.(this.protocol, key) === true) return true;
    }
    return false;
  }
}

export function holderOrWaiterOf(party: LockParty): HolderOrWaiter {
  const { owner, token, ageMs, lease, leaseMsLeft, leaseTtlMs, renewedMsAgo, identifier } = party;
  return {
    owner: ownerText(owner),
    ...(token !== undefined && { token }),
    ...(ageMs !== undefined && { ageMs: Math.round(ageMs) }),
    ...(lease !== undefined && { lease }),
    ...(leaseMsLeft !== undefined && { leaseMsLeft: Math.round(leaseMsLeft) }),
    ...(leaseTtlMs !== undefined && { leaseTtlMs: Math.round(leaseTtlMs) }),
    ...(renewedMsAgo !== undefined && { renewedMsAgo: Math.round(renewedMsAgo) }),
    ...(identifier && { identifier: ownerText(identifier) }),
    ...(party.uncertain && { uncertain: true }),
  };
}
