import { BLANK, type Journal, type JournalRecord, Kind, storedValue } from '@lockstep/journal';
import { type ByteString, LeaseKind, SINCE, type Token } from '@lockstep/model';
import type { LockEnding, Replica } from '@lockstep/replica';
import type { AppliedTransaction, LeaseEndedEvent } from '@lockstep/state-machine';
import { lastRenewalOf } from '@lockstep/state-machine';
import type { Tenant } from '@lockstep/tenants';
import type { Author } from '../clients/authors.ts';
import { identityOf } from '../clients/identity.ts';
import { clearedKey, encodeClient, NO_DETAILS } from './records.ts';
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
  #transaction: AppliedTransaction | undefined;
  #leaseEnd: LeaseEndedEvent | undefined;
  /** The keys of that lease. Empty if all are named after the lease, as those of locks are. */
  #leaseKeys: ByteString[] | undefined;

  constructor(
    journal: Journal,
    replica: Replica,
    tenantOf: (source: number, key: ByteString) => Tenant | undefined,
  ) {
    this.#journal = journal;
    this.#replica = replica;
    this.#tenantOf = tenantOf;
    this.wallTimes.note(replica.state.time, replica.state.wall);
  }

  get hasDigests(): boolean {
    return this.#replica.state.featureLevel >= SINCE.historyDigests;
  }

  /** How long the last `ms` of cluster time before this transaction took by the wall clock. */
  wallSpanOf(ms: number): number {
    return this.wallTimes.spanOf((this.#transaction ?? this.#replica.state).time, ms);
  }

  /** Call it before the inspectors see a transaction, and with undefined after them. */
  follow(transaction: AppliedTransaction | undefined, leaseEnd?: LeaseEndedEvent): void {
    this.#transaction = transaction;
    this.#leaseEnd = leaseEnd;
    this.#leaseKeys = undefined;
    if (transaction !== undefined) this.wallTimes.note(transaction.time, transaction.wall);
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
    const record: JournalRecord = {
      kind,
      isBridged,
      tenant: tenant?.id ?? 0,
      position: this.#position,
      at: this.#wall,
      token,
      ms,
      protocol: source.protocol,
      key,
      owner,
      valueUse: valueUse && !isBridged && this.hasDigests ? valueUse : undefined,
      tenantName: tenant?.name ?? '',
      details,
    };
    const isNew = this.#journal.append(record);
    if (kind === Kind.Expired && isNew && !isBridged)
      this.onExpiry?.(record, valueUse === 'unknown');
  }

  /** The `details` of a grant. */
  describe(author: Author | undefined, given = '', address = ''): readonly string[] {
    const identifier = storedValue(given);
    if (author === undefined) return identifier || address ? [identifier, address] : NO_DETAILS;
    const { client, closed, described } = author;
    const at = this.#wall;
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
    const leaseEnd = this.#leaseEnd;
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
    const when = { position: this.#position, at: this.#wall };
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
    if (this.#leaseKeys === undefined) {
      const keys: ByteString[] = [];
      for (const event of this.#transaction!.events)
        if (event.kind === 'change' && event.previous?.lease === lease.handle) keys.push(event.key);
      if (keys.length === 1) return true;
      const suffix = `/${lease.id.toString(16)}`;
      this.#leaseKeys = keys.every((one) => one.endsWith(suffix)) ? [] : keys;
    }
    const keys = this.#leaseKeys;
    return keys.length <= OWN_KEYS_MAX && keys.every((one) => one.startsWith(`${key}/`));
  }

  get #position(): number {
    return this.#transaction?.revision || this.#replica.state.revision + 0.5;
  }

  get #wall(): number {
    return (this.#transaction ?? this.#replica.state).wall;
  }
}
