// Plays faults on clusters side by side. All libraries go through each fault, on a lock each.
import { Random } from '../../chaos/random.ts';
import { within } from '../../chaos/stage.ts';
import { FAULTS, type Fault } from '../../support/faulty-cluster.ts';
import { pass, until } from '../../support/until.ts';
import type { Contender } from './contender.ts';
import { Contest, type Successor } from './contest.ts';
import { Drivers, type Library } from './libraries.ts';
import type { Service } from './service.ts';

export interface Round {
  readonly fault: Fault;
  readonly ms: number;
  /** 0 is the leader; 1 and 2 are the followers. */
  readonly victim: number;
  readonly successor: Successor;
}

/** The seed fixes the faults. The timing of real processes still varies. */
export function plan(seed: number, count: number): Round[] {
  const random = new Random(seed, 'holders');
  return Array.from({ length: count }, (_, i) => ({
    fault: FAULTS[i % FAULTS.length]!,
    ms: Math.round(300 * (10_000 / 300) ** random.next()),
    victim: random.chance(2 / 3) ? 0 : random.between(1, 2),
    successor: random.chance(2 / 3) ? 'releaser' : 'both',
  }));
}

export interface Check {
  readonly start: () => Promise<Service>;
  readonly clusters: number;
  /** Those whose protocol the service lacks are left out. */
  readonly libraries: readonly Library[];
  readonly rounds: readonly Round[];
  /** A lock is stuck if a healthy cluster has not granted it to both programs within this time. */
  readonly patienceMs: number;
  /** Gets a line for each round, and the trace of each failure. */
  readonly log: (text: string) => void;
}

export type Results = Record<string, { faults: number; overlaps: number; stuck: number }>;

export async function check(settings: Check): Promise<Results> {
  const results: Results = {};
  const drivers = new Drivers(settings.libraries);
  const queue = [...settings.rounds.entries()];
  async function work(): Promise<void> {
    const service = await settings.start();
    try {
      const arena = new Arena(settings, service, drivers, results);
      while (queue.length > 0) await arena.play(...queue.shift()!);
    } finally {
      queue.length = 0;
      await service.stop();
    }
  }
  const ends = await Promise.allSettled(Array.from({ length: settings.clusters }, work));
  drivers.stop();
  for (const end of ends) if (end.status === 'rejected') throw end.reason;
  return results;
}

/** One cluster, with two programs for each library. */
class Arena {
  readonly #settings: Check;
  readonly #service: Service;
  readonly #drivers: Drivers;
  readonly #results: Results;
  readonly #pairs = new Map<Library, [Contender, Contender]>();

  constructor(settings: Check, service: Service, drivers: Drivers, results: Results) {
    this.#settings = settings;
    this.#service = service;
    this.#drivers = drivers;
    this.#results = results;
  }

  async play(index: number, { fault, ms, victim, successor }: Round): Promise<void> {
    const service = this.#service;
    const libraries = this.#settings.libraries.filter(({ protocol }) => protocol in service.ports);
    if (libraries.length === 0) throw new Error('none of the libraries can use this server');
    const contests = await Promise.all(libraries.map((library) => this.#begin(library, index)));
    const note = (event: string): void => {
      for (const contest of contests) contest.note(event);
    };
    const node = ((await service.leader()) + victim) % 3;
    const title = `${fault} of ${victim === 0 ? 'leader' : 'follower'} n${node + 1} for ${ms} ms`;
    await service.inject(fault, node);
    note(title);
    const healed = pass(ms).then(async () => {
      note('the fault ends');
      await service.heal();
      note('all nodes serve');
    });
    await Promise.all(contests.map((contest) => contest.play(successor, healed)));
    this.#settings.log(`fault ${index + 1}: ${title}`);
    for (const [i, library] of libraries.entries()) this.#record(library, contests[i]!);
  }

  async #begin(library: Library, index: number): Promise<Contest> {
    const pair = this.#pairs.get(library) ?? [await this.#open(library), await this.#open(library)];
    // The programs change roles, because they may be connected to different nodes.
    this.#pairs.set(library, [pair[1], pair[0]]);
    const contest = new Contest(`${library.name}-${index + 1}`, pair, this.#settings.patienceMs);
    await contest.begin();
    return contest;
  }

  /** The short time limit also applies to a client's first requests, which load its code. */
  async #open(library: Library): Promise<Contender> {
    const addresses = this.#service.ports[library.protocol]!.map((port) => `127.0.0.1:${port}`);
    const open = await library.driver(this.#drivers);
    let opened: Contender | string | undefined;
    const attempt = async (): Promise<boolean> => {
      opened = await within(open(addresses), 120_000).catch(String);
      if (typeof opened !== 'string') return true;
      this.#settings.log(`${library.name} cannot connect yet: ${opened}`);
      await pass(2000);
      return false;
    };
    await until(attempt, 120_000, () => `${library.name} cannot connect: ${opened}`);
    return opened as Contender;
  }

  #record(library: Library, { hasOverlap, isStuck, trace }: Contest): void {
    const { name } = library;
    this.#results[name] ??= { faults: 0, overlaps: 0, stuck: 0 };
    const result = this.#results[name];
    result.faults++;
    if (hasOverlap) result.overlaps++;
    if (isStuck) result.stuck++;
    // A stuck program may never return from its call.
    if (isStuck) this.#pairs.delete(library);
    if (hasOverlap || isStuck) {
      this.#settings.log(trace.map((line) => `  ${name} ${line}`).join('\n'));
    }
  }
}
