import type { Hold, Write } from '../api.ts';
import { checkName } from '../arguments.ts';
import { settled } from '../async/wait.ts';
import { LockLostError, type LossReason } from '../errors.ts';
import { createdAt, type KeyValue, type Operation, TXN } from '../etcd.ts';
import { KeyCache } from '../streams/key-cache.ts';
import type { Grant } from './contender.ts';
import type { Context } from './context.ts';
import type { Lease } from './lease.ts';

/**
 * A granted claim. Ending it fires the signal and stops the renewals, but only `release` gives the
 * lock up: the holder's work may need the rest of the lease to stop.
 */
export class KeyHold implements Hold {
  readonly name: string;
  readonly token: number;
  protected readonly context: Context;
  protected readonly key: Buffer;
  /** The highest version of the key that this holder's own writes can have made. */
  protected version = 1;
  readonly #lease: Lease;
  readonly #cache: KeyCache;
  readonly #ending = new AbortController();
  #work: Promise<unknown> | undefined;

  constructor(context: Context, name: string, { lease, own, revision }: Grant) {
    this.name = name;
    this.token = own.createRevision;
    this.context = context;
    this.key = own.key;
    this.#lease = lease;
    this.#cache = new KeyCache(context, { key: own.key }, { kvs: [own], revision }, ({ kvs }) =>
      this.checkKey(kvs[0]),
    );
    lease.listen(() => this.#checkLease());
    context.closers.add(this.#close);
  }

  /** Reads the clock, because no timer fires while the event loop is blocked. */
  get signal(): AbortSignal {
    this.#checkLease();
    return this.#ending.signal;
  }

  get expiresIn(): number {
    return this.#lease.expiresIn;
  }

  assertHeld(): void {
    this.signal.throwIfAborted();
  }

  async commit(writes: readonly Write[]): Promise<number> {
    if (!Array.isArray(writes)) throw new TypeError('commit takes an array of writes');
    const success = writes.map((write) => operationOf(write, this.name));
    const compare = [createdAt({ key: this.key }, this.token)];
    const options = { signal: this.signal, once: true };
    const reply = await this.context.connection.call(TXN, { compare, success }, options);
    if (reply.succeeded) return reply.header.revision;
    throw this.end('removed');
  }

  release(): Promise<void> {
    this.#checkLease();
    this.end('released');
    this.context.closers.delete(this.#close);
    return this.#lease.revoke();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  async run<T>(work: (hold: Hold) => T | Promise<T>): Promise<T> {
    const running = Promise.resolve().then(() => {
      this.assertHeld();
      return work(this);
    });
    this.#work = running;
    await settled(running, Infinity);
    await this.release();
    const loss = this.#ending.signal.reason as LockLostError;
    const result = await running.catch((error) => {
      // Node's own functions wrap the reason of a signal in an AbortError.
      throw error?.name === 'AbortError' && error.cause === loss ? loss : error;
    });
    if (loss.reason !== 'released') throw loss;
    return result;
  }

  protected checkKey(own: KeyValue | undefined): void {
    if (own?.createRevision !== this.token) this.end('removed');
    else if (own.version > this.version) this.end('step-down');
  }

  /** Returns why the hold has ended. The first reason stays. */
  protected end(reason: LossReason): LockLostError {
    const { signal } = this.#ending;
    if (!signal.aborted) {
      this.#lease.stopRenewing();
      this.#cache.close();
      const details = reason === 'unconfirmed' ? this.context.connection.failures : '';
      this.#ending.abort(new LockLostError(this.name, this.token, reason, details));
    }
    return signal.reason;
  }

  #checkLease(): void {
    if (!this.#lease.isSafe) this.end(this.#lease.isGone ? 'removed' : 'unconfirmed');
  }

  readonly #close = async (): Promise<void> => {
    this.end('closed');
    if (this.#work !== undefined) await settled(this.#work, this.expiresIn);
    await this.release();
  };
}

function operationOf(write: Write, lock: string): Operation {
  const { put, value, delete: deleted } = (write ?? {}) as Record<string, unknown>;
  const hasValue = typeof value === 'string' || value instanceof Uint8Array;
  if (put === undefined ? deleted === undefined : !hasValue || deleted !== undefined) {
    throw new TypeError('A write must be { put: key, value: string or bytes } or { delete: key }');
  }
  const name = checkName('A key', put ?? deleted);
  if (name.startsWith(`${lock}/`)) {
    throw new TypeError(
      `Cannot write ${JSON.stringify(name)}: every key under ${JSON.stringify(`${lock}/`)} ` +
        'is a contender for the lock. Keep data under another prefix.',
    );
  }
  const key = Buffer.from(name);
  if (put === undefined) return { delete: { key } };
  return { put: { key, value: Buffer.from(value as string | Uint8Array) } };
}
