import type { Caller, Driver } from '../../drivers/driver.ts';
import type { Way } from '../ways.ts';
import { type Kind, type Report, restartExcuses } from './findings.ts';
import type { JobEvent, Jobs } from './jobs.ts';

type Event = 'error' | 'disconnect' | 'lost-hold' | 'left-taken' | JobEvent;

/** How long a Sentinel client may take to leave a master that has restarted. */
const MOVE_MS = 10_000;
/** Redisson closes its connections to an old master, and resends an acquire that was under way. */
const RESENT = /^the hold count is not 0|^no permit is left/;

/** One of a program's three copies. If it knows one node, it stays with that node during a restart. */
export class Copy {
  readonly node: number;
  readonly way: Way;
  readonly caller: Caller;
  steps = 0;
  readonly #report: Report;
  readonly #jobs: Jobs | undefined;
  /** When the last successful step began. */
  #steppedAt = 0;
  /** When its worker last started a job. */
  #workedAt: number;
  /** When the node came back from its last restart. */
  #backAt = 0;
  #movedAt = -Infinity;
  #lastJob = '';
  #stuckAt: number | undefined;
  readonly #seenInRestart = new Set<Kind>();

  constructor(node: number, way: Way, driver: Pick<Driver, 'attach'>, report: Report, jobs?: Jobs) {
    this.node = node;
    this.way = way;
    this.caller = driver.attach((event, text) => this.saw(event as Event, text));
    this.#report = report;
    this.#jobs = jobs;
    this.#workedAt = jobs === undefined ? Infinity : 0;
  }

  /** The copy has done all parts of its work since this time. */
  get progressAt(): number {
    return Math.min(this.#steppedAt, this.#workedAt);
  }

  /** From the SIGTERM of a node that it may use until the copy works again. */
  get isAtRestart(): boolean {
    return this.progressAt < this.#backAt;
  }

  get isStuck(): boolean {
    return this.#stuckAt === this.progressAt;
  }

  nodeStops(): void {
    this.#backAt = Infinity;
    this.#seenInRestart.clear();
    this.#jobs?.interrupt(this.#lastJob);
  }

  /** A Sentinel client closes its connections to the old master by itself. */
  masterMoves(): void {
    this.#movedAt = performance.now();
  }

  nodeServes(): void {
    this.#backAt = performance.now();
  }

  /** Returns whether the step succeeded. */
  async step(): Promise<boolean> {
    const start = performance.now();
    try {
      await this.caller.ask(this.isAtRestart ? 'resume' : 'step');
      this.#steppedAt = start;
      this.steps++;
      return true;
    } catch (error) {
      const ms = Math.round(performance.now() - start);
      this.saw('error', `after ${ms} ms: ${(error as Error).message}`);
      return false;
    }
  }

  checkProgress(patienceMs: number): void {
    const idleMs = performance.now() - Math.max(this.progressAt, this.#backAt);
    if (this.isStuck || idleMs < patienceMs) return;
    this.#stuckAt = this.progressAt;
    const part = this.#workedAt < this.#steppedAt ? 'job' : 'step';
    this.#report('stuck', `no ${part} for ${patienceMs} ms`, false);
  }

  #started(job: string): void {
    if (this.isAtRestart) this.#jobs!.interrupt(job);
    this.#lastJob = job;
    this.#workedAt = performance.now();
  }

  saw(event: Event, text: string): void {
    const isMoving = performance.now() - this.#movedAt < MOVE_MS;
    if (event === 'disconnect' && isMoving) return;
    if (
      event !== 'error' &&
      event !== 'disconnect' &&
      event !== 'lost-hold' &&
      event !== 'left-taken'
    ) {
      if (event === 'started') this.#started(text);
      this.#jobs!.note(event, text);
    } else if (this.way === 'all' && (isMoving || this.isAtRestart) && RESENT.test(text)) {
      this.#report(event, text, true);
    } else if (!this.isAtRestart || !restartExcuses(this.way, event, text)) {
      this.#report(event, text, false);
    } else if (!this.#seenInRestart.has(event)) {
      // Once for each restart, or the count would measure how often the library reconnects.
      this.#seenInRestart.add(event);
      this.#report(event, text, true);
    }
  }
}
