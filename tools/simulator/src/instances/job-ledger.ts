// What the instances and the operator of one job have seen, and the promises that follow from it.
import type { Hold, Process } from './process.ts';
import type { Stage } from './stage.ts';
import type { WallClocks } from './wall-clocks.ts';

const LOSSES_MAX = 10;

export type Outcome = 'succeeded' | 'failed' | 'stopped' | 'lost';

export interface JobPlan {
  readonly name: string;
  /** A deploy changes from one to another. */
  readonly periods: readonly number[];
  readonly missed: 'all' | 'latest' | 'none';
  readonly attempts: number;
  readonly backoff: number;
  readonly timeLimit: number | undefined;
  /** The mean length of its work during the faults. */
  readonly workMs: number;
  /** Some of its instances use the library of 0.11.0. */
  readonly isMixed: boolean;
}

export interface Attempt {
  readonly due: number;
  readonly process: Process;
  readonly hold: Hold;
  /** The revision of its order. 0 with the library of 0.11.0. */
  readonly givenAt: number;
  outcome?: Outcome;
  /** Whether its report was taken. Undefined if the instance has not learned that. */
  isTaken?: boolean | undefined;
}

interface Time {
  readonly attempts: Attempt[];
  /** How often the operator may have asked for it, and the last revision at which that is sure. */
  asks: number;
  askedAt: number;
  /** The revision of its cancellation. Infinity until that is confirmed. */
  cancelledAt?: number;
}

export class JobLedger {
  readonly plan: JobPlan;
  /** The revision from which the job is surely paused. */
  pausedAt = Infinity;
  /** The keys of the holds that the operator may have ended by force. */
  readonly evicted = new Set<string>();
  /** A reset may have dropped the runs for later times. */
  resetFromMs = Infinity;
  readonly #stage: Stage;
  readonly #clocks: WallClocks;
  readonly #times = new Map<number, Time>();
  readonly #working = new Map<Hold, Process>();

  constructor(stage: Stage, clocks: WallClocks, plan: JobPlan) {
    this.#stage = stage;
    this.#clocks = clocks;
    this.plan = plan;
  }

  get attempts(): Attempt[] {
    return [...this.#times.values()].flatMap(({ attempts }) => attempts);
  }

  timeOf(due: number): Time {
    return this.#times.getOrInsertComputed(due, () => ({ attempts: [], asks: 0, askedAt: 0 }));
  }

  /** The instance is about to report the start. The cluster may count it from here on. */
  announce(attempt: Attempt): void {
    this.timeOf(attempt.due).attempts.push(attempt);
  }

  /** The times that may have begun, and that a reset forgets, may run once more. */
  noteReset(): void {
    const { earliestMs, wereMisleading } = this.#clocks;
    // With a wrong time, the controller forgets everything after that time.
    const fromMs = wereMisleading ? 0 : earliestMs - 15_000;
    this.resetFromMs = Math.min(this.resetFromMs, fromMs);
  }

  /** RunsNeverOverlap: nobody else works, and relies on its lease. */
  enter(process: Process, hold: Hold): void {
    for (const [other, { owner, life }] of this.#working) {
      const isExcused = this.evicted.has(other.key) || this.evicted.has(hold.key);
      if (!life.alive || !process.isLive(other.lease) || isExcused) continue;
      this.#fail('RunsNeverOverlap', `${process.owner} begins while ${owner} works`);
    }
    this.#working.set(hold, process);
  }

  leave(hold: Hold): void {
    this.#working.delete(hold);
  }

  /** FinishedStaysFinished, NoEarlyRun, CancelHolds and PauseHolds. */
  begin({ due, process, hold, givenAt }: Attempt): void {
    const [{ oracle }, clocks] = [this.#stage, this.#clocks];
    const { asks, cancelledAt = Infinity } = this.timeOf(due);
    process.trace(`begins ${this.plan.name} for ${due}`);
    oracle.count(givenAt > 0 ? 'attempts of jobs' : 'attempts of 0.11.0');
    if (clocks.isAnyWrong && !clocks.wereMisleading) oracle.count('attempts beside a wrong clock');
    this.enter(process, hold);
    this.#checkRuns(due, 1);
    if (asks > 0) return;
    const earlyMs = due - clocks.latestMs;
    if (earlyMs > 0 && !clocks.wereMisleading) {
      this.#fail('NoEarlyRun', `${due} begins ${Math.round(earlyMs)} ms early`);
    }
    if (givenAt > this.pausedAt) this.#fail('PauseHolds', `${due} begins during a pause`);
    if (givenAt > cancelledAt && due < this.resetFromMs) {
      this.#fail('CancelHolds', `${due} begins after it was cancelled`);
    }
  }

  end(attempt: Attempt, isTaken: boolean | undefined): void {
    const { process, outcome, due } = attempt;
    attempt.isTaken = isTaken;
    process.trace(`has reported ${outcome} of ${this.plan.name} for ${due}: ${isTaken}`);
    if (isTaken) this.#stage.oracle.count(`attempt ${outcome}`);
    this.#checkRuns(due, 0);
  }

  /** The library of 0.11.0 cannot record an end if the record has changed during its work. */
  refusedUnderHold({ due, process }: Attempt): void {
    this.#fail('FinishedStaysFinished', `the record changed while ${process.owner} ran ${due}`);
  }

  /**
   * NoTimeLost. Returns a time that still needs a run: one that has begun, that the operator has
   * asked for, or that is due from `fromMs` to `toMs` by `every`. The policy `all` also promises
   * every earlier time that all schedules have had.
   */
  missing(every: number, fromMs: number, toMs: number): number | undefined {
    const { missed, periods } = this.plan;
    const owed = timesOf(every, fromMs, toMs);
    if (!this.#clocks.wereMisleading) {
      const begun = this.attempts.filter(({ outcome }) => outcome).map(({ due }) => due);
      const scheduled = begun.filter((due) => this.timeOf(due).asks === 0);
      const all = missed === 'all' ? timesOf(every, Math.min(...scheduled), toMs) : [];
      const asked = [...this.#times].flatMap(([due, { askedAt }]) => (askedAt > 0 ? due : []));
      const common = all.filter((due) => periods.every((period) => due % period === 0));
      owed.push(...[...begun, ...asked, ...common].filter((due) => due <= toMs));
    }
    return owed.find((due) => !this.#mayBeFinished(due));
  }

  #mayBeFinished(due: number): boolean {
    const { attempts: all, askedAt, cancelledAt } = this.timeOf(due);
    const { attempts: allowed, timeLimit, isMixed } = this.plan;
    const attempts = all.filter(({ givenAt }) => givenAt === 0 || givenAt > askedAt);
    const count = (test: (one: Attempt) => unknown): number => attempts.filter(test).length;
    const isSure = ({ outcome, isTaken }: Attempt, as: Outcome): unknown =>
      outcome === as && isTaken;
    // The library of 0.11.0 takes a clean stop for a loss.
    const losses = count((one) => !isSure(one, 'failed') && (isMixed || !isSure(one, 'stopped')));
    return (
      cancelledAt !== undefined ||
      losses >= LOSSES_MAX ||
      count(({ outcome, isTaken }) => outcome === 'succeeded' && isTaken !== false) > 0 ||
      count(({ outcome, isTaken }) => outcome === 'failed' || (timeLimit && !isTaken)) >= allowed
    );
  }

  #checkRuns(due: number, beginning: number): void {
    const { attempts, asks } = this.timeOf(due);
    let [finished, failures] = [0, 0];
    for (const { outcome } of attempts.filter(({ isTaken }) => isTaken)) {
      if (outcome === 'failed') failures += 1;
      if (outcome !== 'succeeded' && failures < this.plan.attempts) continue;
      [finished, failures] = [finished + 1, 0];
    }
    const allowed = asks + Number(this.plan.periods.some((period) => due % period === 0));
    if (finished + beginning <= allowed || due >= this.resetFromMs) return;
    this.#fail('FinishedStaysFinished', `${due} gets run ${finished + beginning} of ${allowed}`);
  }

  #fail(invariant: string, what: string): void {
    this.#stage.world.fail(invariant, `${this.plan.name}: ${what}`);
  }
}

export function timesOf(every: number, fromMs: number, toMs: number): number[] {
  const times: number[] = [];
  for (let due = Math.ceil(fromMs / every) * every; due <= toMs; due += every) times.push(due);
  return times;
}
