import { BLANK, type Journal, Kind } from '@lockstep/journal';
import type { KeyStore, Replica } from '@lockstep/replica';
import { memberName } from '@lockstep/replica';
import type { AppliedTransaction } from '@lockstep/state-machine';
import {
  differencesOf,
  keepsVersions,
  type TrackedKeyspaces,
  trackedKeyspaces,
} from '@lockstep/state-machine';
import { AdminCaller } from '../../clients/admin-caller.ts';
import { ownerOfKey } from '../../tenants/tenant-scope.ts';
import { type Author, authorOf, NO_AUTHOR } from '../authors.ts';
import { ALL_KEYS, appendChange } from './format.ts';

const HELLO_SEQUENCE = 1;

/** Appends the changes that the state does not keep to the journal. It runs during apply. */
export class JournalRecorder {
  readonly #replica: Replica;
  readonly #journal: Journal;
  readonly #stores: readonly KeyStore[];
  #tracked: TrackedKeyspaces = new Map();
  #featureLevel = 0;
  #isFlushDue = false;

  constructor(replica: Replica, journal: Journal, stores: readonly KeyStore[]) {
    this.#replica = replica;
    this.#journal = journal;
    this.#stores = stores;
  }

  /** Call it whenever the list of tracked prefixes may have changed. */
  reload(): void {
    const { state } = this.#replica;
    const readers = this.#stores.flatMap(({ keyspace, settings }) =>
      settings && !keepsVersions(state, keyspace) ? [[keyspace, settings] as const] : [],
    );
    this.#tracked = trackedKeyspaces(state, readers);
    this.#featureLevel = state.featureLevel;
  }

  /** Call it last, so that the file that covers a revision has its last change. */
  applied(transaction: AppliedTransaction): void {
    if (this.#tracked.size > 0) this.#record(transaction);
  }

  #record(transaction: AppliedTransaction): void {
    const { state } = this.#replica;
    if (state.featureLevel !== this.#featureLevel) this.reload();
    const changes = differencesOf(state, this.#tracked, transaction.events);
    if (changes.length === 0) return;
    const { origin, revision: position, wall: at } = transaction;
    const { client, reason } = this.#authorOf(transaction);
    const owner = origin === 0 ? '' : memberName(state, origin);
    const shared = { ...BLANK, kind: Kind.Changed, position, at, owner, token: changes.length };
    for (const [index, { keyspace, key: name, sides }] of changes.entries()) {
      const store = this.#stores.find((one) => one.keyspace === keyspace)!;
      const key = sides === undefined ? ALL_KEYS : name;
      const tenant = ownerOfKey(state, store, key);
      const head = { ...shared, ms: index, protocol: store.name, key, tenant };
      appendChange(this.#journal, head, sides ?? name, reason, client);
    }
    // A replay of the log restores everything but the author.
    if (client === '' || this.#isFlushDue) return;
    this.#isFlushDue = true;
    queueMicrotask(() => {
      this.#isFlushDue = false;
      void this.#journal.flush();
    });
  }

  #authorOf(transaction: AppliedTransaction): Author {
    const { applying, clients, member } = this.#replica;
    // Before this run's hello, a sequence is that of an earlier run's command.
    if (transaction.origin !== member || applying.waiterOf(HELLO_SEQUENCE)) return NO_AUTHOR;
    const caller = applying.waiterOf(transaction.sequence)?.caller;
    const admin = caller instanceof AdminCaller ? caller : undefined;
    return authorOf(this.#replica, admin?.client ?? clients.authorOf(transaction), admin);
  }
}
