// The ordinary day: all programs work at once while the cluster goes through short disturbances.
// docs/internals/holders.md has the method.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Caller } from '../../../interop/drivers/driver.ts';
import { protocolOf } from '../../../interop/drivers/libraries.ts';
import { pass, until } from '../../../support/until.ts';
import { NODES, type Nodes } from '../../nodes.ts';
import type { Strike } from '../../plan.ts';
import { Random } from '../../random.ts';
import { within } from '../../stage.ts';
import type { Supervisor } from '../../supervisor.ts';
import { Ways } from '../../ways.ts';
import { Copy } from './copy.ts';
import { type Finding, failuresOf, type Report } from './findings.ts';
import { Jobs } from './jobs.ts';
import { hasRivals, type Program } from './programs.ts';
import { watchMachine } from './slowness.ts';

/** The three copies of a program. */
interface Group {
  readonly name: string;
  readonly program: Program;
  readonly copies: Map<Copy, { readonly caller: Caller; readonly key: string }>;
  readonly jobs: Jobs | undefined;
  /** Its step has failed, and it waits for a rival to get the lock. */
  suspect?: Copy | undefined;
}

/** After this time, a copy without progress is stuck, and a job that is left at the end is lost. */
const PATIENCE_MS = 180_000;
const CALM_MS = 1000;
const REST_PIECE_MS = 500;
/** The mean rest of a copy while the check waits for its next step. */
const HURRIED_REST_MS = 3000;
const LEASE_MS = 30_000;
/** Well below the lease. */
const RIVAL_MS = 15_000;
/** Clients that know only one node sit out a restart of this length with their default settings. */
const AWAY_MS_MAX = 3000;

export async function ordinaryDay(supervisor: Supervisor): Promise<void> {
  const nodes = await supervisor.start();
  await new Day(supervisor, nodes, await Ways.start(supervisor, nodes)).play();
}

/** A planted fault: the third address of each protocol belongs to another cluster. */
export async function dayOnTwoClusters(supervisor: Supervisor): Promise<void> {
  const [nodes, other] = [await supervisor.start(), await supervisor.start()];
  const protocols = ['etcd', 'zookeeper', 'redis', 'consul'] as const;
  const mixed = protocols.map((each) => [each, nodes.ports[each]!.with(2, other.ports[each]![2]!)]);
  const ways = await Ways.start(supervisor, { ports: Object.fromEntries(mixed) });
  await new Day(supervisor, nodes, ways).play();
}

class Day {
  readonly #supervisor: Supervisor;
  readonly #nodes: Nodes;
  readonly #ways: Ways;
  readonly #random: Random;
  readonly #groups: Group[] = [];
  readonly #findings: Finding[] = [];
  readonly #slowMs: number[] = [];
  #phase: 'working' | 'ending' | 'over' = 'working';
  #workSince = 0;
  /** Since when all nodes serve. */
  #servedSince = 0;
  #lastHeavy: Promise<unknown> = Promise.resolve();
  #pace = 1;

  constructor(supervisor: Supervisor, nodes: Nodes, ways: Ways) {
    this.#supervisor = supervisor;
    this.#nodes = nodes;
    this.#ways = ways;
    this.#random = new Random(supervisor.seed, 'rests');
    supervisor.restarting = (node, restart) => this.#restart(node, restart);
    supervisor.signal.addEventListener('abort', () => (this.#phase = 'over'));
  }

  async play(): Promise<void> {
    const supervisor = this.#supervisor;
    void watchMachine(supervisor, this.#nodes, (why) => this.#noteSlow(why));
    await this.#burst(9600);
    const programs = this.#ways
      .usableBy(supervisor.plan.workers as Program[])
      .filter(({ needsLockstep }) => !needsLockstep || this.#nodes.cluster);
    // The drivers start side by side, and their programs one after the other.
    for (const program of programs) supervisor.clients.driverOf(program);
    const libraries = [...new Set(programs.map(({ library }) => library))];
    for (const program of programs) await this.#open(program, libraries.indexOf(program.library));
    await this.#begin();
    for (const strike of supervisor.strikes) await this.#disturb(strike);
    await this.#finish();

    // One slow moment would hide what a plan must find for most of its run.
    const failures = failuresOf(this.#findings, supervisor.plan.finds ? [] : this.#slowMs);
    const excused = this.#findings.filter(({ isExcused }) => isExcused).length;
    const steps = this.#copies().reduce((sum, copy) => sum + copy.steps, 0);
    supervisor.log(
      `${steps} steps, ${this.#findings.length} findings: ${excused} in restarts, and ` +
        `${this.#findings.length - excused - failures.length} near ${this.#slowMs.length} slow moments`,
    );
    for (const { who, kind, text } of failures) supervisor.violated(`${who}: ${kind} ${text}`);
  }

  #copies(): Copy[] {
    return this.#groups.flatMap(({ copies }) => [...copies.keys()]);
  }

  #isHeavy(copy: Copy): boolean {
    return this.#groups.some(({ program, copies }) => program.isHeavy && copies.has(copy));
  }

  #noteSlow(why: string): void {
    this.#slowMs.push(performance.now());
    this.#supervisor.note(`the machine is slow: ${why}`);
  }

  #reporter(who: string): Report {
    return (kind, whole, isExcused) => {
      if (this.#supervisor.signal.aborted) return;
      const text = whole.slice(0, 500);
      this.#findings.push({ who, kind, text, isExcused, atMs: performance.now() });
      this.#supervisor[isExcused ? 'note' : 'log'](`  ${who}: ${kind} ${JSON.stringify(text)}`);
    };
  }

  /** The copies connect in different ways. `turn` spreads those that know one node over the nodes. */
  async #open(program: Program, turn: number): Promise<void> {
    const name = `${program.library} ${program.name ?? program.recipe}`;
    const protocol = protocolOf(program);
    const ways = this.#ways.of(protocol);
    const jobs = program.hasJobs && new Jobs(this.#reporter(name));
    const group: Group = { name, program, copies: new Map(), jobs };
    for (const i of NODES) {
      const node = i % (this.#nodes.ports[protocol] ?? NODES).length;
      const way = ways.find((each) => each === program.way) ?? ways[(i + turn) % ways.length]!;
      const note = (text: string) => this.#supervisor.note(`    ${name}, copy ${i}: ${text}`);
      const copy = new Copy(
        node,
        { program: name, way },
        this.#reporter(`${name}, ${way}`),
        jobs,
        note,
      );
      const key = `${name.replace(' ', '-')}${program.hasOwnKey ? i : ''}`;
      const addresses = this.#ways.addresses(protocol, way, node);
      note(`connects to ${addresses}`);
      const caller = await this.#supervisor.clients.open(program, addresses, key, copy.saw);
      group.copies.set(copy, { caller, key });
    }
    this.#groups.push(group);
  }

  /** Programs start one after the other, so that their own start is no disturbance. */
  async #begin(): Promise<void> {
    for (const group of this.#groups.filter(({ program }) => !program.isHeavy)) {
      const steps = [...group.copies.keys()].map((copy) => this.#step(copy, group));
      await within(Promise.all(steps), PATIENCE_MS);
    }
    this.#workSince = performance.now();
    for (const group of this.#groups) {
      for (const copy of group.copies.keys()) void this.#work(copy, group);
    }
    await this.#untilAll((copy) => copy.progressAt > 0 || this.#isHeavy(copy));
  }

  async #work(copy: Copy, group: Group): Promise<void> {
    const { isHeavy } = group.program;
    if (!isHeavy) await this.#rest(copy, group, this.#random.next());
    while (this.#phase !== 'over') {
      const step = (isHeavy ? this.#lastHeavy : Promise.resolve()).then(() =>
        this.#step(copy, group),
      );
      if (isHeavy) this.#lastHeavy = step;
      if (!(await step)) await this.#checkFree(copy, group);
      await this.#rest(copy, group, 0.5 + this.#random.next());
    }
  }

  /** One write, lock cycle or new job. Returns whether it succeeded. */
  #step(copy: Copy, { program, copies }: Group): Promise<boolean> {
    const { caller, key } = copies.get(copy)!;
    const { holdsMs, hasReaders } = program;
    if (holdsMs === undefined)
      return copy.step(() => caller.ask(copy.isAtRestart ? 'resume' : 'step'));
    return copy.step(async () => {
      const shared = hasReaders === true && copy.steps % 3 !== 2;
      const acquire = `acquire ${key} ${LEASE_MS} ${shared ? 'shared' : 'exclusive'}`;
      while (!(await caller.ask(acquire))) await pass(100);
      const holder = { client: `copy ${caller.id}`, door: protocolOf(program), key, shared };
      const end = this.#supervisor.holds.begin(holder);
      await pass(this.#random.pick(holdsMs));
      end();
      if (!(await caller.ask(`release ${key}`))) copy.saw('lost-hold', 'the release found no lock');
    });
  }

  /**
   * The copy's next step could free its own lock, and hide that the failed step has left it taken.
   * Redisson's driver looks at its hold count instead.
   */
  async #checkFree(copy: Copy, group: Group): Promise<void> {
    const { program, copies } = group;
    const { caller, key } = copies.get(copy)!;
    if (program.library === 'clientv3' && program.hasOwnKey) {
      await pass(1000);
      const isFree = await caller.ask(`isFree ${key}`).catch(() => true);
      if (!isFree) copy.saw('left-taken', "a rival's TryLock fails");
    }
    if (!hasRivals(program) || program.library.startsWith('Redisson') || group.suspect) return;
    group.suspect = copy;
    const failedAt = performance.now();
    while (this.#phase !== 'over' && !copies.keys().some((rival) => rival.progressAt > failedAt)) {
      if (performance.now() - Math.max(failedAt, this.#servedSince) > RIVAL_MS) {
        copy.saw('left-taken', `no rival got the lock for ${RIVAL_MS} ms`);
        break;
      }
      await pass(100);
    }
    group.suspect = undefined;
  }

  /** In pieces, because the pace may change meanwhile. */
  async #rest(copy: Copy, group: Group, share: number): Promise<void> {
    const { restMs, isHeavy } = group.program;
    for (let left = share * restMs; left > 0 && this.#phase !== 'over';) {
      await pass(Math.min(left, REST_PIECE_MS) / this.#pace);
      const isAwaited = (this.#phase === 'ending' && !isHeavy) || copy.isAtRestart || group.suspect;
      left -= REST_PIECE_MS * (isAwaited ? Math.max(1, restMs / HURRIED_REST_MS) : 1);
    }
  }

  /** Sends this many commands to each node with `redis-benchmark`. */
  async #burst(count: number): Promise<void> {
    const ports = this.#nodes.ports.redis;
    const bursts = (ports ? NODES : []).map((node) => {
      const args = `-h 127.0.0.1 -p ${ports![node % ports!.length]} -c 200 -P 16 -n ${count} -q INCR n`;
      return promisify(execFile)('redis-benchmark', args.split(' '), {
        timeout: PATIENCE_MS,
      }).catch((error) =>
        this.#reporter('redis-benchmark')('error', error.stderr || `${error}`, false),
      );
    });
    await Promise.all(bursts);
  }

  async #disturb(strike: Strike): Promise<void> {
    await this.#supervisor.strike(this.#nodes, strike).catch((error: Error) => {
      if (strike.fault !== 'transfer') throw error;
      this.#reporter('operator')('error', error.message, false);
    });
    // A cold member meets a rush of work.
    if (strike.fault === 'restart') {
      this.#pace = 2;
      await Promise.all([this.#burst(3200), pass(2000)]);
      this.#pace = 1;
    }
    await this.#nodes.heal();
    await pass(CALM_MS);
    // Otherwise a restart would excuse what the next disturbance does.
    await this.#untilAll((copy) => !copy.isAtRestart);
  }

  async #restart(node: number, restart: () => Promise<void>): Promise<void> {
    // The first heavy steps all run at once after the start, and fill a small machine.
    await this.#untilAll((copy) => copy.progressAt > 0 && !copy.isAtRestart);
    const copies = this.#copies().filter((copy) => copy.way !== 'one' || copy.node === node);
    const stoppedAt = performance.now();
    this.#servedSince = Infinity;
    for (const copy of copies) copy.nodeStops();
    // The nodes share one machine, on which a starting node would barely catch up.
    this.#pace = 1 / 4;
    const timer = setInterval(() => this.#noteSlow(`n${node + 1} is still away`), AWAY_MS_MAX);
    await restart().finally(() => clearInterval(timer));
    this.#pace = 1;
    this.#servedSince = performance.now();
    this.#supervisor.log(
      `n${node + 1} was away for ${Math.round(this.#servedSince - stoppedAt)} ms`,
    );
    for (const copy of copies) copy.nodeServes();
    // The node may have been the master. Redisson 3 is slow to close its connections to it.
    for (const group of this.#groups.filter(({ program }) => protocolOf(program) === 'redis')) {
      for (const copy of group.copies.keys()) if (copy.way === 'all') copy.masterMoves();
    }
  }

  /** Waits until each copy meets the condition or is stuck. Progress must lead to the condition. */
  async #untilAll(condition: (copy: Copy) => boolean): Promise<void> {
    await until(() => {
      if (performance.now() - this.#workSince > PATIENCE_MS) {
        for (const copy of this.#copies()) copy.checkProgress(PATIENCE_MS);
      }
      return this.#copies().every((copy) => copy.isStuck || condition(copy));
    }, 2 * PATIENCE_MS);
  }

  async #finish(): Promise<void> {
    const end = performance.now();
    this.#phase = 'ending';
    await this.#untilAll((copy) => copy.progressAt > (this.#isHeavy(copy) ? 0 : end));
    this.#phase = 'over';
    await within(this.#lastHeavy, PATIENCE_MS);
    const queues = this.#groups.flatMap(({ jobs }) => jobs ?? []);
    await until(() => queues.every((jobs) => jobs.areDone), PATIENCE_MS).catch(() => undefined);
    for (const jobs of queues) jobs.reportLost();
  }
}
