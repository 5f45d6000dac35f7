// Who has the remainders of all groups, so that twelve groups of one partition spread over three
// instances. A new leader gathers this again from the plans.
import type { Folder } from '../formats/keys.ts';

export class Remainders {
  readonly #ownersOf = new Map<Folder, readonly string[]>();
  readonly #counts = new Map<string, number>();
  /** Since it was last reset, a change has made it worthwhile to step the other groups. */
  hasChanged = false;

  /**
   * How many remainders the owner has in the other groups. It is 0 at a group's first step, so that
   * a new leader moves nothing before it has seen all groups.
   */
  of(owner: string, group: Folder): number {
    const own = this.#ownersOf.get(group)?.filter((one) => one === owner).length;
    return own === undefined ? 0 : (this.#counts.get(owner) ?? 0) - own;
  }

  /** `owners` is undefined for a group that has no instance. */
  note(group: Folder, owners: readonly string[] | undefined): void {
    const [before, now] = [this.#ownersOf.get(group) ?? [], owners ?? []];
    if (owners === undefined) this.#ownersOf.delete(group);
    else this.#ownersOf.set(group, owners);
    if (before.length === now.length && before.every((one, at) => one === now[at])) return;
    for (const owner of before) this.#count(owner, -1);
    for (const owner of now) this.#count(owner, 1);
    this.hasChanged = true;
  }

  /** The groups that have a remainder. */
  groups(): Folder[] {
    return [...this.#ownersOf].flatMap(([group, { length }]) => (length > 0 ? group : []));
  }

  #count(owner: string, step: number): void {
    const count = (this.#counts.get(owner) ?? 0) + step;
    if (count === 0) this.#counts.delete(owner);
    else this.#counts.set(owner, count);
  }
}
