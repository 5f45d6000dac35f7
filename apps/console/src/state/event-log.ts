import type { ClusterEvent, LockEvent } from '@lockstep/admin/api';

/** Each source has its own limit, so that busy locks cannot push out a leader change. */
const LOCK_EVENTS_MAX = 5000;
const CLUSTER_EVENTS_MAX = 500;

/** `gap` is the console's own note that lock events are missing. */
type Notice = Omit<ClusterEvent, 'kind'> & { readonly kind: ClusterEvent['kind'] | 'gap' };

export type LoggedEvent = { readonly id: string } & (
  | { readonly source: 'lock'; readonly event: LockEvent }
  | { readonly source: 'cluster'; readonly event: Notice }
);

export class EventLog {
  /** The total number of events received. */
  received = 0;
  #locks: LoggedEvent[] = [];
  readonly #cluster = new Map<string, LoggedEvent>();

  addLockEvents(events: readonly LockEvent[]): void {
    for (const event of events) {
      this.#locks.push({ id: String(this.received++), source: 'lock', event });
    }
    if (this.#locks.length > 2 * LOCK_EVENTS_MAX) this.#locks = this.#locks.slice(-LOCK_EVENTS_MAX);
  }

  /** Skips duplicates. Ids include the time, because a restarted member resets the sequence. */
  addClusterEvents(events: readonly Notice[]): void {
    for (const event of events) {
      const id = `${event.at}/${event.sequence}`;
      if (this.#cluster.has(id)) continue;
      this.received++;
      this.#cluster.set(id, { id, source: 'cluster', event });
      if (this.#cluster.size > CLUSTER_EVENTS_MAX) {
        this.#cluster.delete(this.#cluster.keys().next().value!);
      }
    }
  }

  addGap(at: number): void {
    const text = 'The console reloaded all locks. Lock events just before this may be missing.';
    this.addClusterEvents([{ kind: 'gap', sequence: -1, at, level: 'info', text }]);
  }

  newestFirst(): LoggedEvent[] {
    const all = [...this.#cluster.values(), ...this.#locks.slice(-LOCK_EVENTS_MAX)];
    return all.sort((a, b) => a.event.at - b.event.at).reverse();
  }
}
