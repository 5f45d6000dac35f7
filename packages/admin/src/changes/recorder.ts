import { BLANK, type Journal, Kind } from '@lockstep/journal/internal';
import { type ByteString, NameMap } from '@lockstep/model';
import { type KeyStore, memberName, type Replica } from '@lockstep/replica';
import type { AnyKeyspace, AppliedTransaction, ChangeEvent } from '@lockstep/state-machine';
import { trackedOf } from '@lockstep/state-machine/internal';
import { AdminCaller } from '../clients/admin-caller.ts';
import { identityOf } from '../clients/identity.ts';
import { encodeClient } from '../history/records.ts';
import { ownerOfKey } from '../tenants/tenant-scope.ts';
import { ALL_KEYS, appendChange, encodeSides, type Sides } from './format.ts';

const REASON_LENGTH_MAX = 500;
const HELLO_SEQUENCE = 1;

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
    const changes: [KeyStore, ByteString, Sides][] = [];
    let touched: Map<KeyStore, NameMap<ChangeEvent>> | undefined;
    for (const event of transaction.events) {
      if (event.kind !== 'change' && event.kind !== 'clear') continue;
      const tracked = this.#tracked.get(event.keyspace);
      if (tracked === undefined) continue;
      const { store, prefixes } = tracked;
      if (event.kind === 'clear') {
        changes.push([store, ALL_KEYS, [undefined, undefined]]);
        continue;
      }
      const key = store.settings!.keyOf?.(event.key) ?? event.key;
      if (key === ALL_KEYS || !prefixes.some((prefix) => key.startsWith(prefix))) continue;
      touched ??= new Map();
      const first = touched.get(store) ?? new NameMap<ChangeEvent>();
      touched.set(store, first);
      if (!first.has(event.key)) first.set(event.key, event);
    }
    for (const [store, first] of touched ?? [])
      for (const [key, sides] of this.#differences(store, first)) changes.push([store, key, sides]);
    if (changes.length > 0) this.#append(transaction, changes);
  }

  /** `first` has each record's first event. Keys with a lease are locks or sessions. */
  *#differences(
    { keyspace, settings }: KeyStore,
    first: NameMap<ChangeEvent>,
  ): Iterable<[ByteString, Sides]> {
    const present = (key: ByteString) => this.#replica.state.get(keyspace, key);
    const former = (key: ByteString) => (first.has(key) ? first.get(key)!.previous : present(key));
    const keys = [...first.values()].map(({ key }) => settings!.keyOf?.(key) ?? key).sort();
    for (const [at, key] of keys.entries()) {
      if (key === keys[at - 1]) continue;
      const [before, after] = [settings!.read(former, key), settings!.read(present, key)];
      if (before?.isLeased !== false && after?.isLeased !== false) continue;
      if (before?.modRevision !== after?.modRevision || before?.isLeased !== after?.isLeased)
        yield [key, [before, after]];
    }
  }

  #append(
    transaction: AppliedTransaction,
    changes: readonly [KeyStore, ByteString, Sides][],
  ): void {
    const { state } = this.#replica;
    const { origin, revision: position, wall: at } = transaction;
    const [client, reason] = this.#authorOf(transaction) ?? ['', ''];
    const owner = origin === 0 ? '' : memberName(state, origin);
    const shared = { ...BLANK, kind: Kind.Changed, position, at, owner, token: changes.length };
    for (const [index, [store, key, sides]] of changes.entries()) {
      const tenant = ownerOfKey(state, store, key);
      const head = { ...shared, ms: index, protocol: store.name, key, tenant };
      appendChange(this.#journal, head, encodeSides(sides), reason, client);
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
