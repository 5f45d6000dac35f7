// Two programs contend for one lock through one fault. A program believes that it holds the lock
// from the moment that its grant is reported until it is told to release. Both moments are taken
// in this process, so a slow machine can hide an overlap but cannot invent one.
import { within } from '../../chaos/stage.ts';
import { pass } from '../../support/until.ts';
import type { Contender } from './contender.ts';

/** A program starts an attempt at most this often. */
const ATTEMPT_MS = 500;
/** After the fault, a hold lasts for this many of the rival's attempts. */
const RIVAL_ATTEMPTS = 3;

interface Program {
  readonly label: string;
  readonly contender: Contender;
  state: 'idle' | 'acquiring' | 'holding';
  failures: number;
}

/** Who asks for the lock first after the release. */
export type Successor = 'releaser' | 'both';

export class Contest {
  hasOverlap = false;
  isStuck = false;
  hasHole = false;
  /** Every attempt, with its times and its result. */
  readonly trace: string[] = [];
  readonly #name: string;
  readonly #patienceMs: number;
  readonly #a: Program;
  readonly #b: Program;
  readonly #observer: Contender | undefined;
  readonly #start = performance.now();

  /** Only a library with pipelines has an `observer`, a third client that waits for their end. */
  constructor(
    name: string,
    [a, b]: readonly [Contender, Contender],
    patienceMs: number,
    observer?: Contender,
  ) {
    this.#observer = observer;
    this.#name = name;
    this.#patienceMs = patienceMs;
    this.#a = { label: 'A', contender: a, state: 'idle', failures: 0 };
    this.#b = { label: 'B', contender: b, state: 'idle', failures: 0 };
  }

  /** A takes the lock, before the fault. */
  begin(): Promise<void> {
    return this.#finish(this.#acquire(this.#a));
  }

  /** A releases, and then each program holds once. No hold ends before the cluster has healed. */
  async play(successor: Successor, healed: Promise<void>): Promise<void> {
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

  /** The same without a fault. If the library has pipelines, A's first release waits behind one. */
  async playPipeline(successor: Successor): Promise<void> {
    this.#a.state = 'idle';
    if (this.#observer !== undefined) {
      this.note(
        `A abandon: ${(await this.#a.contender.abandon!(this.#name).catch(String)) ?? 'ok'}`,
      );
    }
    await this.play(successor, Promise.resolve());
  }

  note(event: string): void {
    this.trace.push(`${((performance.now() - this.#start) / 1000).toFixed(3)} ${event}`);
  }

  async #finish(work: Promise<void>): Promise<void> {
    await within(work, this.#patienceMs).catch(() => {
      this.note('STUCK');
      this.isStuck = true;
    });
  }

  async #settle(): Promise<void> {
    while (this.#observer !== undefined && !this.isStuck) {
      const error = await this.#observer.settle!(this.#name).then(() => undefined, String);
      this.hasHole = /\bhole\b/.test(error ?? '');
      this.note(`${this.hasHole ? 'HOLE' : 'settle'}: ${error?.slice(0, 200) ?? 'ok'}`);
      if (error === undefined || this.hasHole) return;
      await pass(ATTEMPT_MS);
    }
  }

  async #outlast(holder: Program, rival: Program): Promise<void> {
    const enough = rival.failures + RIVAL_ATTEMPTS;
    do await pass(100);
    while (rival.state === 'acquiring' && rival.failures < enough && !this.isStuck);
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
    program.state = 'acquiring';
    await this.#repeat(program, 'acquire');
    if (this.isStuck) return;
    program.state = 'holding';
    if (this.#a.state === this.#b.state) {
      this.note('OVERLAP');
      this.hasOverlap = true;
    }
  }

  #release(program: Program): Promise<void> {
    program.state = 'idle';
    return this.#repeat(program, 'release');
  }

  async #repeat(program: Program, call: 'acquire' | 'release'): Promise<void> {
    while (!this.isStuck) {
      const start = performance.now();
      const error = await program.contender[call](this.#name).then(() => undefined, String);
      const ms = Math.round(performance.now() - start);
      this.note(`${program.label} ${call} took ${ms} ms: ${error?.slice(0, 200) ?? 'ok'}`);
      if (error === undefined) return;
      program.failures++;
      await pass(Math.max(0, ATTEMPT_MS - ms));
    }
  }
}
