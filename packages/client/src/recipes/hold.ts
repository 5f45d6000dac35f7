import type { Hold, Write } from '../api.ts';
import { checkName } from '../arguments.ts';
import { settled } from '../async/wait.ts';
import { LockLostError, type LossReason } from '../errors.ts';
import { createdAt, type KeyValue, type Operation, TXN } from '../etcd.ts';
import { KeyCache } from '../streams/key-cache.ts';
import type { Claim } from './claim.ts';
import type { Grant } from './contender.ts';
import type { Context } from './context.ts';
import type { Lease } from './lease.ts';

/**
 * A granted claim. It goes through three steps, often at once. The signal asks the holder to stop.
 * The end stops the renewals and refuses commits. Only `release` gives the lock up: the holder's
 * work may need the rest of the lease to stop.
 */
export class KeyHold implements Hold {
  readonly name: string;
  readonly names: readonly string[];
  readonly shared: boolean;
  readonly token: number;
  protected readonly context: Context;
  protected readonly keys: readonly Buffer[];
  /** The highest version of a key that this holder's own writes can have made. */
  protected version = 1;
  readonly #lease: Lease;
  readonly #caches: readonly KeyCache[];
  readonly #stopping = new AbortController();
  readonly #ending = new AbortController();
  readonly #released: Promise<void>;
  #onRelease = (): void => undefined;
  #hasWork = false;
  /** A holder that never took the signal cannot react to it, so a close does not wait for it. */
  #isSignalTaken = false;
  /** Why the lease would run out. */
  #expiryReason: LossReason = 'unconfirmed';

  constructor(context: Context, { names, shared }: Claim, { lease, own, revision }: Grant) {
    this.name = names[0]!;
    this.names = names;
    this.shared = shared;
    this.token = own[0]!.createRevision;
    this.context = context;
    this.keys = own.map(({ key }) => key);
    this.#lease = lease;
    this.#released = new Promise((resolve) => {
      this.#onRelease = resolve;
    });
    this.#caches = own.map(
      (kv, at) =>
        new KeyCache(context, { key: kv.key }, { kvs: [kv], revision }, ({ kvs }) =>
          this.checkKey(kvs[0], names[at]),
        ),
    );
    lease.listen(() => this.#checkLease());
    context.closers.add(this.#close);
  }

  /** Reads the clock, because no timer fires while the event loop is blocked. */
  get signal(): AbortSignal {
    this.#isSignalTaken = true;
    this.#checkLease();
    return this.#stopping.signal;
  }

  protected get ended(): AbortSignal {
    this.#checkLease();
    return this.#ending.signal;
  }

  get expiresIn(): number {
    return this.#lease.expiresIn;
  }

  assertHeld(): void {
    this.ended.throwIfAborted();
  }

  async commit(writes: readonly Write[]): Promise<number> {
    if (!Array.isArray(writes)) throw new TypeError('commit takes an array of writes');
    const success = writes.map((write) => operationOf(write, this.names));
    const compare = this.keys.map((key) => createdAt({ key }, this.token));
    const options = { signal: this.ended, once: true };
    const reply = await this.context.connection.call(TXN, { compare, success }, options);
    if (reply.succeeded) return reply.header.revision;
    throw this.end('removed');
  }

  release(): Promise<void> {
    this.#checkLease();
    this.end('released');
    this.context.closers.delete(this.#close);
    this.#onRelease();
    return this.#lease.revoke();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  async run<T>(work: (hold: Hold) => T | Promise<T>): Promise<T> {
    const running = Promise.resolve().then(() => {
      this.signal.throwIfAborted();
      return work(this);
    });
    this.#hasWork = true;
    await settled(running, Infinity);
    await this.release();
    const loss = this.#ending.signal.reason as LockLostError;
    const { reason } = this.#stopping.signal;
    const result = await running.catch((error) => {
      // Node's own functions wrap the reason of a signal in an AbortError.
      throw error?.name === 'AbortError' && error.cause === reason ? reason : error;
    });
    if (loss.reason !== 'released') throw loss;
    return result;
  }

  /** Asks the holder to stop, keeps the hold while it finishes, and releases. */
  async drain(reason: LossReason): Promise<void> {
    const { graceMs } = this.context;
    this.#stopping.abort(new LockLostError(this.name, this.token, reason));
    if (this.#hasWork || this.#isSignalTaken) {
      const leftMs = this.ended.aborted ? this.expiresIn : Infinity;
      await settled(this.#released, Math.min(graceMs, leftMs));
    }
    if (this.#hasWork) {
      this.#expiryReason = reason;
      this.#lease.stopRenewing();
      await settled(this.#released, this.expiresIn);
    }
    this.end(reason);
    await this.release();
  }

  protected checkKey(own: KeyValue | undefined, name = this.name): void {
    if (own?.createRevision !== this.token) this.end('removed', name);
    else if (own.version > this.version) {
      if (this.#hasWork) void this.drain('step-down');
      else this.end('step-down');
    }
  }

  /** Returns why the hold has ended. The first reason stays. */
  protected end(reason: LossReason, name = this.name): LockLostError {
    const { signal } = this.#ending;
    if (!signal.aborted) {
      this.#lease.stopRenewing();
      for (const cache of this.#caches) cache.close();
      const details = reason === 'unconfirmed' ? this.context.connection.failures : '';
      this.#ending.abort(new LockLostError(name, this.token, reason, details));
      this.#stopping.abort(signal.reason);
    }
    return signal.reason;
  }

  #checkLease(): void {
    if (!this.#lease.isSafe) this.end(this.#lease.isGone ? 'removed' : this.#expiryReason);
  }

  readonly #close = (): Promise<void> => this.drain('closed');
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
