import { randomBytes } from 'node:crypto';
import { clock } from '../async/clock.ts';
import { Limiter } from '../async/limiter.ts';
import { Trigger } from '../async/trigger.ts';
import { ATTEMPT_MS, type CallOptions } from '../connection/connection.ts';
import { isRefusal } from '../connection/failure.ts';
import { UnreachableError } from '../errors.ts';
import { GRANT, LEASE_EXISTS, REVOKE } from '../etcd.ts';
import type { Renewable } from '../streams/renewals.ts';
import type { Context } from './context.ts';
import { LeaseDeadline } from './lease-deadline.ts';

/** Renew after this share of (TTL - margin): a quarter of the TTL with the default margin. */
const RENEWAL_SHARE = 3 / 8;
/** A hold starts on a lease that has used at most this share, so that its work has the rest. */
const FRESH_SHARE = 1 / 10;
const REVOKE_MS = 1000;
export const RETRY_PAUSE_MS = 1000;

/** A lease that is renewed for as long as it has a listener. */
export class Lease implements Renewable {
  readonly id: bigint;
  readonly hex: string;
  /** Fires when the renewals have stopped for good. */
  readonly abandoned = new Trigger();
  isGranted = false;
  /** The cluster has reported that the lease does not exist. */
  isGone = false;
  /** It takes no new contenders, so none of its keys is used again. */
  isRetired = false;
  readonly #context: Context;
  readonly #marginMs: number | undefined;
  readonly #deadline: LeaseDeadline;
  readonly #grants = new Limiter(1);
  readonly #listeners = new Set<() => void>();
  #renewalTimer: NodeJS.Timeout | undefined;
  #deadlineTimer: NodeJS.Timeout | undefined;
  #requestedAt: number | undefined;
  /** A contender waits for the confirmation of a renewal that was sent at this time or later. */
  #demanded = -Infinity;

  constructor(context: Context, ttlMs: number, marginMs: number | undefined) {
    this.id = (randomBytes(8).readBigUInt64BE() >> 1n) | 1n;
    this.hex = this.id.toString(16);
    this.#context = context;
    this.#deadline = new LeaseDeadline(ttlMs);
    this.#marginMs = marginMs;
  }

  get expiresAt(): number {
    return this.isGone ? -Infinity : this.#deadline.untilMs;
  }

  /** When only the margin is left. */
  get safeUntil(): number {
    return this.isGone ? -Infinity : this.#deadline.sentAt + this.#windowMs;
  }

  get isSafe(): boolean {
    return this.safeUntil > clock.now();
  }

  get isInUse(): boolean {
    return this.#listeners.size > 0;
  }

  get patienceMs(): number {
    return Math.min(this.#windowMs / 5, ATTEMPT_MS);
  }

  get #windowMs(): number {
    const { ttlMs } = this.#deadline;
    return ttlMs - (this.#marginMs ?? ttlMs / 3);
  }

  /** `listener` is called when `isSafe`, `isGone` or `freshen` changes. It keeps Node running. */
  listen(listener: () => void): void {
    this.#listeners.add(listener);
    this.#deadlineTimer?.ref();
  }

  /** Renews early because a hold may start soon. In steady use, no hold then has to wait. */
  prepare(): void {
    const ageMs = clock.now() - this.#deadline.sentAt;
    if (this.isSafe && ageMs > (this.#windowMs * FRESH_SHARE) / 2) this.#renew();
  }

  /** Renews until the lease is fresh enough for a hold that is due at `time`, and says if it is. */
  freshen(time: number): boolean {
    const oldest = time - this.#windowMs * FRESH_SHARE;
    if (this.#deadline.sentAt >= oldest) return true;
    this.#demanded = Math.max(this.#demanded, oldest);
    this.#renew();
    return false;
  }

  unlisten(listener: () => void): void {
    if (!this.#listeners.delete(listener) || this.#listeners.size > 0) return;
    if (this.isRetired) this.#abandon();
    else this.#deadlineTimer?.unref();
  }

  readonly retire = (): void => {
    this.isRetired = true;
    if (this.#listeners.size === 0) this.#abandon();
  };

  /** Callers take turns, so that one that is cancelled or out of time does not fail the others. */
  grant(options: CallOptions): Promise<void> {
    return this.#grants.run(options.signal, async () => {
      if (this.isGranted) return;
      this.#requestedAt ??= clock.now();
      const request = { id: this.id, ttl: this.#deadline.ttlMs / 1000 };
      const reply = await this.#context.connection.call(GRANT, request, options).catch((error) => {
        // An earlier attempt succeeded, with at least the requested TTL.
        if (isRefusal(error, LEASE_EXISTS)) return request;
        throw error;
      });
      this.isGranted = true;
      this.renewed(this.#requestedAt, reply.ttl * 1000);
    });
  }

  renewed(sentAt: number, ttlMs: number): void {
    if (ttlMs <= 0) {
      this.gone();
      return;
    }
    const isAwaited = !this.isSafe || this.#deadline.sentAt < this.#demanded;
    this.#deadline.confirm(sentAt);
    this.#deadline.ttlMs = ttlMs;
    const dueInMs = this.#deadline.sentAt + this.#windowMs * RENEWAL_SHARE - clock.now();
    clock.clearTimeout(this.#renewalTimer);
    this.#renewalTimer = clock.setTimeout(this.#renew, Math.max(1, Math.ceil(dueInMs))).unref();
    this.#armDeadline();
    if (isAwaited) this.#notify();
  }

  gone(): void {
    if (this.isGone) return;
    this.isGone = true;
    this.#abandon();
    this.#notify();
  }

  /** Deletes the lease and its keys. Never rejects: in an outage it goes on in the background. */
  revoke(): void {
    this.#abandon();
    if (this.isGone || this.#requestedAt === undefined) return;
    const { connection, closers } = this.#context;
    const closer = (): Promise<unknown> => revoking;
    const revoking = connection
      .call(REVOKE, { id: this.id }, { timeoutMs: REVOKE_MS })
      .catch((error) => {
        if (!(error instanceof UnreachableError) || !this.isGranted) return;
        const again = (): void => this.revoke();
        // The program may end during the pause. The lease then expires.
        if (clock.now() <= this.expiresAt) clock.setTimeout(again, RETRY_PAUSE_MS).unref();
        // A lease does not age while the cluster is down, so its keys may outlast `expiresAt`.
        else connection.afterNextAnswer(again);
      })
      .finally(() => closers.delete(closer));
    closers.add(closer);
  }

  readonly #renew = (): void => {
    if (this.#listeners.size === 0) this.#abandon();
    else this.#context.renewals.renew(this);
  };

  #armDeadline(): void {
    const onTimer = (): void => {
      // A timer may fire a millisecond early.
      if (this.isSafe) this.#armDeadline();
      else {
        this.retire();
        this.#notify();
      }
    };
    const leftMs = Math.max(1, Math.ceil(this.safeUntil - clock.now()));
    clock.clearTimeout(this.#deadlineTimer);
    this.#deadlineTimer = clock.setTimeout(onTimer, leftMs);
    if (this.#listeners.size === 0) this.#deadlineTimer.unref();
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }

  #abandon(): void {
    this.isRetired = true;
    clock.clearTimeout(this.#renewalTimer);
    clock.clearTimeout(this.#deadlineTimer);
    this.#context.renewals.forget(this);
    this.abandoned.abort();
  }
}
