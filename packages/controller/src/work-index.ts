// The jobs, groups and drains that exist. Every member keeps it as keys change, so nothing scans.
import type { ByteString } from '@lockstep/model';
import { type Drain, drainOf, type Folder, folderOfKey, partitionOfKey } from './formats/keys.ts';
import { PARTITIONS_MAX } from './formats/offers.ts';

export class WorkIndex {
  readonly #keyCounts = new Map<Folder, { readonly count: number }>();
  readonly #drains = new Map<ByteString, Drain>();
  readonly #locked = new Map<Folder, Set<number>>();

  get isEmpty(): boolean {
    return this.#keyCounts.size === 0;
  }

  /** In no order. A folder may have only keys that look like a job's or a group's. */
  folders(): Iterable<Folder> {
    return this.#keyCounts.keys();
  }

  /** The same object until one of the folder's keys changes, so it can be the key of a cache. */
  versionOf(folder: Folder): object | undefined {
    return this.#keyCounts.get(folder);
  }

  drains(): Drain[] {
    return [...this.#drains.values()];
  }

  /** The partitions whose lock was asked for since the last call, even if only for a moment. */
  takeLocked(folder: Folder): ReadonlySet<number> {
    const locked = this.#locked.get(folder) ?? new Set();
    if (this.#keyCounts.has(folder)) this.#locked.set(folder, new Set());
    return locked;
  }

  /** `step` is 1 for a new key, and -1 for a deleted one. Returns what the key belongs to. */
  note(key: ByteString, step: number): Folder | 'drains' | undefined {
    const folder = folderOfKey(key);
    if (folder !== undefined) {
      const count = (this.#keyCounts.get(folder)?.count ?? 0) + step;
      if (count === 0) this.#forget(folder);
      else this.#keyCounts.set(folder, { count });
      return folder;
    }
    const lock = step > 0 && this.#locked.size > 0 && partitionOfKey(key);
    if (lock && lock[1] < PARTITIONS_MAX) this.#locked.get(lock[0])?.add(lock[1]);
    const drain = drainOf(key);
    if (drain === undefined) return undefined;
    if (step < 0) this.#drains.delete(key);
    else this.#drains.set(key, drain);
    return 'drains';
  }

  #forget(folder: Folder): void {
    this.#keyCounts.delete(folder);
    this.#locked.delete(folder);
  }
}
