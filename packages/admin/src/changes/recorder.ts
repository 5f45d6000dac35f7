import { BLANK, type Journal, Kind } from '@lockstep/journal/internal';
import { type ByteString, NameMap } from '@lockstep/model';
import { type KeyStore, memberName, type Replica } from '@lockstep/replica';
import type { AnyKeyspace, AppliedTransaction, ChangeEvent } from '@lockstep/state-machine';
import { trackedOf } from '@lockstep/state-machine/internal';
import { AdminCaller } from '../clients/admin-caller.ts';
import { identityOf } from '../clients/identity.ts';
import { encodeClient } from '../history/records.ts';
import { ownerOfKey } from '../tenants/tenant-scope.ts';
import { ALL_KEYS, appendChange, encodeSides, isUnder, PREFIX_BYTES_MAX } from './format.ts';

const REASON_LENGTH_MAX = 500;
const HELLO_SEQUENCE = 1;
/** Bounds the work in apply, and stays below what the journal buffers. All members must agree. */
const TRANSACTION_BYTES_MAX = 6 * 1024 * 1024;
const RECORD_COST = 500;

type Change = readonly [store: KeyStore, key: ByteString, sides: ByteString];

function commonPrefix(a: ByteString, b: ByteString): ByteString {
  let length = 0;
  while (length < Math.min(a.length, PREFIX_BYTES_MAX) && a[length] === b[length]) length++;
  return a.slice(0, length);
}

interface TrackedStore {
  readonly store: KeyStore;
  readonly prefixes: readonly ByteString[];
}

/** Appends the changes under tracked prefixes to the journal. It runs during apply. */
export class ChangeRecorder {
  /** False while no prefix is tracked. `applied` then need not be called. */
  isOn = false;
  readonly stores: readonly KeyStore[];
  readonly #replica: Replica;
  readonly #journal: Journal;
  readonly #tracked = new Map<AnyKeyspace, TrackedStore>();
  #isFlushDue = false;

  constructor(replica: Replica, journal: Journal, stores: readonly KeyStore[]) {
    this.#replica = replica;
    this.#journal = journal;
    this.stores = stores;
  }

  /** Call it whenever the list of tracked prefixes may have changed. */
  reload(): void {
    const all = trackedOf(this.#replica.state);
    this.#tracked.clear();
    for (const store of this.stores) {
      const prefixes = all.flatMap((one) => (one.keyspace === store.keyspace.id ? one.prefix : []));
      if (store.settings && prefixes.length > 0)
        this.#tracked.set(store.keyspace, { store, prefixes });
    }
    this.isOn = this.#tracked.size > 0;
  }

  /** Call it last, so that the file that covers a revision has its last change. */
  applied(transaction: AppliedTransaction): void {
    const changes: Change[] = [];
    let touched: Map<KeyStore, NameMap<ChangeEvent>> | undefined;
    for (const event of transaction.events) {
      if (event.kind !== 'change' && event.kind !== 'clear') continue;
      const tracked = this.#tracked.get(event.keyspace);
      if (tracked === undefined) continue;
      const { store, prefixes } = tracked;
      if (event.kind === 'clear') {
        changes.push([store, ALL_KEYS, '']);
        continue;
      }
      const key = store.settings!.keyOf?.(event.key) ?? event.key;
      if (key === ALL_KEYS || !prefixes.some((prefix) => isUnder(store, prefix, key))) continue;
      touched ??= new Map();
      const first = touched.get(store) ?? new NameMap<ChangeEvent>();
      touched.set(store, first);
      if (!first.has(event.key)) first.set(event.key, event);
    }
    for (const [store, first] of touched ?? [])
      for (const one of this.#differences(store, first, TRANSACTION_BYTES_MAX / touched!.size))
        changes.push(one);
    if (changes.length > 0) this.#append(transaction, changes);
  }

  /** `first` has each record's first event. Keys with a lease are locks or sessions. */
  #differences(store: KeyStore, first: NameMap<ChangeEvent>, bytesMax: number): Change[] {
    const { state } = this.#replica;
    const { keyspace, settings } = store;
    const changes: Change[] = [];
    let bytes = 0;
    const present = (key: ByteString) => state.get(keyspace, key);
    const former = (key: ByteString) => (first.has(key) ? first.get(key)!.previous : present(key));
    const keys = [...first.values()].map(({ key }) => settings!.keyOf?.(key) ?? key).sort();
    for (const [at, key] of keys.entries()) {
      if (key === keys[at - 1]) continue;
      const [before, after] = [former, present].map((get) => settings!.read(get, key, state));
      if (before?.isLeased !== false && after?.isLeased !== false) continue;
      if (before?.modRevision === after?.modRevision && before?.isLeased === after?.isLeased)
        continue;
      const sides = encodeSides([before, after]);
      bytes += RECORD_COST + key.length + sides.length;
      if (bytes > bytesMax) return [[store, ALL_KEYS, commonPrefix(keys[0]!, keys.at(-1)!)]];
      changes.push([store, key, sides]);
    }
    return changes;
  }

  #append(transaction: AppliedTransaction, changes: readonly Change[]): void {
    const { state } = this.#replica;
    const { origin, revision: position, wall: at } = transaction;
    const [client, reason] = this.#authorOf(transaction) ?? ['', ''];
    const owner = origin === 0 ? '' : memberName(state, origin);
    const shared = { ...BLANK, kind: Kind.Changed, position, at, owner, token: changes.length };
    for (const [index, [store, key, sides]] of changes.entries()) {
      const tenant = ownerOfKey(state, store, key);
      const head = { ...shared, ms: index, protocol: store.name, key, tenant };
      appendChange(this.#journal, head, sides, reason, client);
    }
    // A replay of the log restores everything but the author.
    if (client === '' || this.#isFlushDue) return;
    this.#isFlushDue = true;
    queueMicrotask(() => {
      this.#isFlushDue = false;
      void this.#journal.flush();
    });
  }

  #authorOf(transaction: AppliedTransaction): [client: ByteString, reason: string] | undefined {
    const { applying, clients, member } = this.#replica;
    // Before this run's hello, a sequence is that of an earlier run's command.
    if (transaction.origin !== member || applying?.waiterOf(HELLO_SEQUENCE)) return undefined;
    const caller = applying?.waiterOf(transaction.sequence)?.caller;
    const admin = caller instanceof AdminCaller ? caller : undefined;
    const client = admin?.client ?? clients?.authorOf(transaction);
    if (client === undefined) return undefined;
    const identity = identityOf(this.#replica, client);
    const user = identity.user ?? client.connection.certificateName ?? admin?.login;
    const reason = admin?.reason?.slice(0, REASON_LENGTH_MAX) ?? '';
    return [encodeClient({ ...identity, ...(user && { user }) }), reason];
  }
}
