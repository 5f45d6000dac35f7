import type { Hold, Write } from '../api.ts';
import { checkName, TIMER_MS_MAX } from '../arguments.ts';
import { clock } from '../async/clock.ts';
import { waitFor } from '../async/wait.ts';
import { LockLostError, type LossReason } from '../errors.ts';
import { createdAt, type Operation, TXN } from '../etcd.ts';
import type { Context, Standing } from '../queue/context.ts';
import { Scope } from '../queue/deadlocks.ts';
import type { Place, Release } from '../queue/place.ts';
import type { Reporter } from '../telemetry/report.ts';
import { type HoldEvent, type Kind, STATES, type State, stateAfter } from './hold-states.ts';
import { type Cause, Notice } from './notice.ts';

/** A shorter hold needs no watch: its release shows whether it has lasted. */
const WATCH_AFTER_MS = 10;

/** A granted claim. Only `on` changes its state, by the tables in `hold-states.ts`. */
export class KeyHold implements Hold {
  readonly name: string;
  readonly names: readonly string[];
  readonly shared: boolean;
  readonly token: number;
  protected readonly context: Context;
  protected readonly place: Place;
  /** The highest version of a key that this holder's own writes can have made. */
  protected version = 1;
  readonly #kind: Kind;
  readonly #report: Reporter;
  readonly #stopping = new Notice();
  readonly #signal = new Notice();
  readonly #ended = new Notice();
  readonly #timers: NodeJS.Timeout[] = [];
  #state: State = 'held';
  /** The lease's times when this hold stopped renewing it. Other holds may go on. */
  #safeUntil = Infinity;
  #expiresAt = Infinity;
  #onReleased: (() => void) | undefined;

  constructor(context: Context, place: Place, kind: Kind, report: Reporter) {
    this.names = place.claim.names;
    this.name = this.names[0]!;
    this.shared = place.claim.shared;
    this.token = place.token;
    this.context = context;
    this.place = place;
    this.#kind = kind;
    this.#report = report;
    context.closers.add(this.#close);
    context.unreleased.add(this);
    place.onChange = () => this.#check();
    place.watchAfter(WATCH_AFTER_MS);
    this.#check();
  }

  /** The key in the queue of `name`. */
  get key(): string {
    return this.place.keys[0]!.toString();
  }

  get signal(): AbortSignal {
    this.#check();
    return this.#signal.signal;
  }

  get stopping(): AbortSignal {
    this.#check();
    return this.#stopping.signal;
  }

  protected get ended(): AbortSignal {
    this.#check();
    return this.#ended.signal;
  }

  get expiresIn(): number {
    return Math.max(0, Math.min(this.#expiresAt, this.place.lease.expiresAt) - clock.now());
  }

  get standing(): Standing {
    this.#check();
    if (!STATES[this.#state].isValid) return 'overdue';
    return this.place.claim.kind === 'election' ? 'leading' : 'holding';
  }

  assertHeld(): void {
    this.#check();
    if (!STATES[this.#state].isValid) throw this.#ended.cause!.error();
  }

  async commit(writes: readonly Write[]): Promise<number> {
    if (!Array.isArray(writes)) throw new TypeError('commit takes an array of writes');
    const success = writes.map((write) => operationOf(write, this.names));
    const compare = this.place.keys.map((key) => createdAt({ key }, this.token));
    const options = { signal: this.ended, once: true };
    const reply = await this.context.connection.call(TXN, { compare, success }, options);
    if (reply.succeeded) return reply.header.revision;
    throw this.lose('removed');
  }

  release(): Promise<void> {
    this.#check();
    this.context.unreleased.delete(this);
    this.on('release', 'released');
    return this.place.leave();
  }

  /**
   * Releases the hold, in the transaction that `send` makes. If the hold has ended before, `send`
   * gets no release to add.
   */
  releaseWith<T>(send: (release?: Release) => Promise<T>): Promise<T> {
    this.#check();
    if (STATES[this.#state].lock !== 'renewed') return send();
    const { promise, resolve } = Promise.withResolvers<T>();
    this.place.leaveWith((release) => {
      resolve(send(release));
      return promise;
    });
    void this.release();
    return promise;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
    this.#assertLasted();
  }

  async run<T>(work: (hold: Hold) => T | Promise<T>): Promise<T> {
    const { place } = this;
    const isHeld = (): boolean => STATES[this.#state].isValid;
    const scope = new Scope(this.context.connection.cluster, place.claim, isHeld);
    let result: T;
    try {
      this.#check();
      if (this.#signal.cause) throw this.#signal.cause.error();
      result = await scope.run(() => this.#report.underHold(() => work(this)));
    } catch (error) {
      // Node's own functions wrap the reason of a signal in an AbortError.
      const { name, cause } = (error ?? {}) as Error;
      const isOurs = cause instanceof LockLostError && cause.token === this.token;
      throw name === 'AbortError' && isOurs ? cause : error;
    } finally {
      await this.release();
    }
    this.#assertLasted();
    return result;
  }

  #assertLasted(): void {
    const [ending, { removed }] = [this.#ended.cause!, this.place];
    if (ending.reason !== 'released') throw ending.error();
    if (removed !== undefined) throw new LockLostError(removed, this.token, 'removed');
  }

  on(event: HoldEvent, reason: LossReason): void {
    const before = STATES[this.#state];
    this.#state = stateAfter(this.#state, event, this.#kind);
    const now = STATES[this.#state];
    if (now === before) return;
    const { place } = this;
    if (before.lock === 'renewed' && now.lock !== 'renewed') {
      this.#safeUntil = place.lease.safeUntil;
      this.#expiresAt = place.lease.expiresAt;
    }
    if (now.lock === 'renewed') this.#after(this.context.graceMs, 'grace-over', reason);
    else if (now.lock === 'free') this.#free();
    else if (now.isValid) {
      place.stopRenewing();
      this.#after(this.#safeUntil - clock.now(), 'loss', reason);
    } else {
      place.neglect();
      this.#after(this.expiresIn, 'expiry', reason);
    }
    const cause = this.#causeOf(reason);
    if (now.stopping) this.#stopping.cause ??= cause;
    if (now.signal) this.#signal.cause ??= cause;
    if (!now.isValid) this.#ended.cause ??= cause;
    // Last, because the program's listeners may use the hold.
    if (before.isValid && !now.isValid) this.#reportEnd(reason);
    this.#ended.deliver();
    this.#signal.deliver();
    this.#stopping.deliver();
  }

  /** Returns why the hold has ended. The first reason stays. */
  protected lose(reason: LossReason): LockLostError {
    this.on('loss', reason);
    return this.#ended.cause!.error();
  }

  /** Reads the clock, because no timer fires while the event loop is blocked. */
  #check(): void {
    const { lease, removed, version } = this.place;
    const now = clock.now();
    if (removed !== undefined || lease.isGone) this.on('loss', 'removed');
    else if (now >= this.#safeUntil) this.on('loss', this.#stopping.cause!.reason);
    else if (now >= lease.safeUntil) this.on('loss', 'unconfirmed');
    else if (version > this.version) this.on('step-down', 'step-down');
  }

  /** Only the answer to a release shows whether the hold has lasted. */
  #reportEnd(reason: LossReason): void {
    const { place } = this;
    const onLeft = (): void => {
      if (place.removed !== undefined) this.#report.lost('removed');
      else this.#report.released(place.mayRemain ? 'release-failed' : 'released');
    };
    if (reason === 'released') void place.leave().then(onLeft);
    else this.#report.lost(reason);
  }

  #causeOf(reason: LossReason): Cause {
    const name = this.place.removed ?? this.name;
    const details = reason === 'unconfirmed' ? this.context.connection.failures : '';
    let error: LockLostError | undefined;
    return {
      reason,
      error: () => (error ??= new LockLostError(name, this.token, reason, details)),
    };
  }

  #after(ms: number, event: HoldEvent, reason: LossReason): void {
    const timer = clock.setTimeout(() => this.on(event, reason), Math.max(1, Math.ceil(ms)));
    // A program that ends after a loss need not wait for the lease.
    this.#timers.push(event === 'expiry' ? timer.unref() : timer);
  }

  #free(): void {
    this.#expiresAt = -Infinity;
    for (const timer of this.#timers) clock.clearTimeout(timer);
    this.context.closers.delete(this.#close);
    void this.place.leave();
    this.#onReleased?.();
  }

  readonly #close = async (): Promise<void> => {
    this.#check();
    this.on('close', 'closed');
    if (this.#state === 'released') return;
    // A program may never release a manual hold, or only after `close` has returned.
    const limitMs = this.#kind === 'manual' ? this.context.graceMs : TIMER_MS_MAX;
    // The timer of this wait keeps the process running.
    await waitFor(limitMs, undefined, (wake) => {
      this.#onReleased = wake;
      return [];
    });
  };
}

function operationOf(write: Write, locks: readonly string[]): Operation {
  const { put, value, delete: deleted } = (write ?? {}) as Record<string, unknown>;
  const hasValue = typeof value === 'string' || value instanceof Uint8Array;
  if (put === undefined ? deleted === undefined : !hasValue || deleted !== undefined) {
    throw new TypeError('A write must be { put: key, value: string or bytes } or { delete: key }');
  }
  const name = checkName('A key', put ?? deleted);
  const lock = locks.find((one) => name.startsWith(`${one}/`));
  if (lock !== undefined) {
    throw new TypeError(
      `Cannot write ${JSON.stringify(name)}: every key under ${JSON.stringify(`${lock}/`)} ` +
        'is a contender for the lock. Keep data under another prefix.',
    );
  }
  const key = Buffer.from(name);
  if (put === undefined) return { delete: { key } };
  return { put: { key, value: Buffer.from(value as string | Uint8Array) } };
}
