// The controller of one leader's term. All that must outlast the term is in the keys.
import type { ByteString } from '@lockstep/model';
import { Agenda } from './agenda.ts';
import { type Drain, type Folder, idAfter, kindOf, PART } from './formats/keys.ts';
import { Remainders } from './groups/remainders.ts';
import { ReportCache } from './groups/report-cache.ts';
import { stepGroup } from './groups/step.ts';
import { Fleet } from './jobs/fleet.ts';
import { stepJob } from './jobs/step.ts';
import type { Change, Keys, Now, Step } from './store.ts';
import type { WorkIndex } from './work-index.ts';

/** After a refused write, such as in a full cluster. */
const RETRY_MS = 1000;
/** After a step has thrown. */
const FAULT_MS = 60_000;
/** Groups look at each other's remainders at most this often. */
const REMAINDERS_MS = 1000;

export type OnFault = (folder: Folder, error: unknown) => void;

export class Controller {
  readonly #index: WorkIndex;
  readonly #onFault: OnFault | undefined;
  readonly #agenda = new Agenda();
  readonly #fleet = new Fleet();
  readonly #remainders = new Remainders();
  readonly #reports = new ReportCache();
  /** These get no step until their change is settled. */
  readonly #writing = new Set<Folder>();
  /** The key of each running attempt's hold, both ways. */
  readonly #jobOfLock = new Map<ByteString, Folder>();
  readonly #lockOfJob = new Map<Folder, ByteString>();
  readonly #expired = new Map<Folder, Set<string>>();
  #drains: readonly Drain[] = [];
  /** At first, and after a drain has changed. One transaction may change thousands. */
  #needsReview = true;
  #remaindersAt = 0;

  /**
   * Clients write the keys that a step reads. With `onFault`, a step that throws holds up only its
   * own job or group, instead of ending one leader after another.
   */
  constructor(index: WorkIndex, onFault?: OnFault) {
    this.#index = index;
    this.#onFault = onFault;
  }

  /** The changes that are not settled. */
  get unsettled(): number {
    return this.#writing.size;
  }

  /**
   * Call it for every key that changes, with the result of `WorkIndex.note`. Returns whether that
   * needs a step. `hasExpired` if the key is deleted because its lease has run out.
   */
  changed(key: ByteString, subject: Folder | undefined, hasExpired: boolean): boolean {
    const folder = subject ?? (this.#jobOfLock.size > 0 ? this.#jobOfLock.get(key) : undefined);
    if (folder === undefined) return false;
    this.#reports.forget(key);
    if (folder === 'drains') this.#needsReview = true;
    else this.#agenda.add(folder);
    if (hasExpired && kindOf(folder) === 'group' && key.startsWith(folder + PART.offers)) {
      const ids = this.#expired.get(folder) ?? new Set();
      this.#expired.set(folder, ids.add(idAfter(folder + PART.offers, key)));
    }
    return true;
  }

  /** Takes one step for each item, and may be left at any. Call `settled` for each change. */
  *steps(keys: Keys, now: Now): Generator<readonly [Folder, Change | undefined]> {
    if (this.#needsReview) this.#reviewAll();
    if (this.#remainders.hasChanged && now.steady >= this.#remaindersAt) {
      this.#remainders.hasChanged = false;
      this.#remaindersAt = now.steady + REMAINDERS_MS;
      for (const folder of this.#remainders.groups()) this.#agenda.add(folder);
    }
    for (const folder of this.#agenda.due(now)) {
      if (this.#writing.has(folder)) continue;
      const { change, wake } = this.#step(keys, folder, now);
      this.#agenda.plan(folder, wake);
      if (change) this.#writing.add(folder);
      yield [folder, change];
    }
  }

  /** `isRefused` unless the change was made, or one of its conditions has failed. */
  settled(folder: Folder, isRefused: boolean, now: Now): void {
    this.#writing.delete(folder);
    if (isRefused) this.#agenda.plan(folder, { steady: now.steady + RETRY_MS });
    else this.#agenda.add(folder);
  }

  /** How long until `steps` may have work, if no key changes. */
  waitMs(now: Now): number {
    if (this.#needsReview) return 0;
    const ms = this.#remainders.hasChanged ? this.#remaindersAt - now.steady : Infinity;
    return Math.max(0, Math.min(ms, this.#agenda.waitMs(now)));
  }

  #step(keys: Keys, folder: Folder, now: Now): Step {
    try {
      if (kindOf(folder) === 'job') return this.#job(keys, folder, now);
      return this.#group(keys, folder, now);
    } catch (error) {
      if (this.#onFault === undefined) throw error;
      this.#onFault(folder, error);
      return { wake: { steady: now.steady + FAULT_MS } };
    }
  }

  #job(keys: Keys, folder: Folder, now: Now): Step {
    const step = stepJob(keys, folder, now, this.#fleet, this.#drains);
    this.#jobOfLock.delete(this.#lockOfJob.get(folder) ?? '');
    this.#lockOfJob.delete(folder);
    if (step.lock !== undefined) {
      this.#jobOfLock.set(step.lock, folder);
      this.#lockOfJob.set(folder, step.lock);
    }
    return step;
  }

  #group(keys: Keys, folder: Folder, now: Now): Step {
    const [remainders, drains, expired] = [
      this.#remainders,
      this.#drains,
      this.#expired.get(folder),
    ];
    const cache = this.#reports;
    const step = stepGroup(keys, folder, now.steady, { remainders, cache, drains, expired });
    if (step.change === undefined) this.#expired.delete(folder);
    return step;
  }

  #reviewAll(): void {
    this.#needsReview = false;
    this.#drains = this.#index.drains();
    for (const folder of this.#index.folders()) this.#agenda.add(folder);
  }
}
