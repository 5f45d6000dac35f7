import type { Journal } from '@lockstep/journal';
import type { KeyStore, Replica } from '@lockstep/replica';
import type { AppliedTransaction } from '@lockstep/state-machine';
import { changesTracking, trackedOf } from '@lockstep/state-machine';
import { authorAdder } from './authors.ts';
import { JournalRecorder } from './journal/recorder.ts';

/** This member's part in recording changes. It does nothing while no prefix is tracked. */
export class ChangeRecorder {
  readonly stores: readonly KeyStore[];
  readonly #replica: Replica;
  readonly #journal: JournalRecorder;

  constructor(replica: Replica, journal: Journal, stores: readonly KeyStore[]) {
    this.#replica = replica;
    this.#journal = new JournalRecorder(replica, journal, stores);
    this.stores = stores;
  }

  /** Call it whenever the state was replaced. */
  reload(): void {
    const { state, clients } = this.#replica;
    const tracked = new Set(trackedOf(state).map(({ keyspace }) => keyspace));
    const protocols = this.stores.flatMap(({ name, keyspace }) =>
      tracked.has(keyspace.id) ? name.split('/', 1) : [],
    );
    const adder = protocols.length > 0 ? authorAdder(this.#replica, new Set(protocols)) : undefined;
    if (clients !== undefined) clients.addAuthor = adder;
    this.#journal.reload();
  }

  applied(transaction: AppliedTransaction): void {
    if (changesTracking(transaction)) this.reload();
    this.#journal.applied(transaction);
  }
}
