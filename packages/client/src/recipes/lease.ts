import { randomBytes } from 'node:crypto';
import { ATTEMPT_MS, type CallOptions } from '../connection/connection.ts';
import { isRefusal } from '../connection/failure.ts';
import { UnreachableError } from '../errors.ts';
import { GRANT, LEASE_EXISTS, REVOKE } from '../etcd.ts';
import type { Renewable } from '../streams/renewals.ts';
import type { Context } from './context.ts';
import { LeaseDeadline } from './lease-deadline.ts';

/** Renew after this share of (TTL - margin): a quarter of the TTL with the default margin. */
const RENEWAL_SHARE = 3 / 8;
/** A caller waits for a revocation while the lease may live, within these bounds. */
const REVOKE_MS_MIN = 1000;
const REVOKE_MS_MAX = 5000;
const REVOKE_PAUSE_MS = 1000;

/** The lease of one acquisition. Callers that shared a lease would share a key, and both hold. */
export class Lease implements Renewable {
  readonly id = ((randomBytes(8).readBigUInt64BE() >> 1n) | 1n).toString();
  /** The cluster has reported that the lease does not exist. */
  isGone = false;
  readonly #context: Context;
  readonly #marginMs: number | undefined;
  readonly #deadline: LeaseDeadline;
  #listener: (() => void) | undefined;
  #renewalTimer: NodeJS.Timeout | undefined;
  #deadlineTimer: NodeJS.Timeout | undefined;
  #wasRequested = false;
  #revocation: Promise<void> | undefined;

  constructor(context: Context, ttlMs: number, marginMs: number | undefined) {
    this.#context = context;
    this.#deadline = new LeaseDeadline(Math.ceil(ttlMs / 1000) * 1000);
    this.#marginMs = marginMs;
  }

  get expiresIn(): number {
    return this.isGone ? 0 : Math.max(0, this.#deadline.untilMs - performance.now());
  }

  /** Whether more than the margin is left. */
  get isSafe(): boolean {
    return !this.isGone && this.#safeForMs > 0;
  }

  get patienceMs(): number {
    return Math.min(this.#windowMs / 5, ATTEMPT_MS);
  }

  get #windowMs(): number {
    const { ttlMs } = this.#deadline;
    return ttlMs - (this.#marginMs ?? ttlMs / 3);
  }

  get #safeForMs(): number {
    return this.#deadline.sentAt + this.#windowMs - performance.now();
  }

  /** Sets the one listener, which is called whenever `isSafe` or `isGone` may have changed. */
  listen(listener: () => void): () => void {
    this.#listener = listener;
    return () => {
      this.#listener = undefined;
    };
  }

  async grant(options: CallOptions): Promise<void> {
    const sentAt = performance.now();
    const request = { id: this.id, ttl: this.#deadline.ttlMs / 1000 };
    this.#wasRequested = true;
    const { ttl } = await this.#context.connection.call(GRANT, request, options).catch((error) => {
      // An earlier attempt succeeded, with at least the requested TTL.
      if (isRefusal(error, LEASE_EXISTS)) return request;
      throw error;
    });
    this.renewed(sentAt, Number(ttl) * 1000);
  }

  renewed(sentAt: number, ttlMs: number): void {
    if (ttlMs > 0) {
      this.#deadline.confirm(sentAt);
      this.#deadline.ttlMs = ttlMs;
      const dueInMs = Math.ceil(this.#safeForMs - this.#windowMs * (1 - RENEWAL_SHARE));
      const renew = (): void => this.#context.renewals.renew(this);
      this.#renewalTimer = setTimeout(renew, Math.max(1, dueInMs));
      this.#armDeadline();
    } else {
      this.isGone = true;
      this.stopRenewing();
    }
    this.#listener?.();
  }

  #armDeadline(): void {
    clearTimeout(this.#deadlineTimer);
    // A timer may fire a millisecond early.
    const onTimer = (): void => (this.isSafe ? this.#armDeadline() : this.#listener?.());
    this.#deadlineTimer = setTimeout(onTimer, Math.max(1, Math.ceil(this.#safeForMs)));
  }

  stopRenewing(): void {
    clearTimeout(this.#renewalTimer);
    clearTimeout(this.#deadlineTimer);
    this.#context.renewals.forget(this);
  }

  /** Deletes the lease and its key. Never rejects: in an outage it goes on in the background. */
  revoke(): Promise<void> {
    this.#revocation ??= this.#revoke();
    return this.#revocation;
  }

  async #revoke(): Promise<void> {
    this.stopRenewing();
    if (this.isGone || !this.#wasRequested) return;
    const { connection, closers } = this.#context;
    const timeoutMs = Math.min(Math.max(this.expiresIn, REVOKE_MS_MIN), REVOKE_MS_MAX);
    const closer = (): Promise<void> => this.revoke();
    closers.add(closer);
    await connection.call(REVOKE, { id: this.id }, { timeoutMs }).catch((error) => {
      if (!(error instanceof UnreachableError) || this.expiresIn === 0) return;
      // The program may end during the pause. The lease then expires.
      setTimeout(() => void this.#revoke(), REVOKE_PAUSE_MS).unref();
    });
    closers.delete(closer);
  }
}
