// All programs work at once, on one cluster, while it goes through the disturbances.

import { execFile } from 'node:child_process';
import { setMaxListeners } from 'node:events';
import { promisify } from 'node:util';
import { Random } from '../../../chaos/random.ts';
import { within } from '../../../chaos/stage.ts';
import { pass, until } from '../../../support/until.ts';
import { Drivers } from '../../drivers/driver.ts';
import type { Protocol } from '../contender.ts';
import { NODES } from '../nodes.ts';
import type { Service } from '../service.ts';
import { type Way, Ways } from '../ways.ts';
import { type Absence, describeAbsence, timeAbsence } from './absence.ts';
import { Copy } from './copy.ts';
import { Crowding } from './crowding.ts';
import { DISTURBANCES, type Disturbance, type Scene } from './disturbances.ts';
import type { Finding, Report } from './findings.ts';
import { Holders } from './holders.ts';
import { Jobs } from './jobs.ts';
import type { Library, Recipe } from './libraries.ts';
import type { RunRecord } from './record.ts';
import { Stalls } from './stalls.ts';

export interface Settings {
  readonly start: () => Promise<Service>;
  /** Those whose protocol the service lacks are left out. */
  readonly libraries: readonly Library[];
  readonly ways: readonly Way[];
  readonly disturbances: readonly Disturbance[];
  /** How many commands `redis-benchmark` sends to each node of the new cluster. */
  readonly firstBurst: number;
  /** After this time, a copy without progress is stuck, and a job that is left at the end is lost. */
  readonly patienceMs: number;
  readonly log: (text: string) => void;
  readonly record?: RunRecord;
  /** Its time limits are meant for a busy machine, so that puts no finding in doubt. */
  readonly toleratesCrowding?: true;
}

export interface Results {
  /** A row for each copy. */
  readonly programs: readonly {
    name: string;
    protocol: Protocol | 'admin';
    way?: Way;
    steps: number;
  }[];
  readonly findings: readonly Finding[];
  readonly restarts: readonly Absence[];
}

interface Program {
  readonly name: string;
  readonly protocol: Protocol;
  readonly recipe: Recipe;
  readonly copies: readonly Copy[];
  readonly jobs: Jobs | undefined;
  /** Its step has failed, and it waits for a rival to get the lock. */
  suspect?: Copy | undefined;
}

const CALM_MS = 1000;
const REST_PIECE_MS = 500;
/** The mean rest of a copy while the check waits for its next step. */
const HURRIED_REST_MS = 3000;
/** Well below the 30 s after which some of the locks expire. */
const RIVAL_MS = 15_000;
const START_MS = 240_000;
const OPERATOR = 'operator';
const BENCHMARK = 'redis-benchmark INCR';

export async function ordinaryDay(settings: Settings): Promise<Results> {
  const service = await settings.start();
  const day = new Day(settings, service);
  try {
    return await day.play();
  } finally {
    await day.stop();
    settings.record?.keep(service.logs());
    await service.stop();
  }
}

class Day implements Scene {
  readonly service: Service;
  readonly random = new Random(1, 'timing');
  readonly #settings: Settings;
  readonly #ways: Ways;
  readonly #stalls = new Stalls();
  readonly #crowding = new Crowding();
  readonly #end = new AbortController();
  readonly #drivers = new Drivers(this.#end.signal);
  readonly #start = performance.now();
  readonly #programs: Program[] = [];
  readonly #findings: Finding[] = [];
  readonly #restarts: Absence[] = [];
  #isWorking = true;
  #isEnding = false;
  #workSince = 0;
  /** Since when all nodes serve. */
  #servedSince = 0;
  #lastHeavy: Promise<unknown> = Promise.resolve();
  #pace = 1;
  #restartsBegun = 0;
  #bursts = 0;
  #commands = 0;

  constructor(settings: Settings, service: Service) {
    this.#settings = settings;
    this.service = service;
    setMaxListeners(0, this.#end.signal);
    this.#ways = new Ways(service.ports, settings.ways);
  }

  async play(): Promise<Results> {
    const libraries = this.#settings.libraries.filter(
      ({ protocol }) => this.#ways.of(protocol).length > 0,
    );
    if (libraries.length === 0) throw new Error('none of the libraries can use this server');
    void this.#stalls.watch(this.#end.signal, this.log);
    await this.#burst(this.#settings.firstBurst);
    await this.#ways.start();
    for (const [i, library] of libraries.entries()) {
      for (const recipe of library.recipes) await this.#open(library, recipe, i);
    }
    await this.#begin();
    for (const node of this.#settings.toleratesCrowding ? [] : NODES)
      void this.#crowding.watch(() => this.service.pid(node), this.#end.signal);
    for (const [i, disturbance] of this.#settings.disturbances.entries()) {
      await this.#disturb(i + 1, disturbance);
    }
    await this.#finish();
    const programs: Results['programs'][number][] = this.#programs.flatMap(
      ({ name, protocol, copies }) =>
        copies.map(({ way, steps }) => ({ name, protocol, way, steps })),
    );
    if (this.service.ports.redis)
      programs.push({ name: BENCHMARK, protocol: 'redis', steps: this.#bursts });
    const operator = { name: OPERATOR, protocol: 'admin', steps: this.#commands } as const;
    return {
      programs: [...programs, operator],
      findings: this.#findings,
      restarts: this.#restarts,
    };
  }

  async stop(): Promise<void> {
    this.#isWorking = false;
    this.#end.abort();
    await this.#ways.stop();
  }

  readonly log = (text: string): void => {
    this.#settings.record?.note(text);
    this.#settings.log(`${((performance.now() - this.#start) / 1000).toFixed(1)} ${text}`);
  };

  async operate(command: Promise<void>): Promise<void> {
    const report = (error: Error): void => this.#reporter(OPERATOR)('error', error.message, false);
    await within(
      command.then(() => this.#commands++, report),
      this.#settings.patienceMs,
    );
  }

  #masterMoves(): void {
    for (const { protocol, copies } of this.#programs) {
      for (const copy of copies) if (protocol === 'redis' && copy.way === 'all') copy.masterMoves();
    }
  }

  async restart(node: number): Promise<void> {
    // The first heavy steps all run at once after the start, and fill a small machine.
    await this.#untilAll((copy) => copy.progressAt > 0);
    await this.#untilRecovered();
    const copies = this.#copies().filter((copy) => copy.way !== 'one' || copy.node === node);
    this.#servedSince = Infinity;
    this.#restartsBegun++;
    for (const copy of copies) copy.nodeStops();
    this.log(`n${node + 1} stops`);
    const absence = await timeAbsence(
      () => this.service.pid(node),
      async () => {
        await this.operate(this.service.shutDown(node));
        this.log(`n${node + 1} starts`);
        // The nodes share one machine, on which a starting node would barely catch up.
        this.#pace = 1 / 4;
        await this.service.heal();
        this.#pace = 1;
      },
    );
    this.#restarts.push(absence);
    this.#servedSince = performance.now();
    this.log(`n${node + 1} serves: ${describeAbsence(absence)}`);
    for (const copy of copies) copy.nodeServes();
    // The node may have been the master. Redisson 3 is slow to close its connections to it.
    this.#masterMoves();
  }

  async rush(): Promise<void> {
    this.#pace = 2;
    await Promise.all([this.#burst(3200), pass(2000)]);
    this.#pace = 1;
  }

  #copies(): Copy[] {
    return this.#programs.flatMap(({ copies }) => copies);
  }

  #isHeavy(copy: Copy): boolean {
    return this.#programs.some(({ recipe, copies }) => recipe.isHeavy && copies.includes(copy));
  }

  #reporter(program: string, node?: number, way?: Way): Report {
    return (kind, whole, isExcused) => {
      if (this.#end.signal.aborted) return;
      const text = whole.slice(0, 500);
      this.#findings.push({
        program,
        way,
        kind,
        text,
        isExcused,
        stallMs: this.#stalls.longestMs,
        crowdedMs: this.#crowding.longestMs,
        restarts: this.#restartsBegun,
      });
      const where = way === undefined || way === 'one' ? node !== undefined && `n${node + 1}` : way;
      const label = `${program}${where ? ` (${where})` : ''}`;
      this.log(`  ${label}: ${isExcused ? 'excused ' : ''}${kind} ${JSON.stringify(text)}`);
    };
  }

  /** The copies connect in different ways. `turn` spreads those that know one node over the nodes. */
  async #open(library: Library, recipe: Recipe, turn: number): Promise<void> {
    const name = `${library.name} ${recipe.name}`;
    const { protocol, type = `day ${library.name}` } = library;
    const ways = this.#ways.of(protocol);
    const jobs = recipe.hasJobs && new Jobs(this.#reporter(name));
    const holders = new Holders(this.#reporter(name));
    const driver = this.#drivers.shared(library.command);
    const { record } = this.#settings;
    record?.follow(library.name, driver.process);
    const copies: Copy[] = [];
    for (const i of NODES) {
      const node = i % (this.service.ports[protocol] ?? NODES).length;
      const way = ways.find((each) => each === recipe.way) ?? ways[(i + turn) % ways.length]!;
      const client = { program: name, way };
      const report = this.#reporter(name, node, way);
      const note = (text: string) => record?.note(`    ${name}, copy ${i} (${way}): ${text}`);
      const copy = new Copy(node, client, driver, report, { holders, jobs }, note);
      const addresses = this.#ways.addresses(protocol, way, node);
      const { id, ask } = copy.caller;
      note(`has the ID ${id}, and connects to ${addresses}`);
      const request = `open ${type} ${id} ${recipe.name} ${addresses} ${name.replace(' ', '-')} ${i}`;
      // A library's own time limits also apply while it loads its code.
      const isOpen = () =>
        within(ask(request), START_MS).then(
          () => true,
          async (error) => {
            this.log(`${name} cannot connect yet: ${error}`);
            await pass(2000);
            return false;
          },
        );
      await until(isOpen, START_MS, () => `${name} cannot connect`);
      copies.push(copy);
    }
    this.#programs.push({ name, protocol, recipe, copies, jobs });
  }

  /** Programs start one after the other, so that their own start is no disturbance. */
  async #begin(): Promise<void> {
    for (const { copies, recipe } of this.#programs) {
      if (recipe.isHeavy) continue;
      await within(Promise.all(copies.map((copy) => copy.step())), START_MS);
    }
    this.#workSince = performance.now();
    for (const program of this.#programs) {
      for (const copy of program.copies) void this.#work(copy, program);
    }
    await this.#untilAll((copy) => copy.progressAt > 0 || this.#isHeavy(copy));
  }

  async #work(copy: Copy, program: Program): Promise<void> {
    if (!program.recipe.isHeavy) await this.#rest(copy, program, this.random.next());
    while (this.#isWorking) {
      const step = program.recipe.isHeavy ? this.#lastHeavy.then(() => copy.step()) : copy.step();
      if (program.recipe.isHeavy) this.#lastHeavy = step;
      if (!(await step) && program.recipe.hasRivals) await this.#awaitRival(copy, program);
      await this.#rest(copy, program, 0.5 + this.random.next());
    }
  }

  /** The copy's next step could free its own lock, and hide that the failed step has left it taken. */
  async #awaitRival(copy: Copy, program: Program): Promise<void> {
    if (program.suspect !== undefined) return;
    program.suspect = copy;
    const failedAt = performance.now();
    while (this.#isWorking && !program.copies.some((rival) => rival.progressAt > failedAt)) {
      if (performance.now() - Math.max(failedAt, this.#servedSince) > RIVAL_MS) {
        copy.saw('left-taken', `no rival got the lock for ${RIVAL_MS} ms`);
        break;
      }
      await pass(100);
    }
    program.suspect = undefined;
  }

  /** In pieces, because the pace may change meanwhile. */
  async #rest(copy: Copy, program: Program, share: number): Promise<void> {
    const { restMs, isHeavy } = program.recipe;
    for (let left = share * restMs; left > 0;) {
      await pass(Math.min(left, REST_PIECE_MS) / this.#pace);
      const isAwaited =
        (this.#isEnding && !isHeavy) || copy.isAtRestart || program.suspect !== undefined;
      left -= REST_PIECE_MS * (isAwaited ? Math.max(1, restMs / HURRIED_REST_MS) : 1);
    }
  }

  async #burst(count: number): Promise<void> {
    const ports = this.service.ports.redis;
    if (ports === undefined || count === 0) return;
    const bursts = NODES.map(async (i) => {
      const node = i % ports.length;
      const args = `-h 127.0.0.1 -p ${ports[node]} -c 200 -P 16 -n ${count} -q INCR n`.split(' ');
      await promisify(execFile)('redis-benchmark', args, {
        timeout: this.#settings.patienceMs,
      }).then(
        () => this.#bursts++,
        (error) => this.#reporter(BENCHMARK, node)('error', error.stderr || `${error}`, false),
      );
    });
    await Promise.all(bursts);
  }

  async #disturb(number: number, { kind, victim, ms }: Disturbance): Promise<void> {
    const node = ((await this.service.leader()) + victim) % 3;
    this.log(`#${number} ${kind}, ${victim === 0 ? 'leader' : 'follower'} n${node + 1}`);
    await DISTURBANCES[kind](this, node, ms);
    await this.service.heal();
    await pass(CALM_MS);
    await this.#untilRecovered();
    this.#settings.record?.keep(this.service.logs());
  }

  /** Otherwise a restart would excuse what the next disturbance does. */
  #untilRecovered(): Promise<void> {
    return this.#untilAll((copy) => !copy.isAtRestart);
  }

  /** Waits until each copy meets the condition or is stuck. Progress must lead to the condition. */
  async #untilAll(condition: (copy: Copy) => boolean): Promise<void> {
    const { patienceMs } = this.#settings;
    await until(() => {
      if (performance.now() - this.#workSince > patienceMs) {
        for (const copy of this.#copies()) copy.checkProgress(patienceMs);
      }
      return this.#copies().every((copy) => copy.isStuck || condition(copy));
    }, 2 * patienceMs);
  }

  async #finish(): Promise<void> {
    const end = performance.now();
    this.#isEnding = true;
    await this.#untilAll((copy) => copy.progressAt > (this.#isHeavy(copy) ? 0 : end));
    this.#isWorking = false;
    await within(this.#lastHeavy, 2 * this.#settings.patienceMs);
    const queues = this.#programs.flatMap(({ jobs }) => jobs ?? []);
    await until(() => queues.every((jobs) => jobs.areDone), this.#settings.patienceMs).catch(
      () => undefined,
    );
    for (const jobs of queues) jobs.reportLost();
    this.log(
      `the day has ended; a node waited up to ${this.#crowding.longestMs} ms of 4 s for a processor`,
    );
  }
}
