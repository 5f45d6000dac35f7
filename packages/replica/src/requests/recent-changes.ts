import { type Index, invariant, type LogEntry, type MemberId } from '@lockstep/model';
import type { AppliedTransaction } from '@lockstep/state-machine';
import { protectedKeyOf } from '@lockstep/state-machine/internal';

/** For each member. A late command that is older than these cannot be checked, and is refused. */
const CHANGES_MAX = 65_536;
const TICKS_MAX = 1200;

/** The newest changes through one member, in a ring. */
class Changes {
  readonly #keys: number[] = [];
  readonly #indexes: Index[] = [];
  #count = 0;
  /** Changes up to this entry may be missing. */
  forgotten: Index = 0;

  add(key: number, index: Index): void {
    const at = this.#count++ % CHANGES_MAX;
    if (this.#count > CHANGES_MAX) this.forgotten = this.#indexes[at]!;
    this.#keys[at] = key;
    this.#indexes[at] = index;
  }

  /** Returns a function that adds the keys changed after an entry. Each call goes further back. */
  collector(keys: Set<number>): (after: Index) => void {
    const oldest = Math.max(0, this.#count - CHANGES_MAX);
    let next = this.#count - 1;
    return (after) => {
      for (; next >= oldest && this.#indexes[next % CHANGES_MAX]! > after; next--) {
        keys.add(this.#keys[next % CHANGES_MAX]!);
      }
    };
  }
}

/** Which keys the last entries have changed. Every member keeps this, because it may lead next. */
export class RecentChanges {
  readonly #byOrigin = new Map<MemberId, Changes>();
  readonly #ticks: { readonly ms: number; readonly applied: Index }[] = [];
  #start: Index = 0;

  /** The state after that entry came from a checkpoint or snapshot. */
  restart(index: Index): void {
    this.#byOrigin.clear();
    this.#start = index;
  }

  record({ origin, events }: AppliedTransaction, index: Index): void {
    invariant(index > this.#start, 'a change is older than the state that it changes');
    let changes = this.#byOrigin.get(origin);
    if (changes === undefined) {
      changes = new Changes();
      this.#byOrigin.set(origin, changes);
    }
    for (const event of events) {
      // No client asked for an expiry, so none relies on the key's absence.
      if (origin === 0 && event.kind === 'change' && event.record === undefined) continue;
      const key = protectedKeyOf(event);
      if (key !== undefined) changes.add(key, index);
    }
  }

  tick(ms: number, applied: Index): void {
    if (this.#ticks.at(-1)?.applied === applied) return;
    if (this.#ticks.push({ ms, applied }) > TICKS_MAX) this.#ticks.shift();
  }

  /** An entry that this member had applied by that time. */
  appliedBy(ms: number): Index {
    return this.#ticks.findLast((tick) => tick.ms <= ms)?.applied ?? 0;
  }

  /**
   * What has changed since each of an origin's runs arrived; undefined for a run that is not late.
   * The origin's own changes are left out, because its commands keep their order.
   */
  since(
    origin: MemberId,
    arrivals: readonly (Index | undefined)[],
  ): Omit<NonNullable<LogEntry['newer']>, 'revision'> {
    const others = [...this.#byOrigin].filter(([id]) => id !== origin).map(([, one]) => one);
    const knownFrom = Math.max(this.#start, ...others.map((one) => one.forgotten));
    const keys = new Set<number>();
    const collectors = others.map((one) => one.collector(keys));
    const sizes = new Map<Index, number>();
    for (const index of arrivals.filter((one) => one !== undefined).sort((a, b) => b - a)) {
      if (index < knownFrom) break;
      for (const collect of collectors) collect(index);
      sizes.set(index, keys.size);
    }
    const counts = arrivals.map((index) =>
      index === undefined ? 'not-late' : (sizes.get(index) ?? 'all'),
    );
    return { keys: [...keys], counts };
  }
}
