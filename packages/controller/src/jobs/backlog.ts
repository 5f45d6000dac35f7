// In a burst, starts go before records. While an owner has many orders that it has not begun, the
// reports of its other runs wait for their step. That one step then records the start and the end
// of a short run, and gives the next order. Each report waits at most until its job's own wake.
import type { Folder } from '../formats/keys.ts';
import type { Now } from '../store.ts';

/** Enough to keep an instance busy while further orders go through the log. */
export const ORDERS_AHEAD = 256;

/** When the first and the latest report of a run were seen. */
export interface Reported {
  readonly first: Now;
  readonly latest: Now;
}

interface Owner {
  readonly name: string;
  /** How many of its orders have no report. */
  unbegun: number;
  readonly reported: Map<Folder, Reported>;
}

export class Backlog {
  readonly #ordersAhead: number;
  readonly #owners = new Map<string, Owner>();
  readonly #ownerOf = new Map<Folder, Owner>();
  /** The owners that have reports. */
  readonly #reporting = new Set<Owner>();
  /** Keys change without a time, so `stamp` dates these reports. */
  #unstamped: Folder[] = [];

  constructor(ordersAhead: number) {
    this.#ordersAhead = ordersAhead;
  }

  get hasWork(): boolean {
    return this.#unstamped.length > 0 || this.#reporting.values().some(this.#hasRoom);
  }

  /** The job has an order without a report. Call `remove` before its next step. */
  add(job: Folder, name: string): void {
    const owner = this.#owners.get(name) ?? { name, unbegun: 0, reported: new Map() };
    owner.unbegun++;
    this.#owners.set(name, owner);
    this.#ownerOf.set(job, owner);
  }

  remove(job: Folder): Reported | undefined {
    const owner = this.#ownerOf.get(job);
    if (owner === undefined) return undefined;
    const reported = owner.reported.get(job);
    this.#ownerOf.delete(job);
    if (!owner.reported.delete(job)) owner.unbegun--;
    if (owner.reported.size > 0) return reported;
    this.#reporting.delete(owner);
    if (owner.unbegun === 0) this.#owners.delete(owner.name);
    return reported;
  }

  /** The job's report has changed. Returns whether `due` will yield the job. */
  noteReport(job: Folder): boolean {
    return this.#ownerOf.has(job) && this.#unstamped.push(job) > 0;
  }

  /** Call it before any step. `onBegun` gets the owner of each run that has begun. */
  stamp(now: Now, onBegun: (owner: string) => void): void {
    for (const job of this.#unstamped) {
      const owner = this.#ownerOf.get(job);
      if (owner === undefined) continue;
      const first = owner.reported.get(job)?.first;
      owner.reported.set(job, { first: first ?? now, latest: now });
      if (first !== undefined) continue;
      owner.unbegun--;
      this.#reporting.add(owner);
      onBegun(owner.name);
    }
    this.#unstamped = [];
  }

  /** The jobs whose reports need not wait. Owners take turns, each with its oldest report. */
  *due(): Generator<Folder> {
    for (const owner of this.#reporting) {
      if (!this.#hasRoom(owner)) continue;
      this.#reporting.delete(owner);
      this.#reporting.add(owner);
      yield owner.reported.keys().next().value!;
    }
  }

  readonly #hasRoom = ({ unbegun }: Owner): boolean => unbegun < this.#ordersAhead;
}
