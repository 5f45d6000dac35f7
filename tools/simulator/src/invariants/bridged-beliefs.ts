import type { World } from '../world.ts';
import type { BridgedPlaces } from './bridged-places.ts';

/** A poller that was refused within this time still counts as a user of the lock. */
const POLLING_MS = 3000;

/**
 * OneHolder from the clients' view. A client does not check again once it holds the lock. So adding
 * a bridge cannot take the lock from it, and removing one must not create a second holder.
 */
export class BridgedBeliefs {
  readonly #world: World;
  readonly #name: string;
  readonly #believers = new Set<string>();
  /** When each poller was last refused under the bridge. */
  readonly #refusedAt = new Map<string, number>();
  /** The clients that held or waited when the bridge was removed. */
  #former = new Set<string>();

  constructor(world: World, name: string) {
    this.#world = world;
    this.#name = name;
  }

  refused(owner: string, time: number): void {
    this.#refusedAt.set(owner, time);
  }

  /** `waiters` have no record. A lock that nobody held or queued for has no users. */
  removed(places: BridgedPlaces, waiters: readonly string[], wasUsed: boolean, time: number): void {
    const pollers = [...this.#refusedAt].filter(([, at]) => time - at < POLLING_MS);
    const users = [...places.claimants(), ...waiters, ...pollers.map(([owner]) => owner)];
    this.#former = new Set(wasUsed ? users : []);
    this.#refusedAt.clear();
  }

  check(places: BridgedPlaces, isBound: boolean): void {
    const present = places.claimants();
    for (const id of this.#believers) {
      if (present.includes(id)) continue;
      this.#believers.delete(id);
      this.#former.delete(id);
    }
    for (const id of [...places.holders().map((one) => one.id), ...places.queueJumpers()]) {
      this.#believers.add(id);
      this.#refusedAt.delete(id);
    }
    const [one, other] = [...this.#believers].filter((id) => isBound || this.#former.has(id));
    if (other === undefined) return;
    const when = isBound ? '' : ', after the bridge was removed under them';
    this.#world.fail('OneHolder', `${this.#name}: ${one} and ${other} hold${when}`);
  }
}
