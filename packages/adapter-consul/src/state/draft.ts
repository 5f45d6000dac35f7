import { ascending, type ByteString, copyBytes, equalBytes, type Revision } from '@lockstep/model';
import { SINCE } from '@lockstep/model/internal';
import type { StateReader, Transaction } from '@lockstep/state-machine';
import { confirmKey } from '@lockstep/state-machine/internal';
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
import { holdPlaceOf } from './locks/recognize.ts';
import { readablePrefixes } from './tenant-view.ts';

/** A transaction's uncommitted view of the keys. Only `commit` writes to the state. */
export class Draft {
  readonly reader: StateReader;
  readonly tenant: Tenant | undefined;
  /** The number of keys that prefix scans have visited. */
  scanned = 0;
  readonly #revision: Revision;
  /** In the order of the operations. Undefined: deleted. */
  readonly #changes = new Map<ByteString, EntryRecord | undefined>();
  /** Keys that a session acquired, and whether it held them already. */
  #acquired: Map<ByteString, 'granted' | 'repeated'> | undefined;
  /** Keys that a write found as it wanted them. */
  readonly #confirmed: ByteString[] = [];

  /** Changes will have `revision`. */
  constructor(reader: StateReader, revision: Revision, tenant?: Tenant) {
    this.reader = reader;
    this.tenant = tenant;
    this.#revision = revision;
  }

  get changedKeys(): Iterable<ByteString> {
    return this.#changes.keys();
  }

  get(key: ByteString): EntryRecord | undefined {
    return this.#changes.has(key) ? this.#changes.get(key) : this.reader.get(ENTRIES, key);
  }

  under(prefix: ByteString): Pair[] {
    const stored = pairsUnder(this.reader, prefix);
    this.scanned += stored.length + this.#changes.size;
    if (this.#changes.size === 0) return stored;
    const pairs = stored.filter(([key]) => !this.#changes.has(key));
    for (const [key, record] of this.#changes) {
      if (record !== undefined && key.startsWith(prefix)) pairs.push([key, record]);
    }
    return pairs.sort(([a], [b]) => ascending(a, b));
  }

  /** The keys under a prefix that the client may read. Undefined if there are too many to scan. */
  readable(prefix: ByteString): Pair[] | undefined {
    const parts = readablePrefixes(this.tenant, prefix);
    return parts.length === 1 ? this.under(parts[0]!) : parts.flatMap((part) => this.under(part));
  }

  /** A write that changes nothing leaves the index alone. */
  put(key: ByteString, entry: Entry): EntryRecord {
    const before = this.get(key);
    if (before !== undefined && isSame(before.value, entry)) {
      this.#confirmed.push(key);
      return before;
    }
    const record = {
      value: { ...entry, value: copyBytes(entry.value) },
      createRevision: before?.createRevision ?? this.#revision,
      modRevision: this.#revision,
    };
    this.#changes.set(key, record);
    return record;
  }

  acquire(key: ByteString, entry: Entry): EntryRecord {
    this.#acquired ??= new Map();
    if (this.get(key)?.value.session !== entry.session) this.#acquired.set(key, 'granted');
    else if (!this.#acquired.has(key)) this.#acquired.set(key, 'repeated');
    return this.put(key, entry);
  }

  delete(key: ByteString): void {
    if (this.get(key) !== undefined) this.#changes.set(key, undefined);
    else this.#confirmed.push(key);
  }

  /** True if the commit ends the grant of the key's current holder. */
  endsHold(key: ByteString): boolean {
    if (!this.reader.get(ENTRIES, key)?.value.session) return false;
    return !this.get(key)?.value.session || this.#acquired?.get(key) === 'granted';
  }

  commit(tx: Transaction): void {
    const deleted: ByteString[] = [];
    for (const [key, after] of this.#changes) {
      if (tx.get(ENTRIES, key) === undefined) {
        if (after !== undefined || tx.featureLevel < SINCE.consulTxnV2) continue;
        // As in Consul, a key that is created and deleted again raises the index of its prefix.
        putEntry(tx, key, NO_ENTRY.value);
      }
      if (this.endsHold(key)) tx.delete(...holdPlaceOf(key));
      if (after === undefined || after.createRevision === this.#revision) deleted.push(key);
    }
    for (const key of this.#confirmed) confirmKey(tx, ENTRIES, key);
    deleteEntries(tx, deleted);
    for (const [key, after] of this.#changes) if (after) putEntry(tx, key, after.value);
    for (const key of this.#acquired?.keys() ?? []) this.#hold(tx, key);
  }

  /** A repeated acquire keeps the token. It writes the hold too, which voids older releases. */
  #hold(tx: Transaction, key: ByteString): void {
    const session = this.get(key)?.value.session;
    if (!session) return;
    const place = holdPlaceOf(key);
    const hold = tx.get(...place)?.value ?? { session, since: tx.time, ownsEntry: false };
    tx.put(...place, hold, { lease: leaseOfSession(tx, session)! });
  }
}

const isSame = (a: Entry, b: Entry): boolean =>
  a.flags === b.flags &&
  a.lockIndex === b.lockIndex &&
  a.session === b.session &&
  equalBytes(a.value, b.value);
