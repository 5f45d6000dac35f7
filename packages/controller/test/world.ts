// The controller over keys in memory, on virtual time.
import { jobControlFields, jobControlOf, NO_CONTROL } from '../src/formats/job-control.ts';
import {
  Controller,
  type ControllerOptions,
  type Keys,
  type Stored,
  WorkIndex,
} from '../src/index.ts';

export const START = Date.parse('2025-01-01T00:00:00Z');

export class World implements Keys {
  restoredRevision = 0;
  revision = 0;
  now = { wall: START, steady: 1 };
  /** The controller's transactions. */
  changes = 0;
  steps = 0;
  /** The instances, which react to the keys. Each returns whether it has done anything. */
  readonly actors = new Set<() => boolean>();
  readonly #keys = new Map<string, Stored>();
  readonly #index = new WorkIndex();
  readonly #options: ControllerOptions;
  #controller: Controller;
  #lastLease = 0n;

  constructor(options: ControllerOptions = {}) {
    this.#options = options;
    this.#controller = new Controller(this.#index, options);
  }

  get = (key: string) => this.#keys.get(key);

  under(prefix: string, limit = Infinity) {
    const keys = [...this.#keys.keys()].filter((key) => key.startsWith(prefix)).sort();
    return keys.slice(0, limit).map((key) => this.#keys.get(key)!);
  }

  json(key: string) {
    const stored = this.get(key);
    return stored && JSON.parse(Buffer.from(stored.value).toString());
  }

  grant = () => ++this.#lastLease;

  put(key: string, value: object | string, lease = 0n) {
    this.revision++;
    this.#write(key, typeof value === 'string' ? value : JSON.stringify(value), lease);
    return this.revision;
  }

  delete(key: string, hasExpired = false) {
    this.revision++;
    this.#write(key, undefined, 0n, hasExpired);
  }

  endLease(lease: bigint, hasExpired = true) {
    for (const one of this.under('')) if (one.lease === lease) this.delete(one.key, hasExpired);
  }

  control(name: string, asked: object) {
    const before = jobControlOf(this.get(`${name}.job/control`)) ?? NO_CONTROL;
    const fields = jobControlFields({ ...before, ...asked });
    if (fields) this.put(`${name}.job/control`, fields);
    else this.delete(`${name}.job/control`);
  }

  changeLeader() {
    this.#controller = new Controller(this.#index, this.#options);
  }

  /** Runs until nothing is left to do at this time. */
  settle() {
    for (let round = 0; ; round++) {
      if (round === 10_000) throw new Error('the controller does not come to rest');
      for (const [folder, change] of this.#controller.steps(this, this.now)) {
        this.steps++;
        if (change === undefined) continue;
        this.changes++;
        this.revision++;
        for (const { key, text, lease = 0n } of change.writes) this.#write(key, text, lease);
        this.#controller.settled(folder, 'made', this.now);
        break;
      }
      const hasActed = [...this.actors].map((act) => act()).includes(true);
      if (!hasActed && this.#controller.waitMs(this.now) > 0) return;
    }
  }

  /** The controller is woken only when it has asked for that. `look` is called at each stop. */
  pass(ms: number, look?: () => void, stepMs = Infinity) {
    this.settle();
    for (let left = ms; left > 0;) {
      const step = Math.min(left, stepMs, this.#controller.waitMs(this.now));
      this.now = { wall: this.now.wall + step, steady: this.now.steady + step };
      left -= step;
      this.settle();
      look?.();
    }
  }

  #write(key: string, text: string | undefined, lease: bigint, hasExpired = false) {
    const before = this.#keys.get(key);
    if (text === undefined && before === undefined) return;
    const { revision: modRevision } = this;
    const createRevision = before?.createRevision ?? modRevision;
    if (text === undefined) this.#keys.delete(key);
    else this.#keys.set(key, { key, value: Buffer.from(text), createRevision, modRevision, lease });
    const subject = this.#index.note(key, Number(text !== undefined) - Number(!!before));
    this.#controller.changed(key, subject, hasExpired);
  }
}
