// Two programs contend for one lock through one fault. A program believes that it holds the lock
// from the moment that its grant is reported until it is told to release.
import type { Protocol } from '../../../tools/checker/src/index.ts';
import type { Caller } from '../../interop/drivers/driver.ts';
import { pass } from '../../support/until.ts';
import { within } from '../stage.ts';
import type { Supervisor } from '../supervisor.ts';

/** A program starts an attempt at most this often. */
const ATTEMPT_MS = 500;
/** After the fault, a hold lasts for this many of the rival's attempts. */
const RIVAL_ATTEMPTS = 3;

export interface Entrant {
  /** After a refusal it tries to extend the lock, which an unanswered attempt may have taken. */
  readonly canExtend?: true;
  /** Its driver has `abandon` and `settle`. */
  readonly hasPipelines?: true;
}

interface Lock extends Entrant {
  readonly door: Protocol;
  readonly key: string;
  readonly leaseMs: number;
  readonly patienceMs: number;
}

interface Program {
  readonly client: string;
  readonly caller: Caller;
  isAcquiring: boolean;
  failures: number;
  endHold?: () => void;
}

type Referee = Pick<Supervisor, 'holds' | 'note' | 'violated'>;

export class Contest {
  readonly key: string;
  isStuck = false;
  readonly #referee: Referee;
  readonly #lock: Lock;
  readonly #a: Program;
  readonly #b: Program;
  /** With pipelines, a third client waits for their end. */
  readonly #observer: Caller | undefined;

  constructor(referee: Referee, lock: Lock, [a, b, observer]: readonly Caller[]) {
    this.key = lock.key;
    this.#referee = referee;
    this.#lock = lock;
    this.#a = { client: 'A', caller: a!, isAcquiring: false, failures: 0 };
    this.#b = { client: 'B', caller: b!, isAcquiring: false, failures: 0 };
    this.#observer = observer;
  }

  /** A takes the lock, before the fault. */
  begin(): Promise<void> {
    return this.#finish(this.#acquire(this.#a));
  }

  /** If the library has pipelines, A's first release waits behind one. */
  async abandon(): Promise<void> {
    if (this.#observer === undefined || this.isStuck) return;
    this.#a.endHold?.();
    this.#note(`A abandon: ${await this.#a.caller.ask(`abandon ${this.key}`).catch(String)}`);
  }

  /**
   * A releases, and then each program holds once. `successor` says who asks first after the
   * release. No hold ends before the cluster has healed.
   */
  async play(successor: 'releaser' | 'both', healed: Promise<void>): Promise<void> {
    const [a, b] = [this.#a, this.#b];
    const again = this.#release(a).then(() => this.#acquire(a));
    const rival = successor === 'both' ? this.#acquire(b) : again.then(() => this.#acquire(b));
    const settled = healed.then(() => this.#settle());
    const turns = Promise.all([
      Promise.all([again, settled]).then(() => this.#outlast(a, b)),
      Promise.all([rival, settled]).then(() => this.#outlast(b, a)),
    ]);
    await Promise.race([healed, turns]);
    await this.#finish(turns.then(() => this.#checkFree()));
  }

  #note(event: string): void {
    this.#referee.note(`  ${this.key}: ${event.slice(0, 200)}`);
  }

  async #finish(work: Promise<void>): Promise<void> {
    await within(work, this.#lock.patienceMs).catch(() => {
      this.#referee.violated(`${this.key} is stuck`);
      this.isStuck = true;
    });
  }

  async #settle(): Promise<void> {
    while (this.#observer !== undefined && !this.isStuck) {
      const error = await this.#observer.ask(`settle ${this.key}`).then(() => undefined, String);
      this.#note(`settle: ${error ?? 'ok'}`);
      if (error === undefined) return;
      if (/\bhole\b/.test(error)) return this.#referee.violated(`${this.key}: ${error}`);
      await pass(ATTEMPT_MS);
    }
  }

  async #outlast(holder: Program, rival: Program): Promise<void> {
    const enough = rival.failures + RIVAL_ATTEMPTS;
    do await pass(100);
    while (rival.isAcquiring && rival.failures < enough && !this.isStuck);
    await this.#release(holder);
  }

  /** What one program has left behind blocks only the other. */
  async #checkFree(): Promise<void> {
    for (const program of [this.#a, this.#b]) {
      await this.#acquire(program);
      await this.#release(program);
    }
  }

  async #acquire(program: Program): Promise<void> {
    const { door, key, leaseMs, canExtend } = this.#lock;
    const { client, caller } = program;
    program.isAcquiring = true;
    await this.#repeat(program, 'acquire', async () => {
      if (await caller.ask(`acquire ${key} ${leaseMs} exclusive`)) return;
      if (!(canExtend && (await caller.ask(`extend ${key} ${leaseMs}`)))) throw new Error('taken');
    });
    program.isAcquiring = false;
    if (!this.isStuck) program.endHold = this.#referee.holds.begin({ client, door, key });
  }

  #release(program: Program): Promise<void> {
    program.endHold?.();
    return this.#repeat(program, 'release', () => program.caller.ask(`release ${this.key}`));
  }

  async #repeat(program: Program, call: string, attempt: () => Promise<unknown>): Promise<void> {
    while (!this.isStuck) {
      const start = performance.now();
      const error = await attempt().then(() => undefined, String);
      const ms = Math.round(performance.now() - start);
      this.#note(`${program.client} ${call} took ${ms} ms: ${error ?? 'ok'}`);
      if (error === undefined) return;
      program.failures++;
      await pass(Math.max(0, ATTEMPT_MS - ms));
    }
  }
}
