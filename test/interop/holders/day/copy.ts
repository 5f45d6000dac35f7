import type { Caller, Driver } from '../../drivers/driver.ts';
import type { Way } from '../ways.ts';
import { type Client, restartExcuses, restartExcusesJobs } from './excuses.ts';
import type { Kind, Report } from './findings.ts';
import type { Holders } from './holders.ts';
import type { JobEvent, Jobs } from './jobs.ts';

type Event = 'error' | 'disconnect' | 'lost-hold' | 'left-taken' | 'holds' | 'releases' | JobEvent;

/** What the copies of one program have in common. */
interface Shared {
  readonly holders: Holders;
  readonly jobs: Jobs | undefined;
}

/** How long a Sentinel client may take to leave a master that has restarted. */
const MOVE_MS = 10_000;

/** One of a program's three copies. If it knows one node, it stays with that node during a restart. */
export class Copy {
  readonly node: number;
  readonly way: Way;
  readonly caller: Caller;
  steps = 0;
  readonly #client: Client;
  readonly #report: Report;
  /** Gets every step and event, for the timeline. */
  readonly #note: (text: string) => void;
  readonly #holders: Holders;
  readonly #jobs: Jobs | undefined;
  /** When the last successful step began. */
  #steppedAt = 0;
  /** When its worker last started a job. */
  #workedAt: number;
  /** When the node came back from its last restart. */
  #backAt = 0;
  #stoppedAt = 0;
  #movedAt = -Infinity;
  #stuckAt: number | undefined;
  readonly #seenInRestart = new Set<Kind>();

  constructor(
    node: number,
    client: Client,
    driver: Pick<Driver, 'attach'>,
    report: Report,
    { holders, jobs }: Shared,
    note: (text: string) => void = () => undefined,
  ) {
    this.#note = note;
    this.node = node;
    this.way = client.way;
    this.#client = client;
    this.#holders = holders;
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

  /** The length of the last restart, so far. */
  get #awayMs(): number {
    return Math.min(this.#backAt, performance.now()) - this.#stoppedAt;
  }

  nodeStops(): void {
    this.#stoppedAt = performance.now();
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
  async step(): Promise<boolean> {
    const start = performance.now();
    const call = this.isAtRestart ? 'resume' : 'step';
    this.#note(call);
    try {
      await this.caller.ask(call);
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

  saw(event: Event, text: string): void {
    this.#note(`${event} ${text}`);
    switch (event) {
      case 'holds':
        this.#holders.holds(this.caller.id, text === 'shared');
        break;
      case 'releases':
        this.#holders.releases(this.caller.id);
        break;
      case 'error':
      case 'disconnect':
      case 'lost-hold':
      case 'left-taken':
        this.#found(event, text);
        break;
      default:
        if (event === 'started') this.#workedAt = performance.now();
        this.#jobs!.note(event, text, this.isAtRestart && restartExcusesJobs(this.#client));
    }
  }

  #found(kind: Kind, text: string): void {
    const isMoving = kind === 'disconnect' && performance.now() - this.#movedAt < MOVE_MS;
    const isExcused =
      (this.isAtRestart || isMoving) && restartExcuses(this.#client, kind, text, this.#awayMs);
    if (isExcused && (kind === 'error' || kind === 'disconnect')) {
      // Once for each restart, or the count would measure how often the library reconnects.
      if (this.#seenInRestart.has(kind)) return;
      this.#seenInRestart.add(kind);
    }
    this.#report(kind, text, isExcused);
  }
}
