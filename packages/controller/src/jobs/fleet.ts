// Chooses the instance for a run, so that runs spread. It holds only hints, which a new leader
// gathers again.
import type { Folder } from '../formats/keys.ts';
import type { JobTerms, Offer } from '../formats/offers.ts';

/** An instance that has let a run wait comes last for this long. */
const SLOW_MS = 30_000;

export class Fleet {
  readonly #ownerOf = new Map<Folder, string>();
  readonly #runs = new Map<string, number>();
  /** By lease, which stands for a process. */
  readonly #slowUntil = new Map<bigint, number>();
  /** When an owner that has runs last began one. */
  readonly #begunAt = new Map<string, number>();
  #turn = 0;

  /** The runs that are given or running. */
  get size(): number {
    return this.#ownerOf.size;
  }

  /** Notes who has a job's run now. */
  note(job: Folder, owner: string | undefined): void {
    const before = this.#ownerOf.get(job);
    if (before !== undefined) this.#count(before, -1);
    if (owner === undefined) this.#ownerOf.delete(job);
    else {
      this.#ownerOf.set(job, owner);
      this.#count(owner, 1);
    }
  }

  noteBegun(owner: string, now: number): void {
    if (this.#runs.has(owner)) this.#begunAt.set(owner, now);
  }

  begunAt(owner: string): number {
    return this.#begunAt.get(owner) ?? 0;
  }

  noteSlow({ stored }: Offer<JobTerms>, now: number): void {
    for (const [lease, until] of this.#slowUntil) if (until < now) this.#slowUntil.delete(lease);
    this.#slowUntil.set(stored.lease, now + SLOW_MS);
  }

  /** The offer whose owner has the fewest runs. Equal ones take turns. `shunned` comes last. */
  choose(
    offers: readonly Offer<JobTerms>[],
    shunned: string | undefined,
    now: number,
  ): Offer<JobTerms> | undefined {
    const costs = offers.map(({ id, owner, stored }) => {
      const isSlow = (this.#slowUntil.get(stored.lease) ?? 0) > now;
      const rank = 2 * Number(id === shunned) + Number(isSlow);
      return rank * (this.size + 1) + (this.#runs.get(owner) ?? 0);
    });
    const least = costs.reduce((a, b) => Math.min(a, b), Infinity);
    const best = offers.filter((_, at) => costs[at] === least);
    return best[this.#turn++ % best.length];
  }

  #count(owner: string, step: number): void {
    const count = (this.#runs.get(owner) ?? 0) + step;
    this.#runs.set(owner, count);
    if (count > 0) return;
    this.#runs.delete(owner);
    this.#begunAt.delete(owner);
  }
}
