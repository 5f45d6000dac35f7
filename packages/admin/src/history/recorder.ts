import { BLANK, type Journal, type JournalRecord, Kind, storedValue } from '@lockstep/journal';
import { type ByteString, LeaseKind, type Token } from '@lockstep/model';
import type { LockEnding, Replica } from '@lockstep/replica';
import type { AppliedTransaction, LeaseEndedEvent } from '@lockstep/state-machine';
import { lastRenewalOf } from '@lockstep/state-machine';
import type { Tenant } from '@lockstep/tenants';
import type { Author } from '../clients/authors.ts';
import { identityOf } from '../clients/identity.ts';
import type { Applying } from '../locks/applying.ts';
import { clearedKey } from './flushes.ts';
import { encodeClient, NO_DETAILS } from './records.ts';
import { WallTimes } from './wall-times.ts';

/** A connection may change its name or log in again, so its description is checked this often. */
const DESCRIPTION_MS = 1000;
const OWN_KEYS_MAX = 16;

/** The adapter whose lock changed. */
interface Source {
  readonly protocol: string;
  readonly number: number;
}

/** Turns the inspectors' reports into records. It runs during apply, and keeps nothing per lock. */
export class Recorder {
  readonly wallTimes = new WallTimes();
  onExpiry: ((record: JournalRecord, mayBeData: boolean) => void) | undefined;
  readonly #journal: Journal;
  readonly #replica: Replica;
  readonly #tenantOf: (source: number, key: ByteString) => Tenant | undefined;
  readonly #applying: Applying;
  /** The journal copies each record, so one object serves for all. */
  readonly #record: { -readonly [Field in keyof JournalRecord]: JournalRecord[Field] } = {
    ...BLANK,
  };
  /** The keys of the lease that ends. Empty if all are named after it, as those of locks are. */
  #leaseKeys: { readonly transaction: number; readonly keys: ByteString[] } | undefined;
  #isPaused = false;

  constructor(
    journal: Journal,
    replica: Replica,
    applying: Applying,
    tenantOf: (source: number, key: ByteString) => Tenant | undefined,
  ) {
    this.#journal = journal;
    this.#replica = replica;
    this.#applying = applying;
    this.#tenantOf = tenantOf;
    this.wallTimes.note(replica.state.time, replica.state.wall);
  }

  /** How long the last `ms` of cluster time before this transaction took by the wall clock. */
  wallSpanOf(ms: number): number {
    return this.wallTimes.spanOf(this.#applying.time, ms);
  }

  start(): void {
    this.#resumeJournal('stopped');
  }

  /** While inspectors load, they report nothing. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#journal.reached.revision < this.#replica.state.revision)
      this.#resumeJournal('snapshot');
  }

  /** Notes that the journal has all changes up to there. */
  reached({ revision, wall }: Pick<AppliedTransaction, 'revision' | 'wall'>): void {
    if (!this.#isPaused) this.#journal.advance(revision, wall);
  }

  /** The same for the present state, whose time also passes without transactions. */
  advance(): void {
    const { state } = this.#replica;
    this.wallTimes.note(state.time, state.wall);
    this.reached(state);
  }

  append(
    kind: Kind,
    source: Source,
    isBridged: boolean,
    key: ByteString,
    owner: ByteString,
    token: Token = 0,
    ms = -1,
    details = NO_DETAILS,
    valueUse?: JournalRecord['valueUse'],
  ): void {
    const tenant = this.#tenantOf(source.number, key);
    const record = this.#record;
    record.kind = kind;
    record.isBridged = isBridged;
    record.tenant = tenant?.id ?? 0;
    record.position = this.#applying.position;
    record.at = this.#applying.wall;
    record.token = token;
    record.ms = ms;
    record.protocol = source.protocol;
    record.key = key;
    record.owner = owner;
    record.valueUse = valueUse && !isBridged ? valueUse : undefined;
    record.tenantName = tenant?.name ?? '';
    record.details = details;
    const isNew = this.#journal.append(record);
    if (kind === Kind.Expired && isNew && !isBridged)
      this.onExpiry?.({ ...record }, valueUse === 'unknown');
  }

  /** The `details` of a grant. */
  describe(author: Author | undefined, given = '', address = ''): readonly string[] {
    const identifier = storedValue(given);
    if (author === undefined) return identifier || address ? [identifier, address] : NO_DETAILS;
    const { client, closed, described } = author;
    const at = this.#applying.wall;
    if (
      !described ||
      Math.abs(at - described.at) > DESCRIPTION_MS ||
      described.tenant !== client?.tenant
    ) {
      const { user, name, library } = client?.connection.describe() ?? {};
      const tenant = client?.tenant;
      const isSame =
        described &&
        described.tenant === tenant &&
        described.user === user &&
        described.name === name &&
        described.library === library;
      const text = isSame
        ? described.text
        : encodeClient(client ? identityOf(this.#replica, client) : closed!.identity);
      author.described = { text, at, tenant, user, name, library };
    }
    return [identifier, address, author.described!.text];
  }

  ended(
    source: Source,
    isBridged: boolean,
    key: ByteString,
    owner: ByteString,
    token: Token,
    heldMs: number | undefined,
    { kind: reported, cause = '', by = '', reason = '' }: LockEnding,
    valueUse?: JournalRecord['valueUse'],
  ): void {
    const { leaseEnd } = this.#applying;
    let kind: Kind = reported === 'released' ? Kind.Released : Kind.Expired;
    let renewedAt = '';
    if (reported === 'forced') kind = Kind.Forced;
    else if (leaseEnd?.cause === 'expired') {
      renewedAt = String(this.wallTimes.of(lastRenewalOf(leaseEnd.lease)));
    } else if (leaseEnd && (reported === 'released' || cause === 'disconnect'))
      kind = this.#isOwnLease(leaseEnd, key) ? Kind.Released : Kind.SessionClosed;
    const details =
      cause || by || reason || renewedAt ? [cause, by, reason, renewedAt] : NO_DETAILS;
    this.append(kind, source, isBridged, key, owner, token, heldMs, details, valueUse);
  }

  cleared(keyspace: number, { cause = '', by = '', reason = '' }: LockEnding): void {
    const when = { position: this.#applying.position, at: this.#applying.wall };
    const details = [cause, by, reason];
    this.#journal.append({
      ...BLANK,
      ...when,
      kind: Kind.Cleared,
      key: clearedKey(keyspace),
      details,
    });
  }

  /** Many etcd clients give each hold its own lease, and release its locks by revoking that. */
  #isOwnLease({ lease }: LeaseEndedEvent, key: ByteString): boolean {
    if (lease.kind !== LeaseKind.Etcd) return false;
    const transaction = this.#applying.number;
    if (this.#leaseKeys?.transaction !== transaction) {
      const keys: ByteString[] = [];
      for (const event of this.#applying.transaction!.events)
        if (event.kind === 'change' && event.previous?.lease === lease.handle) keys.push(event.key);
      if (keys.length === 1) return true;
      const suffix = `/${lease.id.toString(16)}`;
      const areLocks = keys.every((one) => one.endsWith(suffix));
      this.#leaseKeys = { transaction, keys: areLocks ? [] : keys.slice(0, OWN_KEYS_MAX + 1) };
    }
    const { keys } = this.#leaseKeys;
    return keys.length <= OWN_KEYS_MAX && keys.every((one) => one.startsWith(`${key}/`));
  }

  #resumeJournal(reason: string): void {
    const { revision, wall: at } = this.#replica.state;
    this.#journal.resume({ revision, at }, reason);
  }
}
