// Plays faults on clusters side by side. All libraries go through each fault, on a lock each.
import { Random } from '../../chaos/random.ts';
import { within } from '../../chaos/stage.ts';
import { FAULTS } from '../../support/faulty-cluster.ts';
import { pass, until } from '../../support/until.ts';
import type { Contender, RedisLimits } from './contender.ts';
import { Contest, type Successor } from './contest.ts';
import { type Library, type OpenerOf, openers } from './libraries.ts';
import type { Service } from './service.ts';
import { type Way, Ways } from './ways.ts';

/** In a `pipeline` round no node is disturbed. Five kinds and three ways meet in every combination. */
const KINDS = [...FAULTS, 'pipeline'] as const;

/** The cluster option that protects silent libraries with a limit of `LIMIT_MS`. */
export const SHORT_AGE = { 'late-request-age': '250' };

export interface Round {
  readonly fault: (typeof KINDS)[number];
  readonly ms: number;
  /** 0 is the leader; 1 and 2 are the followers. */
  readonly victim: number;
  readonly successor: Successor;
}

/** The seed fixes the faults. The timing of real processes still varies. */
export function plan(seed: number, count: number): Round[] {
  const random = new Random(seed, 'holders');
  const between = (min: number, max: number) => Math.round(min * (max / min) ** random.next());
  return Array.from({ length: count }, (_, i) => ({
    fault: KINDS[i % KINDS.length]!,
    // Half of the faults outlast the limit of the silent libraries.
    ms: random.chance(1 / 2) ? between(300, 3000) : between(3500, 10_000),
    victim: random.chance(2 / 3) ? 0 : random.between(1, 2),
    successor: random.chance(2 / 3) ? 'releaser' : 'both',
  }));
}

export interface Check {
  readonly start: () => Promise<Service>;
  readonly clusters: number;
  /** Those whose protocol the service lacks are left out. */
  readonly libraries: readonly Library[];
  readonly ways: readonly Way[];
  readonly redisLimits: RedisLimits;
  readonly rounds: readonly Round[];
  /** A lock is stuck if a healthy cluster has not granted it to both programs within this time. */
  readonly patienceMs: number;
  /** Gets a line for each round, and the trace of each failure. */
  readonly log: (text: string) => void;
}

/** One library in one round. */
export interface Result {
  readonly library: string;
  readonly way: Way;
  readonly overlaps: number;
  readonly stuck: number;
  readonly holes: number;
}

/** A table with a row for each way, or for each library and way. */
export function totals(results: readonly Result[], by: 'library' | 'way') {
  const rows: Record<string, Record<'faults' | 'overlaps' | 'stuck' | 'holes', number>> = {};
  for (const result of results) {
    const name = by === 'way' ? result.way : `${result.library}, ${result.way}`;
    rows[name] ??= { faults: 0, overlaps: 0, stuck: 0, holes: 0 };
    rows[name].faults++;
    for (const kind of ['overlaps', 'stuck', 'holes'] as const) rows[name][kind] += result[kind];
  }
  return Object.fromEntries(Object.entries(rows).sort());
}

export async function check(settings: Check): Promise<Result[]> {
  const results: Result[] = [];
  const ending = new AbortController();
  const openerOf = openers(settings.libraries, settings.redisLimits, ending.signal);
  const queue = [...settings.rounds.entries()];
  async function work(): Promise<void> {
    const service = await settings.start();
    const ways = new Ways(service.ports, settings.ways);
    try {
      await ways.start();
      const arena = new Arena(settings, service, ways, openerOf);
      while (queue.length > 0) results.push(...(await arena.play(...queue.shift()!)));
    } finally {
      queue.length = 0;
      await ways.stop();
      await service.stop();
    }
  }
  const ends = await Promise.allSettled(Array.from({ length: settings.clusters }, work));
  ending.abort();
  for (const end of ends) if (end.status === 'rejected') throw end.reason;
  return results;
}

/** One cluster. Each library changes its way of connecting from round to round. */
class Arena {
  readonly #settings: Check;
  readonly #service: Service;
  readonly #ways: Ways;
  readonly #openerOf: OpenerOf;
  /** By library and way. They connect when they are first needed. */
  readonly #programs = new Map<string, Promise<Contender>[]>();

  constructor(settings: Check, service: Service, ways: Ways, openerOf: OpenerOf) {
    this.#settings = settings;
    this.#service = service;
    this.#ways = ways;
    this.#openerOf = openerOf;
  }

  async play(index: number, round: Round): Promise<Result[]> {
    const { fault, ms, victim, successor } = round;
    const service = this.#service;
    const libraries = this.#settings.libraries.filter(
      ({ protocol }) => this.#ways.of(protocol).length > 0,
    );
    if (libraries.length === 0) throw new Error('none of the libraries can use this server');
    const victimNow = async (): Promise<number> => ((await service.leader()) + victim) % 3;
    const aim = await victimNow();
    const entries = await Promise.all(
      libraries.map(async (library, i) => {
        const ways = this.#ways.of(library.protocol);
        const way = ways[(index + i) % ways.length]!;
        return { library, way, contest: await this.#begin(library, way, index, aim) };
      }),
    );
    const contests = entries.map(({ contest }) => contest);
    const note = (event: string): void => {
      for (const contest of contests) contest.note(event);
    };
    let title = 'a release behind a long pipeline';
    if (fault === 'pipeline') {
      note(title);
      await Promise.all(contests.map((contest) => contest.playPipeline(successor)));
    } else {
      const node = await victimNow();
      title = `${fault} of ${victim === 0 ? 'leader' : 'follower'} n${node + 1} for ${ms} ms`;
      await service.inject(fault, node);
      note(title);
      const healed = pass(ms).then(async () => {
        note('the fault ends');
        await service.heal();
        note('all nodes serve');
      });
      await Promise.all(contests.map((contest) => contest.play(successor, healed)));
    }
    this.#settings.log(`fault ${index + 1}: ${title}`);
    return entries.map(({ library, way, contest }) => this.#record(library.name, way, contest));
  }

  async #begin(library: Library, way: Way, index: number, victim: number): Promise<Contest> {
    const programs = this.#programs.get(`${library.name}, ${way}`) ?? [];
    this.#programs.set(`${library.name}, ${way}`, programs);
    const program = (i: number): Promise<Contender> =>
      (programs[i] ??= this.#open(library, this.#ways.addresses(library.protocol, way, i)));
    // If each program knows one node, A's is the victim. Otherwise two programs change roles.
    const [first, count] = way === 'one' ? [victim, 3] : [index % 2, 2];
    const pair = [await program(first), await program((first + 1) % count)] as const;
    const observer = library.hasPipelines && (await program(count));
    const name = `${library.name}-${index + 1}`;
    const contest = new Contest(name, pair, this.#settings.patienceMs, observer);
    await contest.begin();
    return contest;
  }

  /** The short time limit also applies to a client's first requests, which load its code. */
  async #open(library: Library, addresses: readonly string[]): Promise<Contender> {
    const open = this.#openerOf(library);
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

  #record(library: string, way: Way, { hasOverlap, isStuck, hasHole, trace }: Contest): Result {
    const name = `${library}, ${way}`;
    // A stuck program may never return from its call.
    if (isStuck) this.#programs.delete(name);
    if (hasOverlap || isStuck || hasHole) {
      this.#settings.log(trace.map((line) => `  ${name} ${line}`).join('\n'));
    }
    return { library, way, overlaps: +hasOverlap, stuck: +isStuck, holes: +hasHole };
  }
}
