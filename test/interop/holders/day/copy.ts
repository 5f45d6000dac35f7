import type { Ask, Event, Listener } from './drivers.ts';
import type { Kind, Report } from './findings.ts';
import type { Jobs } from './jobs.ts';

/** One of a program's three copies. It stays with its node, also while that restarts. */
export class Copy {
  readonly node: number;
  readonly ask: Ask;
  steps = 0;
  readonly #report: Report;
  readonly #jobs: Jobs | undefined;
  /** When the last successful step began. */
  #steppedAt = 0;
  /** When its worker last started a job. */
  #workedAt: number;
  /** When the node came back from its last restart. */
  #backAt = 0;
  #lastJob = '';
  #stuckAt: number | undefined;
  readonly #seenInRestart = new Set<Kind>();

  constructor(node: number, attach: (listener: Listener) => Ask, report: Report, jobs?: Jobs) {
    this.node = node;
    this.ask = attach((event, text) => this.#saw(event, text));
    this.#report = report;
    this.#jobs = jobs;
    this.#workedAt = jobs === undefined ? Infinity : 0;
  }

  /** The copy has done all parts of its work since this time. */
  get progressAt(): number {
    return Math.min(this.#steppedAt, this.#workedAt);
  }

  /** From its node's SIGTERM until the copy works again. */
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

  nodeServes(): void {
    this.#backAt = performance.now();
  }

  async step(): Promise<void> {
    const start = performance.now();
    try {
      await this.ask(this.isAtRestart ? 'resume' : 'step');
      this.#steppedAt = start;
      this.steps++;
    } catch (error) {
      const ms = Math.round(performance.now() - start);
      this.#saw('error', `after ${ms} ms: ${(error as Error).message}`);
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

  #saw(event: Event, text: string): void {
    if (event !== 'error' && event !== 'disconnect' && event !== 'lost-hold') {
      if (event === 'started') this.#started(text);
      this.#jobs!.note(event, text);
    } else if (!this.isAtRestart) {
      this.#report(event, text, false);
    } else if (!this.#seenInRestart.has(event)) {
      // Once for each restart, or the count would measure how often the library reconnects.
      this.#seenInRestart.add(event);
      this.#report(event, text, true);
    }
  }
}
