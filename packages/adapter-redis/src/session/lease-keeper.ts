import type { Clock, Timer } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { Lease } from '@lockstep/state-machine';

/** The leader's clock may run 10 % fast while this one runs 10 % slow. */
const SAFE_SHARE = 0.8;

export interface LeaseKeeperOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly renewalsPerTtl: number;
  find(): Lease | undefined;
  /** Called after each renewal. */
  changed(isAlive: boolean): void;
}

/** Renews a lease, and knows until when it certainly lives. */
export class LeaseKeeper {
  /** On this member's monotonic clock. */
  safeUntilMs = Number.NEGATIVE_INFINITY;
  readonly #options: LeaseKeeperOptions;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: LeaseKeeperOptions) {
    this.#options = options;
  }

  /** Call it while an entry is applied that was made after `sentMs`. */
  confirm(sentMs: number): void {
    const { replica, clock, find, renewalsPerTtl } = this.#options;
    const lease = find();
    if (lease === undefined) return;
    const leftMs = SAFE_SHARE * (lease.deadline - replica.state.time);
    this.safeUntilMs = Math.max(this.safeUntilMs, sentMs + leftMs);
    const renewedMs = this.safeUntilMs - SAFE_SHARE * lease.ttlMs;
    const dueInMs = renewedMs + lease.ttlMs / renewalsPerTtl - clock.monotonicMs();
    this.#timer ??= clock.setTimer(Math.max(0, dueInMs), () => this.#renew());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Sends a renewal even if one is in flight, because a delayed renewal extends little. */
  #renew(): void {
    const { replica, clock, find, changed, renewalsPerTtl } = this.#options;
    const lease = find();
    if (lease === undefined) {
      changed(false);
      return;
    }
    const sentMs = clock.monotonicMs();
    this.#timer = clock.setTimer(lease.ttlMs / renewalsPerTtl, () => this.#renew());
    replica.renew(lease.handle, {
      renewed: (isAlive) => {
        if (this.#isStopped) return;
        if (isAlive) this.confirm(sentMs);
        changed(isAlive);
      },
      failed: () => {},
    });
  }
}
