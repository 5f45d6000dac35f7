// Acquires, renews and releases one lock through any member's Redis port. The lock is not a SESSION
// lock, because a lost connection must not free it under a running command.
import { setTimeout as sleep } from 'node:timers/promises';
import { LeaseDeadline } from '@lockstep/client/lease-deadline';
import { setLongTimer } from '@lockstep/replica/node/ports';
import { monotonicMs } from './deadline.ts';
import {
  describeFailure,
  isFinal,
  type Login,
  noMemberAnswered,
  type RedisAddress,
  RedisMember,
} from './redis-member.ts';

export interface LockOptions extends Login {
  /** Redis ports of the cluster's members; the next is used when one fails. */
  readonly addresses: readonly RedisAddress[];
  readonly ttlMs: number;
  /** How long to wait for the lock; 0 for no limit. */
  readonly waitMs: number;
  /** Asks for a joint hold, whose etcd key has this value. */
  readonly jointValue?: string | undefined;
}

/** After this long without a reply, the next member is tried. */
const ANSWER_MS_MAX = 3000;
const PROBE_INTERVAL_MS = 1000;
export const RETRY_MS = 100;
/** Waiting survives elections and restarts that take up to this long. */
const OUTAGE_MS_MAX = 30_000;
const RENEWAL_INTERVAL_MS_MAX = 10_000;
const SLOW_GRANTS_MAX = 10;

export interface LeaseEvents {
  /** The lock is certainly held until this time of `monotonicMs`. */
  renewed(untilMs: number): void;
  /** The cluster says that this owner no longer holds the lock. */
  lost(): void;
}

export class LockLease {
  readonly #name: string;
  readonly #owner: string;
  readonly #options: LockOptions;
  readonly #members: readonly RedisMember[];
  readonly #deadline: LeaseDeadline;
  /** The last error of each member that failed since the last confirmed request. */
  readonly #failures = new Map<RedisMember, string>();
  /** Index of the member to ask first. */
  #current = 0;
  #token = 0;
  #closed = false;

  constructor(name: string, owner: string, options: LockOptions) {
    this.#name = name;
    this.#owner = owner;
    this.#options = options;
    this.#deadline = new LeaseDeadline(options.ttlMs);
    this.#members = options.addresses.map((address) => new RedisMember(address, options));
  }

  get token(): number {
    return this.#token;
  }

  /** The lock is certainly held until this time of `monotonicMs`. */
  get untilMs(): number {
    return this.#deadline.untilMs;
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  get failures(): string[] {
    return [...this.#failures.values()];
  }

  /** True with most of the lease left; false when `waitMs` ran out or `release` was called. */
  async acquire(): Promise<boolean> {
    const { ttlMs, waitMs } = this.#options;
    const endMs = waitMs === 0 ? Number.POSITIVE_INFINITY : monotonicMs() + waitMs;
    let failingSince: number | undefined;
    let reached = false;
    let slowGrants = 0;
    let granted = false;
    while (!this.#closed && (granted || monotonicMs() < endMs)) {
      const member = this.#members[this.#current]!;
      const sentAt = monotonicMs();
      try {
        const token = await this.#ask(member, endMs);
        [reached, failingSince, granted] = [true, undefined, token !== undefined];
        this.#failures.clear();
        if (token === undefined) await sleep(Math.min(RETRY_MS, Math.max(0, endMs - sentAt)));
        // After a slow grant the start of the lease is unknown. Acquiring again restarts it.
        else if (monotonicMs() - sentAt > ttlMs / 3) slowGrants++;
        else {
          this.#token = token;
          this.#deadline.confirm(sentAt);
          return !this.#closed;
        }
      } catch (error) {
        if (isFinal(error)) throw error;
        granted = false;
        this.#failures.set(member, describeFailure(member.address, error));
        this.#current = (this.#current + 1) % this.#members.length;
        // Any error other than a failure to connect means that a member was reached.
        reached ||= !isConnectError(error);
        if (monotonicMs() - sentAt > 2 * ANSWER_MS_MAX) failingSince = undefined;
        failingSince ??= monotonicMs();
        if (this.#failures.size < this.#members.length) continue;
        const isOver = !reached || monotonicMs() - failingSince > OUTAGE_MS_MAX;
        if (isOver) throw noMemberAnswered(this.failures);
        await sleep(RETRY_MS);
      }
      if (slowGrants > SLOW_GRANTS_MAX) {
        throw new Error(`the cluster answers too slowly for --ttl ${ttlMs}ms; raise --ttl`);
      }
    }
    return false;
  }

  /** One LOCK ACQUIRE. Repeating it under the same owner keeps the token, or the queue position. */
  async #ask(member: RedisMember, endMs: number): Promise<number | undefined> {
    const leftMs = Math.max(1, Math.ceil(endMs - monotonicMs()));
    const block = String(Number.isFinite(leftMs) ? leftMs : 0);
    const ttl = String(this.#options.ttlMs);
    const { jointValue } = this.#options;
    const claim = [this.#name, this.#owner, 'PX', ttl, 'BLOCK', block];
    const words =
      jointValue === undefined
        ? ['LOCK', 'ACQUIRE', ...claim]
        : ['LOCK', 'HOLD', ...claim, 'META', jointValue];
    const answered = new AbortController();
    try {
      const token = await Promise.race([
        member.call(words, leftMs + ANSWER_MS_MAX),
        this.#probe(member.address, answered.signal),
      ]);
      return typeof token === 'number' ? token : undefined;
    } catch (error) {
      member.close();
      throw error;
    } finally {
      answered.abort();
    }
  }

  /**
   * Rejects when the member stops answering reads. A blocked connection is always silent, so only a
   * second one can distinguish a long queue from a paused or partitioned member.
   */
  async #probe(address: RedisAddress, signal: AbortSignal): Promise<never> {
    // There is no other member to try, and staying connected keeps the queue position.
    if (this.#members.length === 1) return new Promise(() => undefined);
    const probe = new RedisMember(address, this.#options);
    signal.addEventListener('abort', () => probe.close());
    for (;;) {
      await sleep(PROBE_INTERVAL_MS, undefined, { signal });
      await probe.call(['LOCK', 'TOKEN', this.#name], ANSWER_MS_MAX);
    }
  }

  /** The reply of LOCK TURN. It is empty if the member failed; the renewals then find another. */
  async turn(): Promise<readonly string[]> {
    const member = this.#members[this.#current]!;
    const words = ['LOCK', 'TURN', this.#name, String(this.#token)];
    try {
      return (await member.call(words, ANSWER_MS_MAX)) as string[];
    } catch (error) {
      if (isFinal(error)) throw error;
      this.#failures.set(member, describeFailure(member.address, error));
      return [];
    }
  }

  /**
   * Renews until `release`. While a renewal is overdue, the next member is also asked and the first
   * confirmation takes effect. A slow member can still succeed, and a paused one delays nothing.
   */
  keep(events: LeaseEvents): void {
    const { ttlMs } = this.#options;
    const intervalMs = Math.min(ttlMs / 5, RENEWAL_INTERVAL_MS_MAX);
    const patienceMs = Math.min(ttlMs / 10, 500);
    const words = ['LOCK', 'EXTEND', this.#name, this.#owner, 'PX', String(ttlMs)];
    const busy = new Set<RedisMember>();
    let next = this.#current;
    const renew = async (index: number): Promise<void> => {
      const member = this.#members[index]!;
      const sentAt = monotonicMs();
      busy.add(member);
      try {
        const held = await member.call([...words, 'TOKEN', String(this.#token)], ANSWER_MS_MAX);
        if (this.#closed) return;
        if (held !== 1) events.lost();
        else if (this.#deadline.confirm(sentAt)) {
          [this.#current, next] = [index, index];
          this.#failures.clear();
          events.renewed(this.untilMs);
        }
      } catch (error) {
        this.#failures.set(member, describeFailure(member.address, error));
      } finally {
        busy.delete(member);
      }
    };
    const tick = (): void => {
      if (this.#closed) return;
      for (const member of busy) member.dropOutdatedLogin();
      const dueInMs = this.#deadline.sentAt + intervalMs - monotonicMs();
      for (let tried = 0; dueInMs <= 0 && tried < this.#members.length; tried++) {
        const index = next;
        next = (next + 1) % this.#members.length;
        if (busy.has(this.#members[index]!)) continue;
        void renew(index);
        break;
      }
      setLongTimer(dueInMs > 0 ? dueInMs : patienceMs, tick);
    };
    tick();
  }

  /**
   * Stops waiting or renewing and releases the lock, even if its grant is still in flight. Returns
   * false if no member confirmed in time. The lock then expires with its lease.
   */
  async release(): Promise<boolean> {
    this.#closed = true;
    for (const member of this.#members) member.close();
    const lock = [this.#name, this.#owner];
    const token = this.#token === 0 ? [] : ['TOKEN', String(this.#token)];
    // Use new connections: an earlier call that fails late closes its member's connection.
    const members = this.#options.addresses.map((one) => new RedisMember(one, this.#options));
    const done = new AbortController();
    const releases = members.map(async (member, index) => {
      const position = (index - this.#current + members.length) % members.length;
      if (position > 0) await sleep(position * RETRY_MS, undefined, { signal: done.signal });
      if (this.#token === 0) await member.call(['LOCK', 'CANCEL', ...lock], ANSWER_MS_MAX);
      await member.call(['LOCK', 'RELEASE', ...lock, ...token], ANSWER_MS_MAX);
    });
    try {
      await Promise.any(releases);
      return true;
    } catch {
      return false;
    } finally {
      done.abort();
      for (const member of members) member.close();
    }
  }
}

function isConnectError(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return typeof code === 'string' && code !== 'ECONNRESET' && code !== 'EPIPE';
}
