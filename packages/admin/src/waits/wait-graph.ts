// The wait-for graph. One wait leads to another if a holder of its lock is the other's worker.
import type { ByteString, Sliced } from '@lockstep/model';
import type { LockSource } from '../locks/lock-source.ts';
import { isBlockedBy, type Worker } from './workers.ts';

export interface AwaitedLock {
  readonly source: LockSource;
  readonly key: ByteString;
  readonly holders: readonly Worker[];
  readonly isSemaphore: boolean;
}

export interface Wait {
  readonly lock: AwaitedLock;
  readonly worker: Worker;
}

/** A trait with more waits belongs to a pool or a proxy, and not to one worker. */
const WAITS_PER_TRAIT_MAX = 32;

export class WaitGraph {
  readonly #byTrait = new Map<string, Wait[]>();

  constructor(waits: readonly Wait[]) {
    for (const wait of waits) {
      for (const trait of wait.worker.traits) {
        const known = this.#byTrait.get(trait);
        if (known === undefined) this.#byTrait.set(trait, [wait]);
        else known.push(wait);
      }
    }
  }

  /** The waits that block a holder. A trait that `other` has too identifies neither of them. */
  waitsOf(holder: Worker, other?: Worker): Wait[] {
    return holder.traits.flatMap((trait) => {
      const waits = this.#byTrait.get(trait) ?? [];
      if (waits.length > WAITS_PER_TRAIT_MAX || other?.traits.includes(trait)) return [];
      return waits.filter(({ worker }) => isBlockedBy(holder, worker));
    });
  }

  /** One cycle among these waits, in order; empty if there is none. */
  *cycleIn(waits: readonly Wait[]): Sliced<Wait[]> {
    /** For each wait that may never end: the waits of each holder of its lock. */
    const stuck = new Map<Wait, Wait[][]>();
    for (const wait of waits) {
      const { lock, worker } = wait;
      const elsewhere = (holder: Worker): Wait[] =>
        this.waitsOf(holder, worker).filter((one) => one.lock !== lock);
      stuck.set(wait, lock.holders.map(elsewhere));
      yield;
    }
    const isStuck = (own: readonly Wait[]): boolean => own.some((wait) => stuck.has(wait));
    for (let size = -1; size !== stuck.size;) {
      size = stuck.size;
      for (const [wait, holders] of stuck) {
        const canEnd = !holders.some(isStuck) || (wait.lock.isSemaphore && !holders.every(isStuck));
        if (canEnd) stuck.delete(wait);
        yield;
      }
    }
    const path: Wait[] = [];
    let [next] = stuck.keys();
    while (next !== undefined && !path.includes(next)) {
      path.push(next);
      next = stuck
        .get(next)!
        .flat()
        .find((wait) => stuck.has(wait));
    }
    return next === undefined ? [] : path.slice(path.indexOf(next));
  }
}
