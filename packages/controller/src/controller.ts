// The controller of one leader's term. All that must outlast the term is in the keys.
import type { ByteString } from '@lockstep/model';
import { Agenda } from './agenda.ts';
import { type Drain, type Folder, idAfter, kindOf, PART } from './formats/keys.ts';
import { Remainders } from './groups/remainders.ts';
import { ReportCache } from './groups/report-cache.ts';
import { stepGroup } from './groups/step.ts';
import { Backlog, ORDERS_AHEAD } from './jobs/backlog.ts';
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

type OnFault = (folder: Folder, error: unknown) => void;

export interface ControllerOptions {
  /**
   * Clients write the keys that a step reads. With this, a step that throws holds up only its own
   * job or group, instead of ending one leader after another.
   */
  readonly onFault?: OnFault | undefined;
  /** An owner with this many orders that it has not begun is in a burst. Tests lower it. */
  readonly ordersAhead?: number | undefined;
}

/** `outdated` if one of the change's conditions has failed. */
export type Settlement = 'made' | 'outdated' | 'refused';

export class Controller {
  readonly #index: WorkIndex;
  readonly #onFault: OnFault | undefined;
  readonly #agenda = new Agenda();
  readonly #fleet = new Fleet();
  readonly #remainders = new Remainders();
  readonly #reports = new ReportCache();
  readonly #backlog: Backlog;
  /**
   * These get no step until their change is settled. Each counts down the writes of a final step,
   * and so ends at 0 only if no other key has changed. Any other step begins below 0.
   */
  readonly #writing = new Map<Folder, number>();
  /** The key of each running attempt's hold, both ways. */
  readonly #jobOfLock = new Map<ByteString, Folder>();
  readonly #lockOfJob = new Map<Folder, ByteString>();
  readonly #expired = new Map<Folder, Set<string>>();
  #drains: readonly Drain[] = [];
  /** At first, and after a drain has changed. One transaction may change thousands. */
  #needsReview = true;
  #remaindersAt = 0;

  constructor(index: WorkIndex, { onFault, ordersAhead = ORDERS_AHEAD }: ControllerOptions = {}) {
    this.#backlog = new Backlog(ordersAhead);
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
    const writesLeft = this.#writing.get(folder);
    if (folder === 'drains') this.#needsReview = true;
    else if (writesLeft !== undefined) this.#writing.set(folder, writesLeft - 1);
    else if (key !== folder + PART.report || !this.#backlog.noteReport(folder)) {
      this.#agenda.add(folder);
    }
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
    this.#backlog.stamp(now, (owner) => this.#fleet.noteBegun(owner, now.steady));
    for (const folder of this.#due(now)) {
      if (this.#writing.has(folder)) {
        this.#writing.set(folder, -1);
        continue;
      }
      const { change, wake, isFinal } = this.#step(keys, folder, now);
      this.#agenda.plan(folder, wake);
      if (change) this.#writing.set(folder, isFinal ? change.writes.length : -1);
      yield [folder, change];
    }
  }

  settled(folder: Folder, settlement: Settlement, now: Now): void {
    const isAtRest = settlement === 'made' && this.#writing.get(folder) === 0;
    this.#writing.delete(folder);
    if (settlement === 'refused') this.#agenda.plan(folder, { steady: now.steady + RETRY_MS });
    else if (!isAtRest) this.#agenda.add(folder);
  }

  /** How long until `steps` may have work, if no key changes. */
  waitMs(now: Now): number {
    if (this.#needsReview || this.#backlog.hasWork) return 0;
    const ms = this.#remainders.hasChanged ? this.#remaindersAt - now.steady : Infinity;
    return Math.max(0, Math.min(ms, this.#agenda.waitMs(now)));
  }

  *#due(now: Now): Generator<Folder> {
    yield* this.#agenda.due(now);
    yield* this.#backlog.due();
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
    const reported = this.#backlog.remove(folder);
    const step = stepJob(keys, folder, now, this.#fleet, this.#drains, reported);
    if (step.awaited !== undefined) this.#backlog.add(folder, step.awaited);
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
