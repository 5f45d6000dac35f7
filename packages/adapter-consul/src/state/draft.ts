import {
  ascending,
  type ByteString,
  copyBytes,
  equalBytes,
  type Revision,
  SINCE,
} from '@lockstep/model';
import type { StateReader, Transaction } from '@lockstep/state-machine';
import { confirmKey } from '@lockstep/state-machine';
import type { Tenant } from '@lockstep/tenants';
import { deleteEntries, putEntry } from './entry-writes.ts';
import { pairsUnder } from './indexes.ts';
import {
  ENTRIES,
  type Entry,
  type EntryRecord,
  leaseOfSession,
  NO_ENTRY,
  type Pair,
} from './keyspaces.ts';
import { holdLocationOf, holdsOf } from './locks/recognize.ts';
import { readablePrefixes } from './tenant-view.ts';

export interface Change {
  readonly key: ByteString;
  /** The record before the transaction. */
  readonly stored: EntryRecord | undefined;
  /** Undefined: deleted. */
  record: EntryRecord | undefined;
  /** A session has acquired the key, and did not hold it already. */
  isGranted: boolean;
}

/** A transaction's uncommitted view of the keys. Only `commit` writes to the state. */
export class Draft {
  readonly reader: StateReader;
  readonly tenant: Tenant | undefined;
  /** The number of keys that prefix scans have visited. */
  scanned = 0;
  readonly #revision: Revision;
  /** In the order of the operations. */
  readonly #changes = new Map<ByteString, Change>();
  /** Keys that a session acquired, each once. */
  #acquired: ByteString[] | undefined;
  /** Keys that a write found as it wanted them. */
  readonly #confirmed: ByteString[] = [];

  /** Changes will have `revision`. */
  constructor(reader: StateReader, revision: Revision, tenant?: Tenant) {
    this.reader = reader;
    this.tenant = tenant;
    this.#revision = revision;
  }

  get changes(): Iterable<Change> {
    return this.#changes.values();
  }

  get(key: ByteString): EntryRecord | undefined {
    const change = this.#changes.get(key);
    return change === undefined ? this.reader.get(ENTRIES, key) : change.record;
  }

  under(prefix: ByteString): Pair[] {
    const stored = pairsUnder(this.reader, prefix);
    this.scanned += stored.length + this.#changes.size;
    if (this.#changes.size === 0) return stored;
    const pairs = stored.filter(([key]) => !this.#changes.has(key));
    for (const { key, record } of this.#changes.values()) {
      if (record !== undefined && key.startsWith(prefix)) pairs.push([key, record]);
    }
    return pairs.sort(([a], [b]) => ascending(a, b));
  }

  /** The keys under a prefix that the client may read. Undefined if there are too many to scan. */
  readable(prefix: ByteString): Pair[] | undefined {
    const parts = readablePrefixes(this.tenant, prefix);
    return parts.length === 1 ? this.under(parts[0]!) : parts.flatMap((part) => this.under(part));
  }

  /** `before` is the result of `get`. A write that changes nothing leaves the index alone. */
  put(key: ByteString, before: EntryRecord | undefined, entry: Entry): EntryRecord {
    if (before !== undefined && isSame(before.value, entry)) {
      this.#confirmed.push(key);
      return before;
    }
    const { flags, lockIndex, session } = entry;
    const record = {
      value: { value: copyBytes(entry.value), flags, lockIndex, session },
      createRevision: before?.createRevision ?? this.#revision,
      modRevision: this.#revision,
    };
    this.#change(key, before, record);
    return record;
  }

  acquire(key: ByteString, before: EntryRecord | undefined, entry: Entry): EntryRecord {
    const record = this.put(key, before, entry);
    if (before?.value.session !== entry.session) this.#changes.get(key)!.isGranted = true;
    if (this.#acquired === undefined) this.#acquired = [key];
    else if (!this.#acquired.includes(key)) this.#acquired.push(key);
    return record;
  }

  delete(key: ByteString): void {
    const before = this.get(key);
    if (before !== undefined) this.#change(key, before, undefined);
    else this.#confirmed.push(key);
  }

  #change(key: ByteString, before: EntryRecord | undefined, record: EntryRecord | undefined): void {
    const change = this.#changes.get(key);
    if (change !== undefined) change.record = record;
    else this.#changes.set(key, { key, stored: before, record, isGranted: false });
  }

  commit(tx: Transaction): void {
    const deleted: ByteString[] = [];
    for (const change of this.#changes.values()) {
      const { key, record } = change;
      if (change.stored === undefined) {
        if (record !== undefined || tx.featureLevel < SINCE.consulTxnV2) continue;
        // As in Consul, a key that is created and deleted again raises the index of its prefix.
        putEntry(tx, key, NO_ENTRY.value);
      }
      if (endsHold(change)) tx.delete(holdsOf(key), holdLocationOf(key));
      if (record === undefined || record.createRevision === this.#revision) deleted.push(key);
    }
    for (const key of this.#confirmed) confirmKey(tx, ENTRIES, key);
    deleteEntries(tx, deleted);
    for (const { key, record } of this.#changes.values()) {
      if (record) putEntry(tx, key, record.value);
    }
    if (this.#acquired !== undefined) for (const key of this.#acquired) this.#hold(tx, key);
  }

  /** A repeated acquire keeps the token. It writes the hold too, which voids older releases. */
  #hold(tx: Transaction, key: ByteString): void {
    const session = this.get(key)?.value.session;
    if (!session) return;
    const holds = holdsOf(key);
    const location = holdLocationOf(key);
    const hold = tx.get(holds, location)?.value ?? { session, since: tx.time, ownsEntry: false };
    tx.put(holds, location, hold, { lease: leaseOfSession(tx, session)! });
  }
}

/** True if the commit ends the grant of the key's current holder. */
export const endsHold = ({ stored, record, isGranted }: Change): boolean =>
  Boolean(stored?.value.session) && (isGranted || !record?.value.session);

const isSame = (a: Entry, b: Entry): boolean =>
  a.flags === b.flags &&
  a.lockIndex === b.lockIndex &&
  a.session === b.session &&
  equalBytes(a.value, b.value);
