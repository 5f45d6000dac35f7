// Jobs on a few hosts, with an operator, through the faults.
import type { Task } from '../callers/task.ts';
import { Hosts } from './hosts.ts';
import { jobInstance } from './job-instance.ts';
import { JobLedger, type JobPlan } from './job-ledger.ts';
import { oldJobInstance } from './old-job-instance.ts';
import { ACTIONS, type Action, JobOperator, setDrained } from './operator.ts';
import { Process } from './process.ts';
import { countChanges, expectWithin, isCalm, PREFIX, pass, type Stage } from './stage.ts';
import { WallClocks } from './wall-clocks.ts';

const CATCH_UP_MS = 60_000;
/** In a healed cluster a run has ended this long after its time. */
const LATE_MS = 2000;
const CALM_MS = 6000;

function drawPlans({ world }: Stage, isRestless: boolean): JobPlan[] {
  const stream = world.stream('jobs');
  const isMixed = !isRestless && world.seed % 3 === 2;
  return (['all', stream.pick(['latest', 'none'] as const)] as const).map((missed) => ({
    name: PREFIX + missed,
    periods: stream.pick([[2000], [3000], [2000, 3000], missed === 'all' ? [2000] : [15_000]]),
    missed,
    attempts: stream.between(1, 3),
    backoff: stream.pick([0, 300, 2000]),
    timeLimit: isRestless ? undefined : stream.pick([undefined, 1500]),
    workMs: isRestless ? 60_000 : stream.pick([30, 300, 1500]),
    isMixed,
  }));
}

export class Jobs {
  readonly #stage: Stage;
  readonly #clocks: WallClocks;
  readonly #ledgers: JobLedger[];
  readonly #hosts: Hosts;
  readonly #names: string[];
  readonly #operator: Process;
  /** The processes with the library of 0.11.0, or with a schedule that is not the last. */
  readonly #outdated = new Set<Process>();

  constructor(stage: Stage) {
    const stream = stage.world.stream('story');
    // Long runs meet many clean stops.
    const isRestless = stage.world.seed % 7 === 3;
    this.#stage = stage;
    this.#clocks = new WallClocks(stage);
    this.#ledgers = drawPlans(stage, isRestless).map(
      (one) => new JobLedger(stage, this.#clocks, one),
    );
    this.#hosts = new Hosts(stage, stream.pick([3000, 6000]), (process) => this.#launch(process));
    this.#names = ['a', 'b', 'c'].slice(0, stream.between(1, 3));
    for (const host of this.#names) this.#hosts.start(host);
    if (isRestless) this.#hosts.trouble(200, ['stop']);
    else this.#hosts.trouble(stream.pick([1500, 5000]), ['crash', 'stop', 'freeze']);
    // Half of the kinds are left out, since each excuses something.
    const actions = ACTIONS.filter(() => !isRestless && stream.chance(0.5));
    this.#operator = new Process(stage, 'operator:0', 6000);
    this.#operator.run(
      this.#operate(actions.flatMap((one) => (one === 'pause' ? [one, 'resume'] : one))),
    );
  }

  /** In the healed cluster, every job must catch up, and then run on time. */
  finish(): void {
    const [stage, clocks, hosts] = [this.#stage, this.#clocks, this.#hosts];
    this.#awaitOperator(this.#operator);
    clocks.heal();
    hosts.restore((process) => this.#outdated.has(process));
    // The members must have forgotten the wrong times before the reset.
    if (clocks.wereMisleading) pass(stage, 12_000);
    const drained = this.#names.slice(1).find(() => this.#operator.stream.chance(0.3));
    const stillPaused = this.#ledgers.filter(({ pausedAt }) => pausedAt < Infinity);
    this.#requestsRun(stillPaused);
    this.#awaitOperator(new Process(stage, 'operator:1', 6000), (one) => this.#tidy(one, drained));
    const tidyAt = clocks.earliestMs;
    expectWithin(stage, CATCH_UP_MS, 'NoTimeLost', () => {
      const toMs = clocks.earliestMs;
      if (toMs < tidyAt + 2 * LATE_MS) return 'the time stands still';
      return this.#missing((every) => toMs - every + 1, toMs);
    });

    const fromMs = clocks.earliestMs;
    const before = new Set(this.#ledgers.flatMap(({ attempts }) => attempts));
    const writes = countChanges(stage, /\.job\/record$/);
    pass(stage, CALM_MS);
    const toMs = clocks.earliestMs - LATE_MS;
    expectWithin(stage, 0, 'NoTimeLost', () => this.#missing(() => fromMs, toMs));
    let count = 0;
    for (const { attempts, plan } of this.#ledgers) {
      for (const { due, process } of attempts.filter((one) => !before.has(one))) {
        const what = `${process.owner} runs ${plan.name} for ${due}`;
        count += 1;
        if (process.owner.startsWith(`${drained}:`)) stage.world.fail('DrainHolds', what);
        if (due > fromMs && due % plan.periods.at(-1)! !== 0)
          stage.world.fail('LiveSchedule', what);
      }
    }
    if (writes() > 3 * count + 8) {
      stage.world.fail('ControllerRests', `${writes()} records are written for ${count} attempts`);
    }
    hosts.stopAll();
  }

  #launch(process: Process): void {
    const stage = this.#stage;
    const progress = isCalm(stage) ? 1 : stage.world.nowMs / stage.settings.faultsMs;
    const isNew = (): boolean => isCalm(stage) || process.stream.chance(0.2 + 0.7 * progress);
    const [isOldLibrary, hasLastSchedule] = [!isNew(), isNew()];
    for (const ledger of this.#ledgers) {
      const { periods, isMixed } = ledger.plan;
      const every = periods.at(hasLastSchedule ? -1 : 0)!;
      const isOld = isMixed && isOldLibrary;
      if (isOld || every !== periods.at(-1)) this.#outdated.add(process);
      process.run(
        isOld
          ? oldJobInstance(process, ledger, every, this.#clocks)
          : jobInstance(process, ledger, every),
      );
    }
  }

  *#operate(actions: readonly Action[]): Task {
    const process = this.#operator;
    const { stream, stage } = process;
    while (actions.length > 0) {
      yield* process.sleep(stream.exponential(600));
      if (isCalm(stage)) return;
      const [action, ledger] = [stream.pick(actions), stream.pick(this.#ledgers)];
      if (action === 'drain' || action === 'let back') {
        yield* setDrained(process, stream.pick(this.#names), action === 'drain');
      } else {
        // A job without a record is not known, so the admin port would refuse.
        if (!process.keys.has(`${ledger.plan.name}.job/record`)) continue;
        if (!(yield* new JobOperator(process, ledger, this.#clocks).act(action))) continue;
      }
      stage.oracle.count(`operator: ${action}`);
    }
  }

  /** RequestsRun: a paused job runs what the operator asks for. */
  #requestsRun(paused: readonly JobLedger[]): void {
    const [ledger] = paused;
    if (ledger === undefined || this.#clocks.wereMisleading) return;
    const [names, clocks] = [this.#names, this.#clocks];
    const before = new Set(ledger.attempts);
    this.#awaitOperator(new Process(this.#stage, 'operator:2', 6000), function* (process) {
      for (const host of names) yield* setDrained(process, host, false);
      while (!(yield* new JobOperator(process, ledger, clocks).act('run now')));
    });
    expectWithin(this.#stage, CATCH_UP_MS, 'RequestsRun', () =>
      ledger.attempts.some((one) => !before.has(one) && one.due % 2 === 1)
        ? undefined
        : `${ledger.plan.name} is paused, and runs no request`,
    );
  }

  *#tidy(process: Process, drained: string | undefined): Task {
    for (const host of this.#names) yield* setDrained(process, host, host === drained);
    for (const ledger of this.#ledgers) {
      const operator = new JobOperator(process, ledger, this.#clocks);
      while (!(yield* operator.act('resume')));
      while (this.#clocks.wereMisleading && !(yield* operator.act('reset')));
    }
  }

  #awaitOperator(process: Process, program?: (process: Process) => Task): void {
    if (program) process.run(program(process));
    const amiss = (): string | undefined => (process.life.alive ? 'the operator waits' : undefined);
    expectWithin(this.#stage, CATCH_UP_MS, 'Progress', amiss);
  }

  #missing(from: (every: number) => number, toMs: number): string | undefined {
    for (const ledger of this.#ledgers) {
      const every = ledger.plan.periods.at(-1)!;
      const due = ledger.missing(every, from(every), toMs);
      if (due !== undefined) return `${ledger.plan.name}: ${due} has not run at ${toMs}`;
    }
    return undefined;
  }
}
