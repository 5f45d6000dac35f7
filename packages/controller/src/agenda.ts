// Which jobs and groups need a step, now or at a later time.
import type { Folder } from './formats/keys.ts';
import type { Now } from './store.ts';

export class Agenda {
  readonly #ready = new Set<Folder>();
  readonly #later = new Map<Folder, Partial<Now>>();
  /** No later than the earliest of `#later`, by each clock. */
  #first = { wall: Infinity, steady: Infinity };

  add(folder: Folder): void {
    this.#ready.add(folder);
  }

  /** Replaces the folder's earlier wish. */
  plan(folder: Folder, wake: Partial<Now> | undefined): void {
    if (wake?.wall === undefined && wake?.steady === undefined) this.#later.delete(folder);
    else {
      this.#later.set(folder, wake);
      this.#lower(wake);
    }
  }

  /** The folders that need a step. Each leaves the agenda as it is yielded. */
  *due(now: Now): Generator<Folder> {
    if (this.#waitMs(now) <= 0) {
      this.#first = { wall: Infinity, steady: Infinity };
      for (const [folder, wake] of this.#later) {
        const { wall = Infinity, steady = Infinity } = wake;
        if (wall > now.wall && steady > now.steady) this.#lower(wake);
        else {
          this.#later.delete(folder);
          this.#ready.add(folder);
        }
      }
    }
    for (const folder of this.#ready) {
      this.#ready.delete(folder);
      yield folder;
    }
  }

  /** How long until `due` may yield something. */
  waitMs(now: Now): number {
    return this.#ready.size > 0 ? 0 : Math.max(0, this.#waitMs(now));
  }

  #waitMs(now: Now): number {
    return Math.min(this.#first.wall - now.wall, this.#first.steady - now.steady);
  }

  #lower({ wall = Infinity, steady = Infinity }: Partial<Now>): void {
    this.#first.wall = Math.min(this.#first.wall, wall);
    this.#first.steady = Math.min(this.#first.steady, steady);
  }
}
