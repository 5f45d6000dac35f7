// Who has the remainders of all groups, so that twelve groups of one partition spread over three
// instances. A new leader gathers this again from the plans.
import type { Folder } from '../formats/keys.ts';

export class Remainders {
  readonly #ownersOf = new Map<Folder, readonly string[]>();
  readonly #counts = new Map<string, number>();
  /** Since it was last reset, a change has made it worthwhile to step the other groups. */
  hasChanged = false;

  /** How many remainders the owner has in the other groups. */
  of(owner: string, group: Folder): number {
    const own = this.#ownersOf.get(group)?.filter((one) => one === owner).length ?? 0;
    return (this.#counts.get(owner) ?? 0) - own;
  }

  note(group: Folder, owners: readonly string[]): void {
    const before = this.#ownersOf.get(group) ?? [];
    if (before.length === owners.length && before.every((one, at) => one === owners[at])) return;
    for (const owner of before) this.#count(owner, -1);
    for (const owner of owners) this.#count(owner, 1);
    if (owners.length === 0) this.#ownersOf.delete(group);
    else this.#ownersOf.set(group, owners);
    this.hasChanged = true;
  }

  /** The groups that have a remainder. */
  groups(): Iterable<Folder> {
    return this.#ownersOf.keys();
  }

  #count(owner: string, step: number): void {
    const count = (this.#counts.get(owner) ?? 0) + step;
    if (count === 0) this.#counts.delete(owner);
    else this.#counts.set(owner, count);
  }
}
