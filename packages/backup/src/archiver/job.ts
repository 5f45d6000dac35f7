import type { Clock } from '@lockstep/model';
import { type Bytes, type StoredFile, type Target, TargetError } from '../target/target.ts';

const PAUSE_MS_MIN = 1000;
/** After this long without progress, another member uploads. */
const STALLED_MS = 8000;
/** S3 takes a whole part before it sends any of it. That gets the time that 128 kbit/s need. */
const HELD_BYTES_MAX = 5 * 1024 * 1024;
const BYTES_PER_MS_MIN = 16;
/** The limit doubles after each time-out, so that a slow target gets done in the end. */
const LIMIT_FACTOR_MAX = 8;

/** One run of a job, and its access to the target. Once it is aborted, all its calls reject. */
export class Run implements Pick<Target, 'put' | 'get' | 'list' | 'delete'> {
  /** The time since its last progress. */
  idleMs = 0;
  /** What the target has taken for the current file, and may still be sending. */
  heldBytes = 0;
  readonly clock: Clock;
  readonly #target: Target;
  readonly #abort = new AbortController();
  readonly #waiting = new Set<(reason: unknown) => void>();
  /** The call to the target that it waits for. */
  #action: string | undefined;

  constructor(target: Target, clock: Clock) {
    this.clock = clock;
    this.#target = target;
  }

  put(name: string, bytes: Bytes): Promise<boolean> {
    return this.#call('write', name, (signal) => this.#target.put(name, this.#sent(bytes), signal));
  }

  async *get(name: string): AsyncGenerator<Uint8Array, void> {
    const parts = this.#target.get(name, this.#abort.signal)[Symbol.asyncIterator]();
    try {
      for (;;) {
        const part = await this.#call('read', name, () => parts.next());
        if (part.done) return;
        yield part.value;
      }
    } finally {
      // Not awaited: it would wait for a read that hangs.
      parts.return?.().catch(() => {});
    }
  }

  list(prefix: string): Promise<StoredFile[]> {
    return this.#call('list', prefix, (signal) => this.#target.list(prefix, signal));
  }

  async listAfter(prefix: string, after: string): Promise<StoredFile[]> {
    const list = (signal: AbortSignal) => this.#target.list(prefix, signal, after);
    return (await this.#call('list', prefix, list)).filter(({ name }) => name > after);
  }

  delete(name: string): Promise<void> {
    return this.#call('delete', name, (signal) => this.#target.delete(name, signal));
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.clock.setTimer(ms, resolve));
  }

  /** Settles like `promise`, or rejects when the run is aborted: a target may ignore its signal. */
  until<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#waiting.add(reject);
      void promise.then(resolve, reject).then(() => this.#waiting.delete(reject));
    });
  }

  abort(why: string): void {
    const reason =
      this.#action === undefined
        ? new Error(`cannot read this member's log or checkpoint: ${why}`)
        : new TargetError('unreachable', this.#action, why);
    this.#abort.abort(reason);
    for (const reject of this.#waiting) reject(reason);
  }

  async #call<T>(verb: string, name: string, ask: (signal: AbortSignal) => Promise<T>): Promise<T> {
    this.#abort.signal.throwIfAborted();
    this.#action = `${verb} ${this.#target.url}/${name}`;
    try {
      return await this.until(ask(this.#abort.signal));
    } finally {
      this.#action = undefined;
      this.heldBytes = 0;
      this.idleMs = 0;
    }
  }

  async *#sent(bytes: Bytes): AsyncGenerator<Uint8Array, void> {
    // The source is closed after an abort, so a target that wakes up must not read on.
    this.#abort.signal.throwIfAborted();
    for await (const part of bytes) {
      this.idleMs = 0;
      this.heldBytes = Math.min(HELD_BYTES_MAX, this.heldBytes + part.length);
      yield part;
      this.#abort.signal.throwIfAborted();
    }
  }
}

export interface JobLimits {
  /** A run fails after this long without progress. */
  readonly idleMsMax: number;
  readonly pauseMsMax: number;
}

/** Work that runs once at a time, and pauses ever longer while it fails. */
export class Job {
  /** Why the last run failed. */
  failure: string | undefined;
  failures = 0;
  running: Promise<void> | undefined;
  readonly #clock: Clock;
  readonly #target: Target;
  readonly #limits: JobLimits;
  #run: Run | undefined;
  #limitFactor = 1;
  #wasSlow = false;
  #pauseMs = 0;
  #readyAtMs = 0;

  constructor(clock: Clock, target: Target, limits: JobLimits) {
    this.#clock = clock;
    this.#target = target;
    this.#limits = limits;
  }

  get isReady(): boolean {
    return this.running === undefined && this.#clock.monotonicMs() >= this.#readyAtMs;
  }

  get isStalled(): boolean {
    return this.#run !== undefined && this.#run.idleMs >= STALLED_MS;
  }

  /** Resolves when the run has ended, also if it failed. */
  start(work: (run: Run) => Promise<void>): Promise<void> {
    const run = new Run(this.#target, this.#clock);
    this.#run = run;
    this.#wasSlow = false;
    this.running = run
      .until(work(run))
      .then(
        () => {
          this.failure = undefined;
          this.#pauseMs = 0;
          if (!this.#wasSlow) this.#limitFactor = 1;
        },
        (error: Error) => {
          if (this.#run !== run) return;
          this.failure = error.message;
          this.failures++;
          this.#pauseMs = Math.min(this.#limits.pauseMsMax, 2 * this.#pauseMs || PAUSE_MS_MIN);
          this.#readyAtMs = this.#clock.monotonicMs() + this.#pauseMs;
        },
      )
      .finally(() => {
        this.running = undefined;
        this.#run = undefined;
      });
    return this.running;
  }

  /** Time is counted in ticks, so that a process that was paused does not blame the target. */
  tick(ms: number): void {
    const run = this.#run;
    if (run === undefined) return;
    run.idleMs += ms;
    this.#wasSlow ||= run.idleMs >= this.#limits.idleMsMax;
    if (run.idleMs < this.#limitFactor * this.#limits.idleMsMax) return;
    if (run.idleMs < run.heldBytes / BYTES_PER_MS_MIN) return;
    this.#limitFactor = Math.min(LIMIT_FACTOR_MAX, 2 * this.#limitFactor);
    run.abort(`no progress for ${run.idleMs / 1000} s`);
  }

  endPause(): void {
    this.#readyAtMs = 0;
  }

  /** Ends the run, which does not count as a failure. */
  cancel(): void {
    this.failure = undefined;
    this.#run?.abort('it was cancelled');
    this.#run = undefined;
  }
}
