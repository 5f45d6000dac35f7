// An instance of a group, as docs/internals/controller.md describes it, or as 0.11.0 had it.
import type { Task } from '../callers/task.ts';
import type { GroupLedger } from './group-ledger.ts';
import type { Hold, Process } from './process.ts';

export interface GroupOptions {
  readonly instance?: string | undefined;
  /** It uses the library of 0.11.0. */
  readonly isOld?: boolean;
  /** After how long the work on a partition throws, if it does. */
  failsAfterMs?(partition: number): number | undefined;
  /** It follows its order no longer, but its lease is still renewed. */
  hangs?(): boolean;
}

interface Plan {
  readonly partitions: number;
  readonly shares: Record<string, number[]>;
}

interface Order {
  readonly partitions?: number[];
  readonly ask?: number;
  readonly refused?: string;
}

const PAUSE_MS = 1000;
const PAUSE_MS_MAX = 30_000;
const REPORT_MS = 250;
const TURN_MS = 200;

/** An instance from its offer to the end of that offer. */
class Term {
  readonly #process: Process;
  readonly #ledger: GroupLedger;
  readonly #options: GroupOptions;
  readonly #id: string;
  readonly #offer: Hold;
  readonly #folder: string;
  readonly #serving = new Set<number>();
  readonly #failures: Record<number, number> = {};
  #share: readonly number[] = [];

  constructor(
    process: Process,
    ledger: GroupLedger,
    options: GroupOptions,
    id: string,
    offer: Hold,
  ) {
    this.#process = process;
    this.#ledger = ledger;
    this.#options = options;
    this.#id = id;
    this.#offer = offer;
    this.#folder = `${ledger.name}.group/`;
  }

  *run(): Task {
    const [process, { isOld, hangs }] = [this.#process, this.#options];
    const key = this.#folder + (isOld ? 'plan' : `to-${this.#id}`);
    process.spawn(isOld ? this.#replan() : this.#report(key));
    for (let seen: number | undefined; ;) {
      const isNew = (): boolean => process.keys.get(key)?.revision !== seen && !hangs?.();
      yield* process.until(() => this.#isOver() || isNew());
      if (this.#isOver()) break;
      seen = process.keys.get(key)?.revision;
      const order = isOld ? {} : (process.read<Order>(key) ?? {});
      if (order.refused) process.stage.world.fail('ExpectedReply', order.refused);
      this.#share = (isOld ? process.read<Plan>(key)?.shares[this.#id] : order.partitions) ?? [];
      for (const partition of this.#share.filter((one) => !this.#serving.has(one))) {
        this.#serving.add(partition);
        process.spawn(this.#serve(partition));
      }
    }
    yield* process.release(this.#offer);
    yield* process.until(() => this.#serving.size === 0);
  }

  #isOver(): boolean {
    return this.#process.isStopping || !this.#process.isHeld(this.#offer);
  }

  *#serve(partition: number): Task {
    const [process, ledger, failures] = [this.#process, this.#ledger, this.#failures];
    const isUnwanted = (): boolean => this.#isOver() || !this.#share.includes(partition);
    for (let pauseMs = PAUSE_MS; !isUnwanted();) {
      const hold = yield* process.hold(`${ledger.name}.partition/${partition}`, isUnwanted);
      if (hold === undefined) continue;
      const isLost = (): boolean => !process.isHeld(hold);
      const isAsked = (): boolean => isUnwanted() || isLost();
      const failsAfterMs = this.#options.failsAfterMs?.(partition);
      if (!isAsked()) ledger.begin(partition, process, hold);
      const hasFailed =
        !(yield* process.until(isAsked, failsAfterMs ?? PAUSE_MS_MAX)) && !!failsAfterMs;
      if (!hasFailed) {
        delete failures[partition];
        yield* process.until(isAsked);
        yield* process.until(isLost, process.stream.below(20));
      }
      ledger.end(partition, hold);
      yield* process.release(hold);
      if (!hasFailed) continue;
      failures[partition] = Math.min(2, (failures[partition] ?? 0) + 1);
      yield* process.until(isUnwanted, pauseMs);
      pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
    }
    delete failures[partition];
    this.#serving.delete(partition);
  }

  *#report(orderKey: string): Task {
    const [process, { key, token, lease }] = [this.#process, this.#offer];
    let [order, answer] = [process.keys.get(''), 0];
    const current = (): string => {
      if (order !== process.keys.get(orderKey) && !this.#options.hangs?.()) {
        [order, answer] = [process.keys.get(orderKey), process.read<Order>(orderKey)?.ask ?? 0];
      }
      return JSON.stringify({ answer, failures: this.#failures });
    };
    for (let sent = JSON.stringify({ answer, failures: {} }); ;) {
      yield* process.until(() => this.#isOver() || current() !== sent);
      if (this.#isOver()) return;
      const text = current();
      const put = [`${this.#folder}reports/${this.#id}`, JSON.parse(text), lease] as const;
      sent = (yield* process.tryWrite([[key, token]], put)) ? text : '';
      yield* process.sleep(REPORT_MS);
    }
  }

  /** The library of 0.11.0 replaces a plan that does not name exactly the live instances. */
  *#replan(): Task {
    const [process, { partitions }] = [this.#process, this.#ledger];
    const [key, offers] = [`${this.#folder}plan`, `${this.#folder}instances/`];
    const liveIds = (): string[] =>
      [...process.keys.keys()]
        .flatMap((one) => (one.startsWith(offers) ? one.slice(offers.length).split('/')[0]! : []))
        .sort();
    const isCurrent = (): boolean =>
      Object.keys(process.read<Plan>(key)?.shares ?? {})
        .sort()
        .join() === liveIds().join();
    while (!this.#isOver()) {
      yield* process.until(() => this.#isOver() || !isCurrent());
      const turnMs = 1 + liveIds().indexOf(this.#id) * TURN_MS;
      if (yield* process.until(() => this.#isOver() || isCurrent(), turnMs)) continue;
      const shares = balanced(process.read<Plan>(key)?.shares ?? {}, partitions, liveIds());
      const revision = process.keys.get(key)?.revision ?? 0;
      yield* process.tryWrite([[key, revision]], [key, { partitions, shares }]);
      yield* process.until(isCurrent, PAUSE_MS);
    }
  }
}

function balanced(old: Plan['shares'], count: number, ids: readonly string[]): Plan['shares'] {
  const order = ids.toSorted((a, b) => (old[b]?.length ?? 0) - (old[a]?.length ?? 0));
  const sizeAt = (at: number): number => Math.ceil((count - at) / ids.length);
  const free = new Set(Array(count).keys());
  const kept = order.map((id, at) =>
    (old[id] ?? []).slice(0, sizeAt(at)).filter((one) => free.delete(one)),
  );
  const rest = free.values();
  for (const [at, share] of kept.entries()) {
    while (share.length < sizeAt(at)) share.push(rest.next().value!);
  }
  return Object.fromEntries(order.map((id, at) => [id, kept[at]!.sort((a, b) => a - b)]));
}

export function* groupInstance(process: Process, ledger: GroupLedger, options: GroupOptions): Task {
  const { name, partitions } = ledger;
  const { instance, isOld } = options;
  const old = { partitions, owner: process.owner, value: '' };
  const terms = isOld ? old : { ...old, instance, ttl: process.ttlMs, reports: true };
  const isStopping = (): boolean => process.isStopping;
  while (!isStopping()) {
    const id = process.newId();
    const offer = yield* process.hold(`${name}.group/instances/${id}`, isStopping, terms);
    if (offer) yield* new Term(process, ledger, options, id, offer).run();
  }
}
