import type { Clock } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { ReadOptions } from '../wire/read-options.ts';

const IN_CONTACT: readonly string[] = ['X-Consul-KnownLeader', 'true', 'X-Consul-LastContact', '0'];

/** Reports to clients of stale reads how old their result may be. */
export class LeaderContact {
  readonly #replica: Replica;
  readonly #clock: Clock;
  #lostAtMs: number | undefined;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
    this.update();
  }

  update(): void {
    if (this.#replica.inContact) this.#lostAtMs = undefined;
    else this.#lostAtMs ??= this.#clock.monotonicMs();
  }

  /** Whether the read may be answered from this member's state, without a read index. */
  allowsLocal({ consistency, maxStaleMs }: ReadOptions): boolean {
    if (consistency !== 'stale' || maxStaleMs === undefined) return consistency === 'stale';
    this.update();
    return this.#lostAtMs === undefined || this.#clock.monotonicMs() - this.#lostAtMs <= maxStaleMs;
  }

  headers(consistency: ReadOptions['consistency']): readonly string[] {
    if (consistency !== 'stale') return IN_CONTACT;
    this.update();
    if (this.#lostAtMs === undefined) return IN_CONTACT;
    const ms = Math.ceil(this.#clock.monotonicMs() - this.#lostAtMs);
    return ['X-Consul-KnownLeader', 'false', 'X-Consul-LastContact', String(ms)];
  }
}
