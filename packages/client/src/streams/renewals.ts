import { clock } from '../async/clock.ts';
import type { Connection } from '../connection/connection.ts';
import { SILENCE } from '../connection/failure.ts';
import { KEEP_ALIVE, type LeaseRequest, type RenewalResponse } from '../etcd.ts';
import { FailoverStream } from './failover-stream.ts';

const CHECK_INTERVAL_MS = 100;
const BACKLOG_MAX = 500;

export interface Renewable {
  readonly id: bigint;
  /** A holder or a waiter wants it renewed. */
  readonly isInUse: boolean;
  /** How long to wait for a member's reply before the renewal goes to the next member. */
  readonly patienceMs: number;
  /** The renewal that was sent at `sentAt` was answered. A TTL of 0 means the lease is gone. */
  renewed(sentAt: number, ttlMs: number): void;
}

/** Sends the renewals of all leases on one stream, and repeats unanswered ones after a failover. */
export class Renewals {
  /** The cluster's revision in the last answer. */
  revision = 0;
  readonly #connection: Connection;
  readonly #stream: FailoverStream<LeaseRequest, RenewalResponse>;
  readonly #leases = new Set<Renewable>();
  readonly #unanswered = new Map<bigint, Renewable>();
  /** Send times on the current stream. A lease has at most one request on each stream. */
  #sentAt = new Map<bigint, number>();
  #silentSince = 0;
  #patienceMs = Infinity;
  #checks: NodeJS.Timeout | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#stream = new FailoverStream(connection, KEEP_ALIVE, () => this.#opened());
  }

  get isBehind(): boolean {
    return this.#unanswered.size > BACKLOG_MAX;
  }

  renew(lease: Renewable): void {
    if (this.#unanswered.size === 0) {
      this.#silentSince = clock.now();
      this.#patienceMs = Infinity;
    }
    this.#patienceMs = Math.min(this.#patienceMs, lease.patienceMs);
    this.#leases.add(lease);
    this.#unanswered.set(lease.id, lease);
    // Timers run before input is read, so the check waits for replies that have already arrived.
    this.#checks ??= clock.setInterval(
      () => clock.setImmediate(() => this.#check()),
      CHECK_INTERVAL_MS,
    );
    this.#stream.start();
    this.#send(lease.id);
  }

  get leaseInUse(): Renewable | undefined {
    for (const lease of this.#leases) if (lease.isInUse) return lease;
    return undefined;
  }

  forget(lease: Renewable): void {
    this.#unanswered.delete(lease.id);
    this.#leases.delete(lease);
    if (this.#leases.size === 0) this.#stream.stop();
  }

  /** A lease that is left to expire may still wait for an answer. */
  stop(): void {
    for (const lease of this.#leases) this.forget(lease);
  }

  #send(id: bigint): void {
    if (!this.#stream.isOpen || this.#sentAt.has(id)) return;
    this.#sentAt.set(id, clock.now());
    this.#stream.write({ id });
  }

  /** A late reply on an earlier stream is still valid, timed from its request on that stream. */
  #opened(): (reply: RenewalResponse) => void {
    const sendTimes = new Map<bigint, number>();
    this.#sentAt = sendTimes;
    this.#silentSince = clock.now();
    for (const id of this.#unanswered.keys()) this.#send(id);
    return ({ header, id, ttl }) => {
      this.revision = header?.revision ?? 0;
      const [sentAt, lease] = [sendTimes.get(id), this.#unanswered.get(id)];
      sendTimes.delete(id);
      if (sendTimes === this.#sentAt) this.#silentSince = clock.now();
      this.#connection.answered();
      if (sentAt === undefined || lease === undefined) return;
      this.#unanswered.delete(id);
      lease.renewed(sentAt, ttl * 1000);
    };
  }

  #check(): void {
    if (this.#unanswered.size === 0) {
      clock.clearInterval(this.#checks);
      this.#checks = undefined;
    } else if (clock.now() - this.#silentSince > this.#patienceMs) {
      this.#stream.fail(SILENCE);
    }
  }
}
