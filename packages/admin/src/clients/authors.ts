// Remembers which of this member's clients asked for a lock or last renewed a lease. That names
// holders whose connection renews nothing, or has closed. Nothing of it is in the log.
import type { ByteString, LeaseHandle, Sliced } from '@lockstep/model';
import type { Client, Clients, Replica } from '@lockstep/replica';
import { KeyTable } from '@lockstep/state-machine';
import type { ClientIdentity } from '../api.ts';
import type { Applying } from '../locks/applying.ts';
import { AUTHORED_BYTES_MAX } from './identify.ts';
import { identityOf } from './identity.ts';

/** For each protocol's locks, and for all leases. Later ones are not remembered. */
const REMEMBERED_MAX = 200_000;
const PARTIES_PER_LOCK_MAX = 2000;

/** One client. When it ends, only its description stays, so that its connection can be freed. */
export interface Author {
  client: Client | undefined;
  closed?: { readonly identity: ClientIdentity; readonly at: number };
  /** As the journal stores it. */
  described?: {
    readonly text: ByteString;
    readonly at: number;
    readonly tenant: string | undefined;
    readonly user: ByteString | undefined;
    readonly name: ByteString | undefined;
    readonly library: ByteString | undefined;
  };
}

export class Authors {
  readonly #replica: Replica;
  readonly #clients: Clients;
  readonly #authors = new WeakMap<Client, Author>();
  readonly #ofLeases = new Map<LeaseHandle, Author>();

  constructor(replica: Replica, clients: Clients) {
    this.#replica = replica;
    this.#clients = clients;
  }

  /** The client of this member that sent the transaction that is being applied. */
  current({ transaction }: Applying): Author | undefined {
    const client = transaction && this.#clients.authorOf(transaction);
    return client && (this.#authors.get(client) ?? this.#add(client));
  }

  ofLease(handle: LeaseHandle): Author | undefined {
    return this.#ofLeases.get(handle);
  }

  ended(client: Client): void {
    const { leases = [] } = client.connection.describe();
    if (leases.length === 0 && !this.#authors.has(client)) return;
    const author = this.#add(client);
    for (const handle of leases) {
      const hasRoom = this.#ofLeases.size < REMEMBERED_MAX || this.#ofLeases.has(handle);
      if (hasRoom && this.#replica.state.lease(handle)) this.#ofLeases.set(handle, author);
    }
  }

  *sweep(): Sliced<void> {
    for (const handle of this.#ofLeases.keys()) {
      if (this.#replica.state.lease(handle) === undefined) this.#ofLeases.delete(handle);
      yield;
    }
  }

  #add(client: Client): Author {
    const author = this.#authors.get(client) ?? { client };
    this.#authors.set(client, author);
    if (client.hasEnded) {
      author.client = undefined;
      author.closed = { identity: identityOf(this.#replica, client), at: this.#replica.state.time };
    }
    return author;
  }
}

interface Party {
  readonly key: ByteString;
  readonly owner: ByteString;
  readonly author: Author;
}

interface Parties {
  readonly key: ByteString;
  list: Party[];
}

const NOBODY: Party[] = [];

function listOf(parties: Party | Parties | undefined): Party[] {
  if (parties === undefined) return NOBODY;
  return 'list' in parties ? parties.list : [parties];
}

/** The authors of one protocol's holders and waiters. `LockSource` reports to it during apply. */
export class LockAuthors {
  readonly #authors: Authors;
  readonly #applying: Applying;
  /** Most locks have one party, and an array would more than double its memory. */
  readonly #parties = new KeyTable<Party | Parties>();
  #count = 0;
  /** The last transaction in which a client left a lock; and that lock, if it was the only one. */
  #leftIn = -1;
  #leftKey: ByteString | undefined;

  constructor(authors: Authors, applying: Applying) {
    this.#authors = authors;
    this.#applying = applying;
  }

  keys(): Iterable<ByteString> {
    return this.#parties.keys();
  }

  of(key: ByteString, owner: ByteString): Author | undefined {
    return listOf(this.#parties.get(key)).findLast((party) => party.owner === owner)?.author;
  }

  /** A waiter gets its lock in the transaction of the client that left, which is not its author. */
  granted(key: ByteString, owner: ByteString, waitedMs: number | undefined): Author | undefined {
    const hasLeft = this.#leftIn === this.#applying.number && (this.#leftKey ?? key) === key;
    if (hasLeft || waitedMs)
      return listOf(this.#parties.get(key)).find((one) => one.owner === owner)?.author;
    const author = this.#authors.current(this.#applying);
    if (author !== undefined) this.queued(key, owner, author);
    return author;
  }

  queued(key: ByteString, owner: ByteString, author = this.#authors.current(this.#applying)): void {
    if (author === undefined || this.#count >= REMEMBERED_MAX) return;
    if (key.length > AUTHORED_BYTES_MAX || owner.length > AUTHORED_BYTES_MAX) return;
    const parties = this.#parties.get(key);
    const party = { key, owner, author };
    if (parties === undefined) this.#parties.add(party);
    else if (!('list' in parties)) {
      this.#parties.delete(key);
      this.#parties.add({ key, list: [parties, party] });
    } else if (parties.list.length < PARTIES_PER_LOCK_MAX) parties.list.push(party);
    else return;
    this.#count++;
  }

  ended(key: ByteString, owner: ByteString): void {
    this.changed(key);
    if (this.#count === 0) return;
    const parties = listOf(this.#parties.get(key));
    const at = parties.findIndex((party) => party.owner === owner);
    if (at === -1) return;
    this.#count--;
    if (parties.length === 1) this.#parties.delete(key);
    else parties.splice(at, 1);
  }

  /** A waiter may have left. */
  changed(key: ByteString): void {
    const applied = this.#applying.number;
    this.#leftKey = this.#leftIn !== applied || this.#leftKey === key ? key : undefined;
    this.#leftIn = applied;
  }

  /** Inspectors do not report which waiter gave up, nor each lock that a flush has ended. */
  *sweep(ownersOf: (key: ByteString) => readonly ByteString[]): Sliced<void> {
    let left = this.#parties.size;
    for (const stored of this.#parties.values()) {
      const { key } = stored;
      const [parties, owners] = [listOf(stored), ownersOf(key)];
      // Node.js 26 would intern the owners of a Set, for as long as their locks exist.
      const present = parties.length > 1 ? new Set(owners) : undefined;
      const kept = parties.filter(({ owner }) => present?.has(owner) ?? owners.includes(owner));
      this.#count -= parties.length - kept.length;
      if (kept.length === 0) this.#parties.delete(key);
      else if ('list' in stored) stored.list = kept;
      if (--left === 0) return;
      yield;
    }
  }
}
