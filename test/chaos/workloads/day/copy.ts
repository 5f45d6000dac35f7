import type { Way } from '../../ways.ts';
import { type Client, restartExcuses, restartExcusesJobs } from './excuses.ts';
import { KINDS, type Kind, type Report } from './findings.ts';
import type { JobEvent, Jobs } from './jobs.ts';

/** How long a Sentinel client may take to leave a master that has restarted. */
const MOVE_MS = 10_000;

/** One of a program's three copies. If it knows one node, it stays with that node during a restart. */
export class Copy {
  readonly node: number;
  readonly way: Way;
  steps = 0;
  readonly #client: Client;
  readonly #report: Report;
  /** Gets every step and event, for the timeline. */
  readonly #note: (text: string) => void;
  readonly #jobs: Jobs | undefined;
  /** When the last successful step began. */
  #steppedAt = 0;
  /** When its worker last started a job. */
  #workedAt: number;
  /** When the node came back from its last restart. */
  #backAt = 0;
  #movedAt = -Infinity;
  #stuckAt: number | undefined;
  readonly #seenInRestart = new Set<Kind>();

  constructor(
    node: number,
    client: Client,
    report: Report,
    jobs: Jobs | undefined,
    note: (text: string) => void = () => undefined,
  ) {
    this.#note = note;
    this.node = node;
    this.way = client.way;
    this.#client = client;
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
  }

  /** A Sentinel client closes its connections to the old master by itself. */
  masterMoves(): void {
    this.#movedAt = performance.now();
  }

  nodeServes(): void {
    this.#backAt = performance.now();
  }

  /** Returns whether the step succeeded. */
  async step(work: () => Promise<unknown>): Promise<boolean> {
    const start = performance.now();
    this.#note('step');
    try {
      await work();
      this.#note('done');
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

  readonly saw = (event: string, text: string): void => {
    this.#note(`${event} ${text}`);
    const kind = KINDS.find((each) => each === event);
    if (event === 'started') this.#workedAt = performance.now();
    const isExcused = this.isAtRestart && restartExcusesJobs(this.#client);
    if (kind === undefined) this.#jobs!.note(event as JobEvent, text, isExcused);
    else this.#found(kind, text);
  };

  #found(kind: Kind, text: string): void {
    const isMoving = kind === 'disconnect' && performance.now() - this.#movedAt < MOVE_MS;
    const isExcused = (this.isAtRestart || isMoving) && restartExcuses(this.#client, kind, text);
    if (isExcused && (kind === 'error' || kind === 'disconnect')) {
      // Once for each restart, or the count would measure how often the library reconnects.
      if (this.#seenInRestart.has(kind)) return;
      this.#seenInRestart.add(kind);
    }
    this.#report(kind, text, isExcused);
  }
}
